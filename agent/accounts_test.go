package agent

import (
	"net"
	"os/user"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/volume"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/machine/accounts"
)

func TestAUserStaysHerselfWhileTheDirectoryIsDown(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		var uid atomic.Uint32
		var fault atomic.Pointer[error]
		find := func(key string) (*user.User, error) {
			if err := fault.Load(); err != nil {
				return nil, *err
			}
			if key != "mira" && key != "71302" {
				return nil, user.UnknownUserError(key)
			}
			return &user.User{Username: "mira", Uid: "71302"}, nil
		}
		restart := func(h *member) {
			h.stop()
			h.start(func(c *link.Config) {
				c.PeerUser = func(net.Conn) (uint32, error) { return uid.Load(), nil }
				c.Directory = &accounts.Directory{ByID: find, ByName: find}
			})
			w.whole()
		}
		// creates returns the owner of a new volume, or the refusal.
		creates := func(h *member, as uint32) string {
			uid.Store(as)
			defer uid.Store(0)
			h.docker().Close() // the user is that of the connection
			defer h.docker().Close()
			made, err := h.docker().VolumeCreate(t.Context(), volume.CreateOptions{})
			if err != nil {
				return err.Error()
			}
			return ledger.See(h.inside().Log, func(l *ledger.Ledger) string { return l.Object(ledger.Volume, made.Name).Owner })
		}
		wants := func(h *member, as uint32, words string) {
			t.Helper()
			if got := creates(h, as); got != words && (!strings.Contains(words, " ") || !strings.Contains(got, words)) {
				t.Errorf("user %d on %s: %s, want %s", as, h.name, got, words)
			}
		}
		fails := func(err error) { fault.Store(&err) }
		here, there := w.hosts[0], w.hosts[1]
		restart(here)
		restart(there)
		wants(here, 71302, "mira")
		time.Sleep(2 * learnEvery)

		fails(user.UnknownUserIdError(71302))
		restart(here)
		wants(here, 71302, "mira")
		wants(there, 71302, "mira") // she has never used this host
		wants(here, 5, "5")
		fails(syscall.EAGAIN)
		wants(here, 71302, "mira")
		wants(here, 6, "cannot look up the name of user 6")

		if _, _, err := here.inside().Log.Propose(t.Context(), ledger.Command{AddUser: &ledger.AddUser{Name: "mira", Role: ledger.Admin}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		wants(here, 71302, "is still the administrator mira")
		fault.Store(nil)
		wants(here, 71302, "mira")
	})
}
