package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// inEarlierRelease runs a test with three agents of the previous level. The last has web, which fails over.
func inEarlierRelease(t *testing.T, test func(t *testing.T, o *mortal)) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.adjust = func(c *link.Config) { c.Level, c.Version = ledger.Version-1, "earlier" }
		}
		w.found()

		o := &mortal{world: w, entry: w.hosts[0], doomed: w.hosts[2]}
		o.protect(wanted{name: "web", port: "8080"})
		test(t, o)
	})
}

func (h *member) upgrade() {
	if h.isUp() {
		h.kill()
	}
	h.adjust = nil
	h.start()
}

func (h *member) listNodes() (nodes []protocol.Node) {
	h.of.t.Helper()
	if err := h.ask(http.MethodGet, protocol.PathNodes, &nodes); err != nil {
		h.of.t.Fatal(err)
	}
	return nodes
}

func TestAnUpgradedHostWaitsForTheOthers(t *testing.T) {
	inEarlierRelease(t, func(t *testing.T, o *mortal) {
		n1, n2, n3 := o.hosts[0], o.hosts[1], o.hosts[2]
		n3.mustRun(wanted{name: "once", on: "=~n3", gpus: 1})
		n3.twin.Watch(func(change enginetest.Transition) { t.Errorf("the upgrade changes a container: %+v", change) })
		n3.upgrade()
		time.Sleep(neverAfter)

		const reason = "waits until all hosts are upgraded: upgrade ddocker on n1, n2,"
		if err := n3.docker().ContainerStop(o.soon(), "web", container.StopOptions{}); err == nil || !strings.Contains(err.Error(), "host n3 "+reason) {
			t.Errorf("a stop on the waiting host ends with %v", err)
		}
		if err := n1.docker().ContainerStop(o.soon(), "once", container.StopOptions{}); err == nil || !strings.Contains(err.Error(), "n3") {
			t.Errorf("a stop through an old host ends with %v", err)
		}
		if !strings.Contains(o.logs.all(), "this host "+reason) {
			t.Error("the agent's log does not say why it waits")
		}
		if n := n3.listNodes(); n[2].State != "alive" || n[2].Version != "dev" || !strings.HasPrefix(n[2].Reason, reason) || n[0].Reason != "must be upgraded" {
			t.Errorf("the waiting host lists %+v", n)
		}
		if err := n3.ask(http.MethodGet, protocol.PathSnapshot, nil); err != nil {
			t.Errorf("the waiting host saves no snapshot: %v", err)
		}
		if n := n1.listNodes(); n[2].State != "alive" {
			t.Errorf("an old host lists %+v", n)
		}

		// The old hosts go on, and the waiting one relays its port to a container that it has not seen before.
		n1.mustRun(wanted{name: "meanwhile", on: "=~n1", port: "9090"})
		n1.publishes(9090)
		o.eventually("the waiting host relays", func() bool { return n3.reads(9090) == n1.ip })

		n1.upgrade()
		n2.upgrade()
		began := time.Now()
		time.Sleep(laggardsLife)
		if names := n3.list(); !slices.Equal(names, []string{"meanwhile", "once", "web"}) || time.Since(began) > 10*time.Second {
			t.Errorf("after %s the cluster lists %v", time.Since(began), names)
		}
		o.whole()
		if time.Sleep(neverAfter); o.runsOn("web") != "n3" {
			t.Errorf("web runs on %q", o.runsOn("web"))
		}
		n3.twin.Watch(nil)
	})
}

func TestOldHostsPlaceNothingOnAHostThatWaits(t *testing.T) {
	inEarlierRelease(t, func(t *testing.T, o *mortal) {
		n1, n3 := o.hosts[0], o.hosts[2]
		n3.upgrade()
		time.Sleep(neverAfter)

		// A list has asked every host just before each create.
		n1.list()
		if _, err := n1.create(o.soon(), wanted{name: "there", on: "n3", gpus: 1}); err == nil {
			t.Error("the waiting host has made a container")
		}
		for i := range 6 {
			n1.list()
			n1.mustRun(wanted{name: fmt.Sprint("c", i)})
		}

		for _, p := range n1.placements() {
			if p.Container == "" {
				t.Errorf("the reservation of %s stays", p.Name)
			}
		}
	})
}

func TestADeadHostDelaysAnUpgradeOnlyBrieflyAndCatchesUp(t *testing.T) {
	inEarlierRelease(t, func(t *testing.T, o *mortal) {
		n1, n2, n3 := o.hosts[0], o.hosts[1], o.hosts[2]
		n3.kill() // its machine answers, so web must not fail over
		n1.upgrade()
		n2.upgrade()

		began := time.Now()
		n1.mustRun(wanted{name: "after", on: "=~n2"})
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("the first command has waited for %s", took)
		}

		n3.upgrade()
		o.whole()
		if names := n3.list(); !slices.Equal(names, []string{"after", "web"}) {
			t.Errorf("the late host lists %v", names)
		}
	})
}

func TestAnUpgradedHostWithoutAQuorumNamesTheOthers(t *testing.T) {
	inEarlierRelease(t, func(t *testing.T, o *mortal) {
		time.Sleep(2 * time.Minute) // until each replica has noted how far its log is committed
		o.hosts[0].kill()
		o.hosts[1].kill()
		o.doomed.upgrade()

		_, err := o.doomed.docker().ContainerList(o.soon(), container.ListOptions{})
		if err == nil || !strings.Contains(err.Error(), "start the agent, with this release, on n1, n2") {
			t.Errorf("a list ends with %v", err)
		}
	})
}
