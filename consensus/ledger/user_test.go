package ledger

import "testing"

func TestBelowLevel12AUserNameIsRefusedInTheStoredWords(t *testing.T) {
	l := New()
	l.level = 11
	const stored = `invalid user name "a/b": use 1 to 64 letters, digits, dots, dashes and underscores, and not "root"`
	if r := l.addUser(&AddUser{Name: "a/b", Role: Member}); r.Refusal == nil || r.Refusal.Message != stored {
		t.Errorf("below level 12 the refusal is %v, but older replicas store %q", r.Refusal, stored)
	}
}
