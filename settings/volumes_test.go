package settings_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"ddocker/settings"
)

// reread parses one field, and checks that it survives being written.
func reread(t *testing.T, field, value string) settings.Settings {
	t.Helper()
	f, err := settings.Parse("f", []byte(`{"`+field+`": `+value+`}`))
	if err != nil {
		t.Fatalf("%s: %v", value, err)
	}
	if again, err := settings.Parse("f", f.Format()); err != nil || !reflect.DeepEqual(again.Settings, f.Settings) {
		t.Errorf("%s: %v:\n%s", value, err, f.Format())
	}
	return f.Settings
}

func TestSizesAreReadAsPeopleTypeThem(t *testing.T) {
	for value, want := range map[string]int64{
		`"20GB"`: 20e9, `" 20  gb "`: 20e9, `"20G"`: 20e9, `"20GiB"`: 20 << 30, `"20Gi"`: 20 << 30, `"1.5T"`: 15e11, `".5 GB"`: 5e8, `"512m"`: 512e6,
		`"1234B"`: 1234, `"1000TB"`: 1e15, `0`: 0, `"0"`: 0, `"0GB"`: 0, `"Off"`: 0, `false`: 0, `"never"`: 0,
	} {
		if got := reread(t, "volume_follow", value).FollowLimit(); got != want {
			t.Errorf("%s is %d, want %d", value, got, want)
		}
	}
	if text := string(reread(t, "volume_follow", `"20GiB"`).Format()); !strings.Contains(text, `"volume_follow": "20GiB"`) {
		t.Error(text)
	}
	if s := settings.Default(); s.FollowLimit() != 20e9 {
		t.Errorf("the default is %+v", s)
	}
}

func TestThePeriodOfVolumeBackups(t *testing.T) {
	for value, want := range map[string]time.Duration{`"24h"`: 24 * time.Hour, `"7 d"`: 7 * 24 * time.Hour, `"10m"`: 10 * time.Minute, `"off"`: 0, `0`: 0} {
		if got := reread(t, "volume_backup", value).VolumeBackup; got != want {
			t.Errorf("%s is %v, want %v", value, got, want)
		}
	}
}

func TestThePeriodsThatBackupsKeep(t *testing.T) {
	if got := reread(t, "backup_keep", "7").BackupKeep; got != 7 {
		t.Errorf("7 is %d", got)
	}
}

func TestMistakesInTheSettingsOfVolumesShowAnExample(t *testing.T) {
	for field, values := range map[string][]string{
		"volume_follow": {`20`, `"20"`, `"-1GB"`, `"1,5GB"`, `"GB"`, `"1001TB"`, `""`, `true`, `["20GB"]`},
		"backup_keep":   {`0`, `101`, `1.5`, `"7d"`, `[]`},
		"volume_backup": {`24`, `"9m"`, `"367d"`, `"daily"`, `true`, `{}`},
	} {
		for _, value := range values {
			if _, err := settings.Parse("f", []byte(`{"`+field+`": `+value+`}`)); err == nil || !strings.Contains(err.Error(), "such as") {
				t.Errorf("%s: %s: %v", field, value, err)
			}
		}
	}
}
