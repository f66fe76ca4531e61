package doctor

import (
	"testing"

	"ddocker/settings"
)

func TestOptionsForRunAreSuggestedUntilTheLabHasDecided(t *testing.T) {
	for text, suggested := range map[string]bool{
		`{}`:                                 false,
		`{"additional_options": ["-e A=1"]}`: true,
		`{"additional_options": ["-e A=1"], "options_for_run": true}`:  false,
		`{"additional_options": ["-e A=1"], "options_for_run": false}`: false,
	} {
		f, err := settings.Parse("info.json", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if found := optionsWithoutRun(&Cluster{Settings: f.Settings}); (len(found) == 1 && found[0].Note) != suggested {
			t.Errorf("%s gives %+v", text, found)
		}
	}
}
