package settings_test

import (
	"fmt"
	"strings"
	"testing"

	"ddocker/protocol"
	"ddocker/settings"
)

const secretWebhook = "https://chat.example/hooks/secret"

// formatLab returns the settings of a lab as its cluster shows them.
func formatLab(t *testing.T) []byte {
	file, err := settings.Parse("lab", []byte(`{
		"type": {"z": [1, 2, ""], "a": [2, 4, "A100"]}, "buffer": {"cpu": 1, "mem": 2, "disk": 3}, "visibility": "own",
		"limits": {"*": {"gpus": 2, "idle": "2h"}, "j.doe": {"gpus": 4}},
		"notify": ["`+secretWebhook+`"], "additional_options": ["-v", "/a:/a", "--init"]}`))
	if err != nil {
		t.Fatal(err)
	}
	return file.Format()
}

// readEdit reads "[+|-]NAME|VALUE|VALUE".
func readEdit(typed string) []protocol.SettingEdit {
	words := strings.Split(strings.TrimLeft(typed, "+-"), "|")
	action := map[byte]protocol.EditAction{'+': protocol.EditAdd, '-': protocol.EditRemove}[typed[0]]
	return []protocol.SettingEdit{{Name: words[0], Values: words[1:], Action: action}}
}

func TestAnEditChangesOneSetting(t *testing.T) {
	shown := formatLab(t)
	for typed, want := range map[string]string{
		"image_replicas|3":                 `image_replicas: 2 -> 3`,
		"Volume-Backup|24h":                `volume_backup: "off" -> "24h"`,
		"visibility|default":               `visibility: "own" -> "all"`,
		"buffer.mem|8g":                    `buffer/mem: 2 -> 8`,
		"defaults/mem-per-gpu|48g":         `defaults/mem_per_gpu: not set -> 48`,
		"buffer/disk|default":              `buffer/disk: 3 -> not set`,
		"limits/*/gpus|0.5":                `limits/*/gpus: 2 -> 0.5`,
		"limits.idle|none":                 `limits/*/idle: "2h" -> "none"`,
		"limits.j.doe.hard-gpus|1":         `limits/j.doe/hard_gpus: not set -> 1`,
		"limits/j.doe/gpus|default":        `limits/j.doe/gpus: 4 -> not set`,
		"limits/j.doe|default":             `limits/j.doe/gpus: 4 -> not set`,
		"limits/nobody/gpus|default":       ``,
		`limits/ann|{"time": "1h"}`:        `limits/ann/time: not set -> "1h"`,
		"type/z|8|1.5|RTX 3090|RTX 3090":   `type/z: [1, 2, ""] -> [8, 1.5, "RTX 3090,RTX 3090"]`,
		"type/v1.0/x|4|16g":                `type/v1.0/x: not set -> [4, 16, ""]`,
		"allow|rdma,swap|build":            `allow: ["build"] -> ["rdma", "swap", "build"]`,
		"allow|none":                       `allow: ["build"] -> []`,
		"+allow|rdma|build":                `allow: ["build"] -> ["build", "rdma"]`,
		"+caches|hf":                       `caches: ["vscode"] -> ["vscode", "hf"]`,
		"bind_roots|/home/{user}":          `bind_roots: [] -> ["/home/{user}"]`,
		"relays|off":                       `relays: "on" -> "off"`,
		"relays|10.0.0.0/8":                `relays: "on" -> ["10.0.0.0/8"]`,
		"+notify|https://chat.example/a,b": `notify: [webhook 1] -> [webhook 1, a new webhook]`,
		"-notify|" + secretWebhook:         `notify: [webhook 1] -> []`,
		"+additional_options|-v|/b:/b":     `additional_options: ["-v", "/a:/a", "--init"] -> ["-v /a:/a", "--init", "-v /b:/b"]`,
		"-additional_options|-v /a:/a":     `additional_options: ["-v", "/a:/a", "--init"] -> ["--init"]`,
	} {
		edited, err := settings.Edit(shown, readEdit(typed))
		if err != nil {
			t.Errorf("%s: %v", typed, err)
			continue
		}

		changes, err := settings.Compare(shown, edited)
		got := ""
		for _, c := range changes {
			got += fmt.Sprintf("%s: %s -> %s", c.Field, c.Old, c.New)
		}
		if got != want || err != nil {
			t.Errorf("%s changes %s (%v), want %s", typed, got, err, want)
		}
	}
}

func TestTheLastLimitTakesTheLimitsAlong(t *testing.T) {
	edited, err := settings.Edit([]byte(`{"limits": {"*": {"gpus": 2}}}`), readEdit("limits/*/gpus|default"))
	if string(edited) != "{}" || err != nil {
		t.Errorf("got %s, %v", edited, err)
	}
}

func TestAMistakenEditGetsTheRightForm(t *testing.T) {
	shown := formatLab(t)
	for typed, want := range map[string]string{
		"visibilty|own":                  "did you mean visibility?",
		"idle|2h":                        "did you mean limits/*/idle?",
		"memory|16g":                     "buffer/mem or defaults/mem?",
		"limits/*/cpus|4":                "config set defaults/cpu",
		"buffer/memory|2":                "did you mean mem?",
		"limits/ann/gpu|default":         "did you mean gpus?",
		"_note|x":                        "known are type, buffer",
		"admin_prune|own":                "there is no setting",
		"workers|gpu4":                   "ddocker setup",
		"stopped/x|rest":                 "has no parts",
		"buffer|4":                       "such as buffer/cpu",
		"limits/ann|4":                   "such as limits/ann/gpus",
		"type/small|4":                   "needs cores",
		"visibility|own|all":             "one value",
		"+visibility|own":                "no list",
		"+relays|10.0.0.0/8":             "without --add",
		"-notify|" + secretWebhook + "2": "not in the list",
		`notify|["` + secretWebhook:      "not valid",
		`allow|[], "visibility": "all"`:  "not valid",
	} {
		_, err := settings.Edit(shown, readEdit(typed))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", typed, err, want)
		}
	}
}

// Logs have fingerprints, and must replay alike in every later release.
func TestTheFingerprintOfSettingsNeverChanges(t *testing.T) {
	file, err := settings.Parse("lab", formatLab(t))
	if err != nil {
		t.Fatal(err)
	}
	if got := file.Fingerprint(); got != "b5882b3792a42fb4324d6e4a3c6fc3fab3cc887697f564aa7e546e515398254b" {
		t.Errorf("got %s", got)
	}
}
