package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/status"
	"ddocker/protocol"
)

func TestOwnersGiveUpOnAHungMachineAfterSomeMinutes(t *testing.T) {
	for name, hang := range map[string]func(*member) (end func()){
		"agent": func(h *member) func() {
			h.stop()
			kernel := h.of.net.Boot(h.ip) // refuses connections
			return func() {
				h.of.net.Kill(kernel)
				h.start()
			}
		},
		"engine": func(h *member) func() {
			h.twin.Hang()
			return h.twin.Unhang
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMortal(t, false, func(t *testing.T, o *mortal) {
				o.protect(wanted{name: "web"})
				o.protect(wanted{name: "db"})
				failOver := func() error {
					return o.entry.ask(http.MethodPost, protocol.FillPath(protocol.PathFailOver, "web"), nil)
				}
				remove := func(force bool) error {
					return o.entry.docker().ContainerRemove(o.soon(), "db", container.RemoveOptions{Force: force})
				}

				end := hang(o.doomed)
				time.Sleep(status.HungAfter / 2)
				if err := failOver(); err == nil || !strings.Contains(err.Error(), "3 minutes") {
					t.Fatalf("an early failover: %v", err)
				}
				o.wantNoSuccessor(status.HungAfter, "web", "db")
				if err := remove(false); err == nil || !strings.Contains(err.Error(), `may be running. If the machine hangs, "ddocker start --failover db"`) {
					t.Fatalf("a removal without force: %v", err)
				}
				o.check(remove(true))
				o.check(failOver())
				successor, _ := o.wantSuccessor(backWithin, "web")

				end()
				time.Sleep(2 * time.Minute)
				if o.runsOn("web") != successor.name || o.runsOn("db") != "" || o.entry.placement("db-on-"+o.doomed.name) == nil {
					t.Errorf("web runs on %q and db on %q, or the old db is not kept", o.runsOn("web"), o.runsOn("db"))
				}
			})
		})
	}
}
