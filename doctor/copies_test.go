package doctor

import (
	"strings"
	"testing"

	"ddocker/machine/disk"
)

func TestOnlyUsedImagesWithoutACopyAreAComplaint(t *testing.T) {
	f := Facts{Uncopied: map[disk.Purpose][]string{disk.ForReplica: {"mine:1"}, disk.ForUnused: {"old:1"}}}
	complaints, notes := SplitNotes(JudgeHost(&f))
	if len(complaints) != 1 || len(notes) != 1 || !strings.HasSuffix(complaints[0].Problem, ": mine:1") || !strings.HasSuffix(notes[0].Problem, ": old:1") {
		t.Errorf("complaints %+v, notes %+v", complaints, notes)
	}
}

func TestUnknownDatasetsAreNamed(t *testing.T) {
	found := JudgeHost(&Facts{UnknownDatasets: []string{"images (8B) in /data"}})
	if len(found) != 1 || !strings.HasSuffix(found[0].Problem, ": images (8B) in /data") {
		t.Errorf("%+v", found)
	}
}
