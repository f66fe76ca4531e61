package wire

import (
	"bytes"
	"testing"
)

func TestALongAnswerIsReadWholeOrRefused(t *testing.T) {
	long := make([]byte, MaxAnswer+1)
	if text, err := ReadAnswer("/v1.44"+PathContainers, bytes.NewReader(long)); err != nil || len(text) != len(long) {
		t.Errorf("a list of containers has %d bytes: %v", len(text), err)
	}
	if _, err := ReadAnswer("/info", bytes.NewReader(long)); !IsEngineError(err) {
		t.Errorf("another answer gives %v, and not a host's own error", err)
	}
}
