package ledger

import (
	"strconv"
	"testing"
)

func TestTheLimitOnLostContainersForgetsNoCopy(t *testing.T) {
	l := New()
	l.level = level16
	l.addLost(Lost{Placement: Placement{ID: "copied", Backup: &Backup{Copy: &Copy{}}}, Quiet: true})
	others := make([]Lost, maxLost+1)
	for i := range others {
		others[i].Placement.ID = strconv.Itoa(i)
	}
	l.addLost(others...)
	if len(l.lost) != maxLost+1 || l.lost[0].Placement.ID != "copied" || l.lost[1].Placement.ID != "1" {
		t.Errorf("%d are remembered, first %s and %s", len(l.lost), l.lost[0].Placement.ID, l.lost[1].Placement.ID)
	}
}
