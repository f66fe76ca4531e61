package moves_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func TestAContainerWithAWithdrawnRightStopsWaitingForAnyHost(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		s := settings.Default()
		s.Stopped, s.Allow = settings.StoppedRests, []string{settings.AllowHostIPC}
		w.Configure(s)
		w.As("bob", ledger.Member)
		runNotebook(h, `"NanoCpus":2000000000,"IpcMode":"host"`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop?t=0", "")
		for _, host := range []string{"n1", "n2", "n3"} {
			w.CreatePinned("busy-"+host, host, 3)
		}
		askMove(w, `{"wait":true,"start":true}`)
		s.Allow = nil
		w.Configure(s)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/busy-n2", "")
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("nb").ID, Candidates: []string{"id-n2"}}})
		w.Settle()
		if p := w.Placement("nb"); p.State() != ledger.StateResting || p.IsMigrating() || p.Node != "id-n1" || !strings.Contains(p.Why, "host-ipc") {
			t.Errorf("the container is %s on %s: %s", p.State(), p.Node, p.Why)
		}
	})
}
