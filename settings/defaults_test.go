package settings_test

import (
	"strings"
	"testing"

	"ddocker/settings"
)

func TestDefaultsAreReadBackAsTheyWereWritten(t *testing.T) {
	for fields, want := range map[string]settings.Defaults{
		`"cpu": 0.5, "mem": "512m"`:             {MilliCPU: 500, Memory: gib / 2},
		`"cpu_per_gpu": 8, "mem_per_gpu": 48`:   {MilliCPUPerGPU: 8000, MemoryPerGPU: 48 * gib},
		`"cpu": "none", "mem": 0, "_why": "no"`: {},
	} {
		file, err := settings.Parse("i", []byte(`{"defaults": {`+fields+`}}`))
		if err == nil {
			file, err = settings.Parse("shown", file.Format())
		}
		if err != nil || file.Defaults != want {
			t.Errorf("%s: got %+v, %v", fields, file, err)
		}
	}
}

func TestCoresAndMemoryInTheWrongPlaceLeadToTheDefaults(t *testing.T) {
	for text, want := range map[string]string{
		`{"limits": {"*": {"cpus": 4}}}`:        "config set defaults/cpu",
		`{"limits": {"ann": {"memory": "8g"}}}`: "config set defaults/mem",
		`{"limits": {"mem": 16}}`:               "config set defaults/mem",
		`{"defaults": {"cpu": 0.001}}`:          "from 0.01",
		`{"defaults": {"mem": "1m"}}`:           "at least 6 MiB",
	} {
		if _, err := settings.Parse("i", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
