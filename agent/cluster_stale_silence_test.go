package agent

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/docker/docker/api/types/network"

	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// A host that is cut off finds all others silent. Its requests wait for a leader, and by then the other hosts answer again.
// A request may be refused until gossip knows that too.
func TestARequestThatWaitedForItsOwnCableGivesNothingUp(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		holder, asked := w.leader(), w.follower()
		holder.mustRun(wanted{name: "web", on: holder.name})
		holder.mustRun(wanted{name: "site", on: holder.name, labels: protocol.LabelFailover + "=5m"})
		holder.mustCreateNetwork("back", network.CreateOptions{})
		holder.mustRun(wanted{name: "once", on: holder.name, network: "back"})
		w.must(nil, holder.ask(http.MethodDelete, "/containers/once?force=1", nil))
		holder.twin.SetLatency(enginetest.Stop, time.Second)

		askWhileCut := func(method, path string) error {
			time.Sleep(10 * time.Second) // all hosts know each other again
			w.split(asked)
			time.Sleep(4500 * time.Millisecond) // the longest time until a machine is known to be silent
			time.AfterFunc(1500*time.Millisecond, w.net.Heal)
			return asked.ask(method, path, nil)
		}

		err := askWhileCut(http.MethodPost, "/containers/web/stop?t=0")
		if err == nil && holder.inspectOwn("web").State.Running {
			t.Error("the stop is acknowledged while the container runs")
		}

		err = askWhileCut(http.MethodDelete, "/networks/back")
		if _, missing := holder.engine().NetworkInspect(w.soon(), "back", network.InspectOptions{}); err == nil && missing == nil {
			t.Error("the removal is acknowledged while the engine has the network")
		}

		err = askWhileCut(http.MethodPost, protocol.FillPath(protocol.PathFailOver, "site"))
		if now := w.holderOf("site"); err == nil || now != holder {
			t.Errorf("the service of a host that answers has failed over to %s (%v)", now.name, err)
		}
	})
}

// The cable is back before gossip has missed the host, and the next knock is still a second away.
func TestAHostThatHasCreatedAContainerAlsoStartsIt(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		asked, holder, created := w.leader(), w.follower(), 0
		for away := 2 * time.Second; away < 4*time.Second; away += 250 * time.Millisecond {
			time.Sleep(10 * time.Second) // all hosts know each other again
			w.split(holder)
			time.Sleep(away)
			w.net.Heal()

			id, err := asked.create(w.soon(), wanted{name: fmt.Sprint("after-", away), on: holder.name})
			if err != nil {
				continue // the asked host may not know of the return yet
			}
			created++
			if err := asked.ask(http.MethodPost, "/containers/"+id+"/start", nil); err != nil {
				t.Errorf("after %v without a cable: %v", away, err)
			}
		}

		if created == 0 {
			t.Error("every create was refused")
		}
	})
}
