package settings_test

import (
	"fmt"
	"strings"
	"testing"

	"ddocker/settings"
)

func TestCompareNamesEachFieldThatChanges(t *testing.T) {
	for name, c := range map[string]struct{ before, file, want string }{
		"another spelling": {`{"volume_backup": "24h"}`, `{"Volume_Backup": "1d", "admin_prune": "all", "master": {"host": "a"},}`, ""},
		"missing fields": {`{"stopped": "hold", "visibility": "own", "relays": "off"}`, `{"visibility": ""}`,
			`relays: "off" -> "on"; stopped: "hold" -> "rest"; visibility: "own" -> "all"`},
		"nested fields": {`{"buffer": {"cpu": 1, "disk": 5}, "limits": {"*": {"gpus": 2, "idle": "2h"}}}`,
			`{"buffer": {"cpu": 1}, "limits": {"*": {"gpus": 3, "idle": "2h"}, "kim": {"gpus": "none"}}}`,
			`buffer/disk: 5 -> not set; limits/*/gpus: 2 -> 3; limits/kim/gpus: not set -> "none"`},
		"empty limits": {`{}`, `{"limits": {"*": {}}}`, `limits/*: not set -> {}`},
		"a list":       {`{}`, `{"additional_options": ["-e A=<1>", "-e  B"]}`, `additional_options: [] -> ["-e A=<1>", "-e  B"]`},
		"an odd name":  {`{}`, `{"type": {"a\n\u001b": [1, 2, ""]}}`, `type/a\n\u001b: not set -> [1, 2, ""]`},
		"the menu": {`{"type": {"a": [1, 1, ""], "b": [1, 1, ""]}}`, `{"type": {"b": [1, 1, ""], "a": [1, 1, ""]}}`,
			`type (order): ["a", "b"] -> ["b", "a"]`},
		"secrets": {`{"notify": ["https://a.example/1", "https://a.example/2"]}`, `{"notify": ["https://a.example/2", "https://a.example/3"]}`,
			`notify: [webhook 1, webhook 2] -> [webhook 2, a new webhook]`},
	} {
		before, err := settings.Parse(name, []byte(c.before))
		if err != nil {
			t.Fatal(err)
		}

		changes, err := settings.Compare(before.Format(), []byte(c.file))
		var lines []string
		for _, change := range changes {
			lines = append(lines, fmt.Sprintf("%s: %s -> %s", change.Field, change.Old, change.New))
		}
		if got := strings.Join(lines, "; "); err != nil || got != c.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}
