package accounts_test

import (
	"errors"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/machine/accounts"
)

// directory has one user and one group, unless fault is set.
type directory struct {
	user  user.User
	fault func() error
}

func (d *directory) open(path string) *accounts.Book {
	find := func(key string) (*user.User, error) {
		if d.fault != nil {
			return nil, d.fault()
		}
		if key != d.user.Uid && key != d.user.Username {
			return nil, user.UnknownUserError(key)
		}
		return &d.user, nil
	}
	group := func(string) (*user.Group, error) {
		if d.fault != nil {
			return nil, d.fault()
		}
		return &user.Group{Gid: "7722"}, nil
	}
	return accounts.Open(path, &accounts.Directory{ByID: find, ByName: find, Group: group}, slog.New(slog.DiscardHandler))
}

func mira() *directory {
	return &directory{user: user.User{Username: "mira", Uid: "71302", HomeDir: "/home/mira"}}
}

func TestAccountsOutliveTheDirectoryAndARestart(t *testing.T) {
	for how, fault := range map[string]func() error{
		"unknown": func() error { return user.UnknownUserIdError(0) },
		"failing": func() error { return syscall.EAGAIN },
		"hanging": func() error { time.Sleep(time.Hour); return syscall.EIO },
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour)
			d, path := mira(), filepath.Join(t.TempDir(), "accounts.json")
			b := d.open(path)
			if a, err := b.ByID("71302"); err != nil || a.Name != "mira" || a.Remembered {
				t.Fatalf("%+v, %v", a, err)
			}
			b.Group("ddocker")
			d.fault = fault
			b = d.open(path)
			began := time.Now()
			for range 3 {
				if a, err := b.ByID("71302"); err != nil || a.Name != "mira" || !a.Remembered {
					t.Errorf("%s: by number: %+v, %v", how, a, err)
				}
			}
			if took := time.Since(began); took > accounts.Timeout {
				t.Errorf("%s: three lookups took %s", how, took)
			}
			if a, err := b.ByName("mira"); err != nil || a.Home != "/home/mira" {
				t.Errorf("%s: by name: %+v, %v", how, a, err)
			}
			if gid, err := b.Group("ddocker"); gid != "7722" {
				t.Errorf("%s: the group is %q, %v", how, gid, err)
			}
			if _, err := b.ByID("5"); err == nil || errors.Is(err, accounts.ErrUnknown) != (how == "unknown") {
				t.Errorf("%s: a number that never had a name: %v", how, err)
			}
		})
	}
}

func TestTheDirectorysNewestAnswerCounts(t *testing.T) {
	d, path := mira(), filepath.Join(t.TempDir(), "accounts.json")
	if err := os.WriteFile(path, []byte(`{"names":nul`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := d.open(path)
	b.ByName("mira")
	d.user.Uid = "80000"
	b.ByID("80000")
	if a, err := b.ByID("71302"); !errors.Is(err, accounts.ErrUnknown) {
		t.Errorf("her former number is %+v, %v", a, err)
	}
	d.user.Username = "noor"
	b.ByID("80000")
	d.fault = func() error { return syscall.EIO }
	if a, err := d.open(path).ByID("80000"); a.Name != "noor" {
		t.Errorf("a number that was given again is %+v, %v", a, err)
	}
}
