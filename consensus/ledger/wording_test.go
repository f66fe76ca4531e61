package ledger

import (
	"strings"
	"testing"

	"ddocker/sched"
)

// A replica that has raised the level and one that starts from a snapshot must store the same, too.
func TestStoredTextsChangeTheirWordsOnlyWithLevel19(t *testing.T) {
	l := twoHosts(t)
	twin := Capacity{Cores: sched.CPUs(0), Memory: 8, Cards: []sched.Card{{UUID: "card-n1", Model: "TITAN Xp"}}}
	must(t, l, Command{Register: &Register{Node: "n3", Name: "gpu3", Address: "gpu3:2377", Capacity: twin}})
	for _, c := range []struct {
		level int
		want  string
	}{
		{level18, "(1 closed: also registered by host gpu3, but a card can only be in one machine)"},
		{level19, "(1 unavailable: also registered by host gpu3, but a GPU can only be in one machine)"},
	} {
		must(t, l, Command{Raise: &Raise{To: c.level}})
		for _, replica := range []*Ledger{restored(t, l), l} {
			r := do(t, replica, place("p1", "web", sched.Request{Host: "gpu1", GPUs: []sched.GPUWish{{}}}))
			if r.Refusal == nil || !strings.Contains(r.Refusal.stored().Message, c.want) {
				t.Errorf("at level %d the refusal is %v, want %q", c.level, r.Refusal, c.want)
			}
		}
	}
}
