package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
)

func TestFiltersAreSortedBySeverity(t *testing.T) {
	if !slices.IsSortedFunc(filters, func(a, b filter) int { return cmp.Compare(b.severity, a.severity) }) {
		t.Error("a mild exclusion would hide a severe one")
	}
}

// At level 24 the step succeeds, as it does on replicas of older releases.
func TestFromLevel25NoContainerGetsAHostThatACreateRefuses(t *testing.T) {
	// The engine of gpu2 may still have alice's network front, and that name is now bob's.
	const namesake = `miss n2 root=b p vol=data net=front; forget p; define network front home=n1 owner=bob; miss n2 root=a`
	// Host gpu2 forwards port 81 to alice's container on gpu3.
	const forwarded = `register n3 gpu3 cores=0-3 memory=8; reserve f far on=n3 asked=n2 owner=alice port=81:81/tcp`
	for name, c := range map[string]struct{ setup, wants, step, reason string }{
		"queue and namesake": {namesake + "; reserve full full on=n1 memory=8", "net=front memory=1 wait", "call q on=n2", "of the same name"},
		"group and namesake": {namesake, "net=front", "move q to=n2", "of the same name"},
		"group and port":     {forwarded, "port=81:81/tcp", "move q to=n2", "forwards that port"},
	} {
		for _, level := range []int{24, 25} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				s := withThings(t)
				s.play(fmt.Sprintf("raise %d; %s", level, c.setup))
				s.wantRefused("reserve q app on=n2 owner=bob "+c.wants, c.reason)
				s.play("reserve q app on=n1 owner=bob " + c.wants + "; confirm q cq")
				if level == 24 {
					s.play(c.step)
					return
				}
				s.wantRefused(c.step, c.reason)
			})
		}
	}
}
