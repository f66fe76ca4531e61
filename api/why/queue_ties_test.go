package why_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestAWaitBesideFreeGPUsNamesTheTie(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{})
		const anyHost = `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`
		w.RunAs("alice", "filler", strings.Replace(apitest.BodyWithGPUs(1, "", ""), "n1", "n2", 1))
		w.RunAs("alice", "nb", anyHost)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/filler/stop", "")
		w.Settle()
		w.RunAs("alice", "big", apitest.BodyWithGPUs(2, "", ""))
		h.Create("named", apitest.BodyWithGPUs(1, `,"ddocker.job":"named"`, ""))
		var starting sync.WaitGroup
		starting.Go(func() { h.Ask(wire.Post, "/containers/nb/start?ddocker.wait=", "") })
		defer starting.Wait()
		defer h.Ask(wire.Post, "/containers/nb/stop", "")
		w.Settle()

		reasons := map[string]string{}
		for _, row := range apitest.Read[[]protocol.Waiting](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathQueue, "")) {
			reasons[row.Name] = row.Why
		}
		w.WantWords(reasons["nb"], "no eligible host has 1× GPU free", "it is tied to host n1, which has its files", `"ddocker start --wait --move nb"`)
		w.WantWords(reasons["named"], "no eligible host has 1× GPU free", "the request names host n1")
		if strings.Contains(reasons["named"], "--move") {
			t.Errorf("a move is offered against --node: %s", reasons["named"])
		}
	})
}
