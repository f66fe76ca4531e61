package blackbox

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestACreateWithMorePortsThanAreLeftCannotWaitInTheQueue(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.LeaveSixPorts()
		h := w.Hosts[0]
		wantUnfit := func(ports int) {
			t.Helper()
			for _, labels := range []string{"", `"ddocker.wait":""`} {
				got := h.Want(http.StatusServiceUnavailable, "n1 has no port from 65530 up", wire.Post, "/containers/create", apitest.BodyWithPorts(ports, labels))
				if kind := got.Header.Get(protocol.HeaderRefusal); kind != string(ledger.Unfit) {
					t.Errorf("%d ports, labels {%s}: the kind is %q", ports, labels, kind)
				}
			}
		}
		wantUnfit(7)
		h.Create("four", apitest.BodyWithPorts(4, ""))
		wantUnfit(3)
		h.Create("two", apitest.BodyWithPorts(2, ""))
	})
}
