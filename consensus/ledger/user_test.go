package ledger

import "testing"

func TestNamesThatOlderNodesRefuseNeedLevel12(t *testing.T) {
	for name, want := range map[string]int{"alice": 5, "a/b": 5, "kim@lab.example": 12, `LAB\lee`: 12} {
		if c := (Command{AddUser: &AddUser{Name: name, Role: Member}}); c.Since() != want {
			t.Errorf("%s needs level %d, want %d", name, c.Since(), want)
		}
	}
	l := New()
	l.level = level11
	const stored = `invalid user name "a/b": use 1 to 64 letters, digits, dots, dashes and underscores, and not "root"`
	if r := l.addUser(&AddUser{Name: "a/b", Role: Member}); r.Refusal == nil || r.Refusal.Message != stored {
		t.Errorf("below level 12 the refusal is %v, but older replicas store %q", r.Refusal, stored)
	}
}
