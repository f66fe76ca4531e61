package accounts_test

import (
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"testing/fstest"

	"ddocker/consensus/ledger"
	"ddocker/machine/accounts"
)

// site is a machine with its own accounts and those of a directory service.
type site struct {
	local, remote            map[string]string // UIDs by name
	localMember, isMember    bool              // mira is in the socket's group: in /etc/group, or in the directory
	sources                  string
	isDown, isBeingRewritten bool
	fault                    error
}

func (s *site) find(key string) (*user.User, error) {
	for i, all := range []map[string]string{s.local, s.remote} {
		for name, uid := range all {
			if (key == name || key == uid) && (i == 0 && !s.isBeingRewritten || i == 1 && !s.isDown && s.fault == nil) {
				return &user.User{Username: name, Uid: uid, Gid: uid}, nil
			}
		}
	}
	if s.fault != nil {
		return nil, s.fault
	}
	return nil, user.UnknownUserError(key)
}

func (s *site) write(etc fstest.MapFS, gid string) {
	passwd, members := "root:x:0:0::/:\n", ""
	for name, uid := range s.local {
		passwd += fmt.Sprintf("%s:x:%s:%[2]s::/:\n", name, uid)
	}
	if s.isBeingRewritten {
		passwd = ""
	}
	if s.localMember {
		members = "kim,mira"
	}
	etc["passwd"], etc["group"] = &fstest.MapFile{Data: []byte(passwd)}, &fstest.MapFile{Data: []byte("root:x:0:\nddocker:x:" + gid + ":" + members + "\n")}
	etc["nsswitch.conf"] = &fstest.MapFile{Data: fmt.Appendf(nil, "passwd: %s # or ldap\ngroup: %[1]s\n", s.sources)}
}

func TestOnlyACertainLossCounts(t *testing.T) {
	local := func() *site {
		return &site{local: map[string]string{"mira": "70001"}, localMember: true, sources: "files sss"}
	}
	remote := func() *site {
		return &site{remote: map[string]string{"mira": "70001", "kim": "70002"}, isMember: true, sources: "files sss"}
	}
	for _, c := range []struct {
		name      string
		site      *site
		isUnknown bool // nothing was recorded at the login
		change    func(*site)
		want      string
	}{
		{"nothing happens", local(), false, func(*site) {}, "admitted"},
		{"a local account is deleted", local(), false, func(s *site) { s.local = nil }, "account-gone"},
		{"it is renamed", local(), false, func(s *site) { s.local = map[string]string{"mia": "70001"} }, "account-gone"},
		{"it is made again", local(), false, func(s *site) { s.local["mira"] = "70009" }, "account-replaced"},
		{"it moves to the directory", local(), false, func(s *site) { s.local, s.remote = nil, s.local }, "admitted"},
		{"it leaves the local group", local(), false, func(s *site) { s.localMember = false }, "membership-gone"},
		{"the file is being written", local(), false, func(s *site) { s.isBeingRewritten = true }, ""},
		{"the directory is down", remote(), false, func(s *site) { s.isDown = true }, ""},
		{"the directory fails", remote(), false, func(s *site) { s.fault = syscall.EAGAIN }, ""},
		{"the directory knows only others", remote(), false, func(s *site) { delete(s.remote, "mira") }, "account-gone by hearsay"},
		{"it has renamed its only user", remote(), false, func(s *site) { s.remote = map[string]string{"mia": "70001"} }, "account-gone by hearsay"},
		{"she leaves the directory's group", remote(), false, func(s *site) { s.isMember = false }, "membership-gone by hearsay"},
		{"an old login, and no directory", local(), true, func(s *site) { s.local, s.sources = nil, "files [SUCCESS=merge] systemd" }, "account-gone"},
		{"an old login, and a silent directory", remote(), true, func(s *site) { s.isDown = true }, ""},
		{"an old login of an account that is made again", local(), true, func(s *site) { s.local["mira"] = "70009" }, "account-replaced"},
	} {
		s, etc, gid, socket := c.site, fstest.MapFS{}, strconv.Itoa(os.Getegid()), filepath.Join(t.TempDir(), "socket")
		if err := os.WriteFile(socket, nil, 0o660); err != nil {
			t.Fatal(err)
		}
		book := accounts.Open(socket+".json", &accounts.Directory{
			ByID: s.find, ByName: s.find, Etc: etc,
			Group: func(string) (*user.Group, error) { return &user.Group{Gid: gid}, nil },
			Groups: func(*user.User) ([]string, error) {
				if s.isMember && !s.isDown {
					return []string{gid}, nil
				}
				return nil, nil
			},
		}, slog.New(slog.DiscardHandler))

		s.write(etc, gid)
		_, _ = book.ByName("kim") // not every site has her
		was := book.Inquire(socket).Examine("mira", ledger.LoginAccount{})
		if !was.IsAdmitted {
			t.Fatalf("%s: at the login, %+v", c.name, was)
		}
		if c.isUnknown {
			was.Account = ledger.LoginAccount{}
		}

		c.change(s)
		s.write(etc, gid)
		for range 2 { // the first look must not destroy the evidence
			now := book.Inquire(socket).Examine("mira", was.Account)
			got := string(now.Loss)
			if now.IsAdmitted {
				got += "admitted"
			}
			if now.IsHearsay {
				got += " by hearsay"
			}
			if got != c.want {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
			if was.Account.UID == "" {
				was.Account.UID = now.Account.UID
			}
		}
	}
}
