package streams_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
)

const (
	webGone = "health_status: unreachable web on n2"
	webBack = "health_status: reachable web on n2"
)

func TestEventsTellThatAMachineHasGoneAndIsBack(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, far := w.Hosts[0], w.Hosts[1]
		var way snapping
		h.API.Cfg.Peer = way.over(w.Peer)
		h.Start("near", "n1")
		h.Start("ended", "n2")
		h.Create("fresh", apitest.BodyOn("n2"))
		far.CreateOutside("outside")
		e := h.Watch("")
		h.Start("web", "n2")
		far.Twin.Exit("ended", 0)
		w.Settle()
		e.NewEvents()
		after := func(what string, wait time.Duration, want ...string) {
			t.Helper()
			time.Sleep(wait)
			apitest.WantList(t, what, e.NewEvents(), want...)
		}

		far.Fail()
		way.snap()
		after("the machine is silent", 0, webGone)
		after("it stays silent", time.Minute)
		late := h.Watch("")
		far.Return()
		time.Sleep(5 * time.Second)
		for _, one := range []*apitest.Watcher{e, late} {
			if got := one.NewEvents(); !slices.Contains(got, webBack) || slices.Contains(got, webGone) {
				t.Errorf("it is back: %q", got)
			}
		}

		far.StopAgent()
		way.snap()
		after("only the agent is away", time.Minute)
		far.Return()
		after("the agent is back", 5*time.Second, webBack)

		way.snap()
		after("the connection has broken", 5*time.Second, webBack)

		w.Machines.Set(far.ID, silence.Silent)
		after("a cut that breaks no connection", 0, webGone)
		w.Machines.Set(far.ID, silence.Answers)
		after("its end", 5*time.Second, webBack)
	})
}

func TestEventsOfASilentMachinePassFiltersAndVisibility(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		h.Start("web", "n2")
		told, watchers := map[string]bool{}, map[string]*apitest.Watcher{}
		for filter, passes := range map[string]bool{
			`{"type":["container"],"scope":["swarm","local"]}`: true,
			`{"event":["start","die","health_status"]}`:        true,
			`{"event":["health_status: unreachable"]}`:         true,
			`{"container":["web"],"image":["busybox"]}`:        true,
			`{"label":["of=n2","ddocker.owner=carol"]}`:        true,
			`{"label":["ddocker.node=n2"]}`:                    true,
			`{"type":["network"]}`:                             false,
			`{"event":["die"]}`:                                false,
			`{"container":["db"]}`:                             false,
			`{"image":["nginx"]}`:                              false,
			`{"volume":["data"]}`:                              false,
			`{"label":["of=n2","other"]}`:                      false,
			`{"label":["ddocker.owner=bob"]}`:                  false,
			`{"node":["n1"]}`:                                  false,
		} {
			told[filter], watchers[filter] = passes, h.Watch(eventFilter(filter))
		}
		w.Machines.Set("id-n2", silence.Silent)
		for filter, e := range watchers {
			if got := e.NewEvents(); slices.Equal(got, []string{webGone}) != told[filter] || len(got) > 1 {
				t.Errorf("%s: %q", filter, got)
			}
			e.Close()
		}

		w.Machines.Set("id-n2", silence.Answers)
		s := ledger.See(h.Replica, (*ledger.Ledger).Settings)
		s.Visibility = "own"
		if _, _, err := h.Replica.Propose(w.Context(), ledger.Command{Configure: &s}); err != nil {
			t.Fatal(err)
		}
		w.As("bob", ledger.Member)
		h.Start("mine", "n2")
		h.Want(http.StatusNotFound, "", wire.Get, "/containers/web/json", "")
		e := h.Watch("")
		w.Machines.Set("id-n2", silence.Silent)
		apitest.WantList(t, "what bob sees", e.NewEvents(), "health_status: unreachable mine on n2")
	})
}
