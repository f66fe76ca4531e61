package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/doctor"
	"ddocker/machine/engine"
)

func TestWhatHangsIsLeftBehindOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.Map
		var calls atomic.Int32
		back := make(chan struct{})
		ask := func() (int32, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return within(ctx, &running, "x", func(context.Context) (int32, error) { n := calls.Add(1); <-back; return n, nil })
		}
		for range 5 {
			if _, err := ask(); err != errHangs {
				t.Errorf("got %v", err)
			}
		}
		close(back)
		synctest.Wait()
		if n, err := ask(); n != 2 || err != nil {
			t.Errorf("call %d: %v; want the second to succeed", n, err)
		}
	})
}

func TestKillsAreRememberedUntilSomebodyActs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Machine
		after := func(action, id string, want int) {
			t.Helper()
			if m.Notice(engine.Event{Action: action, ID: id}, func() (k doctor.Kill) { return k }); len(m.kills.list) != want {
				t.Fatalf("after %s of %s: %v", action, id, m.kills.list)
			}
		}
		after("oom", "a", 1)
		after("start", "a", 1) // by its restart policy
		after("oom", "a", 1)
		time.Sleep(time.Minute)
		after("destroy", "b", 1)
		after("destroy", "a", 0)
		for i := range 2 * maxKills {
			after("oom", fmt.Sprint(i), min(i+1, maxKills))
		}
	})
}

func TestFstabAsPeopleWriteIt(t *testing.T) {
	got := ""
	for _, m := range atBoot("\ufeff#old:/x /x nfs\n\n/dev/sda / ext4 defaults\n nas:/a\t/my\\040data/ nfs\r\nnas:/b /b nfs ro,noauto\n"+
		"nas:/c /c nfs x-systemd.automount 0 0\nbroken line\ng:/d /d glusterfs _netdev 0 0", []string{"nfs", "fuse.glusterfs"}) {
		got += m.Source + " " + m.Path + ";"
	}
	if got != "nas:/a /my data;g:/d /d;" {
		t.Error(got)
	}
}

func TestLinksAreFollowedOnlyOnLocalDisks(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/net", 0o755), os.Symlink("net", dir+"/data"), os.Symlink(dir, dir+"/net/link"), os.Symlink(dir+"/loop", dir+"/loop")); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/data/link": "/net/link", "/loop": "/loop"} {
		if got := resolve(dir+path, func(p string) bool { return !strings.HasPrefix(p, dir+"/net") }); got != dir+want {
			t.Errorf("%s is %s", path, got)
		}
	}
}

func TestPackagesThatUpgradeThemselves(t *testing.T) {
	const on, upgrader = "APT::Periodic::Unattended-Upgrade \"1\";\n", "ii  unattended-upgrades 2.9\n"
	const driver = "ii  libnvidia-ml1:amd64 550.54-1\nii  nvidia-driver 550.54-1\nhi  nvidia-smi 550.54-1\nii  nvidia-container-toolkit 1.17\nun  nvidia-old \n"
	for _, c := range [][3]string{
		{on, driver + upgrader, "libnvidia-ml1:amd64 nvidia-driver"},
		{on + `Unattended-Upgrade::Package-Blacklist:: "nvidia-";`, driver + upgrader, "libnvidia-ml1:amd64"},
		{on + `APT::Periodic::Enable "0";`, driver + upgrader, ""},
		{on, driver, ""},
		{"", driver + upgrader, ""},
	} {
		if got := strings.Join(unheld(c[0], c[1], "550.54"), " "); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

func TestOnlyWhatWasNotDealtWithCountsAsRemoved(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch w.Header().Set("Api-Version", "1.44"); {
		case strings.HasSuffix(r.URL.Path, "/containers/json"):
			fmt.Fprint(w, "[]")
		case strings.Contains(r.URL.Path, "/containers/"):
			http.NotFound(w, r)
		default:
			fmt.Fprint(w, `{"ApiVersion":"1.44"}`)
		}
	}))
	defer server.Close()
	e, err := engine.New(engine.Config{Host: "tcp://" + server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}

	m := Machine{Engine: e}
	for _, name := range []string{"retried", "rm", "unmanaged"} {
		m.Notice(engine.Event{Action: "oom", ID: name, Name: name}, func() (k doctor.Kill) {
			k.Placed, k.AutoRemove = name != "unmanaged", name == "rm"
			return k
		})
	}
	store, err := m.killed(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var f doctor.Facts
	store(&f)
	if len(f.Kills) != 2 || f.Kills[0].Name != "rm" || !f.Kills[0].Gone || f.Kills[1].AutoRemove {
		t.Errorf("%+v", f.Kills)
	}
}
