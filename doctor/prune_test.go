package doctor

import (
	"testing"

	"ddocker/settings"
)

func TestAdminPruneIsSuggestedUntilTheLabHasDecided(t *testing.T) {
	for text, suggested := range map[string]bool{`{}`: true, `{"admin_prune": "own"}`: false, `{"admin_prune": "all"}`: false} {
		f, err := settings.Parse("info.json", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if found := unconfinedPrunes(&Cluster{Settings: f.Settings}); (len(found) == 1 && found[0].Note) != suggested {
			t.Errorf("%s gives %+v", text, found)
		}
	}
}
