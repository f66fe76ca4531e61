package containers_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// asksPorts returns the body of a create with n ports that the cluster chooses.
func asksPorts(n int, labels string) string {
	var ports []string
	for i := range n {
		ports = append(ports, fmt.Sprintf(`"%d/tcp":[{}]`, 80+i))
	}
	return `{"Image":"busybox","Labels":{` + labels + `},"HostConfig":{"PortBindings":{` + strings.Join(ports, ",") + `}}}`
}

// leaveSixPorts leaves the cluster six ports to choose from.
func leaveSixPorts(w *apitest.World) {
	s := settings.Default()
	s.ImageReplicas, s.StartPort = 1, 65530
	w.Configure(s)
}

func TestACreateWithMorePortsThanAreLeftCannotStandInLine(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Raise()
		leaveSixPorts(w)
		h := w.Hosts[0]
		wantUnfit := func(ports int) {
			t.Helper()
			for _, labels := range []string{"", `"ddocker.wait":""`} {
				got := h.Want(http.StatusServiceUnavailable, "n1 has no port from 65530 up", wire.Post, "/containers/create", asksPorts(ports, labels))
				if kind := got.Header.Get(protocol.HeaderRefusal); kind != string(ledger.Unfit) {
					t.Errorf("%d ports, labels {%s}: the kind is %q", ports, labels, kind)
				}
			}
		}
		wantUnfit(7)
		h.Create("four", asksPorts(4, ""))
		wantUnfit(3)
		h.Create("two", asksPorts(2, ""))
	})
}
