package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestALoginHasItsUsersRoleUntilItEnds(t *testing.T) {
	l, now := New(), start()
	l.level = 12
	do := func(refusal string, c Command) {
		t.Helper()
		data, err := Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(l.Index()+1, now, data); (r.Refusal == nil) != (refusal == "") || r.Refusal != nil && !strings.Contains(r.Refusal.Message, refusal) {
			t.Fatalf("%s: %v, want %q", data, r.Refusal, refusal)
		}
	}
	login := func(user, hash, replaces string) Command {
		return Command{AddLogin: &AddLogin{User: user, Hash: hash, Host: "gpu1", Replaces: replaces}}
	}
	is := func(hash, want string) {
		t.Helper()
		for _, l := range []*Ledger{l, restored(t, l)} {
			got := ""
			if u := l.UserByKey(hash, now); u != nil {
				got = u.Name + " " + string(u.Role)
			}
			if got != want {
				t.Errorf("key %s is %q, want %q", hash, got, want)
			}
		}
	}
	do("", login("alice", "a", ""))
	is("a", "alice user")
	do("", Command{ChangeUser: &ChangeUser{"alice", Admin}})
	do("", login("alice", "b", "a"))
	is("a", "")
	is("b", "alice admin")
	do("", Command{ChangeUser: &ChangeUser{"alice", Member}})
	is("b", "alice user")

	do("invalid user name", login("root", "r", ""))
	do("in use already", login("bob", "b", ""))
	do("in use already", login("alice", "b", "b"))
	do("", login("bob", "c", "b"))
	do("No such key", Command{RevokeKey: &RevokeKey{"bob", "b"}})
	is("b", "alice user")

	do("", Command{ChangeLogin: &ChangeLogin{Hash: "c", From: "gpu1", Host: "gpu2"}})
	do("another host vouches", Command{ChangeLogin: &ChangeLogin{Hash: "c", From: "gpu1", Host: "gpu1", Loss: HostGone}})
	is("c", "bob user")
	do("", Command{ChangeLogin: &ChangeLogin{Hash: "c", From: "gpu2", Host: "gpu2", Loss: AccountGone}})
	do("has ended", Command{ChangeLogin: &ChangeLogin{Hash: "c", From: "gpu2", Host: "gpu2"}})
	is("c", "")
	if why := restored(t, l).WhyLoginEnded("c"); !strings.Contains(why, "the account bob on host gpu2 was deleted") {
		t.Errorf("the login has ended with %q", why)
	}

	do("", Command{AddKey: &AddKey{"alice", UserKey{"file", now.Add(2 * loginLife)}}})
	for i := range maxLogins - 1 {
		do("", login("alice", fmt.Sprint(i), "file"))
	}
	do("has 16 logins", login("alice", "more", ""))
	do("", login("alice", "renewed", "0"))
	do("", Command{RevokeKey: &RevokeKey{"alice", "1"}})
	is("1", "")
	do("", login("alice", "more", ""))

	now = now.Add(loginLife - time.Second)
	is("b", "alice user")
	now = now.Add(time.Second)
	is("b", "")
	is("file", "alice user")
	if do("", login("alice", "d", "")); len(l.User("alice").Logins) != 1 {
		t.Errorf("expired logins are kept: %v", l.User("alice").Logins)
	}
	do("", Command{RevokeKey: &RevokeKey{"alice", "file"}})
	is("file", "")
	do("", Command{RemoveUser: &RemoveUser{"alice"}})
	do("", Command{AddUser: &AddUser{Name: "alice", Role: Admin}})
	is("d", "")
}

func TestLoginsNeedARequestID(t *testing.T) {
	for _, c := range []Command{{AddLogin: &AddLogin{}}, {ChangeLogin: &ChangeLogin{}}, {RevokeKey: &RevokeKey{}}} {
		if !c.Overrides() {
			t.Errorf("%v needs none", verbsOf(&c))
		}
	}
}
