package image

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
)

func TestOnlyTheMessagesOfLayersAreKept(t *testing.T) {
	const pull = `{"status":"Pulling from x","id":"1"} {"status":"Downloading","id":"ab","progressDetail":{"current":1}} {"status":"Status: Downloaded"}`
	kept, err := io.ReadAll(&layerMessages{in: json.NewDecoder(strings.NewReader(pull))})
	if err != nil || strings.Count(string(kept), "\n") != 1 || !strings.Contains(string(kept), "Downloading") {
		t.Errorf("a terminal gets %s, %v", kept, err)
	}
}
