package ledger

import "testing"

func TestPrivilegesAreCheckedAgainstThePresentSettings(t *testing.T) {
	l := New()
	l.settings.Allow, l.settings.BindRoots = []string{"devices"}, []string{"/home/{user}"}
	for _, c := range []struct {
		owner     string
		has       Privileges
		forbidden bool
	}{
		{"kim", Privileges{Words: []string{"device=/dev/fuse"}, Paths: []string{"/home/kim", "/home/kim/data"}}, false},
		{"kim", Privileges{Words: []string{"rdma"}}, true},
		{"kim", Privileges{Paths: []string{"/home/kimberly"}}, true},
		{"root", Privileges{Paths: []string{"/etc"}}, false},
		{"root", Privileges{Paths: []string{"/etc"}, User: "kim"}, true},
	} {
		if err := l.CheckOwner(&Placement{Owner: c.owner, Privileges: c.has}, OnStart); (err != nil) != c.forbidden {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
