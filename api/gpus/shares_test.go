package gpus_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/settings"
)

const onN1 = `,"Labels":{"ddocker.node":"n1"}`

func asksShare(size string) string {
	return asksGPUs(`"Count":1,"Options":{"share":"`+size+`"}`, onN1)
}

func TestAWrongRequestForAShareNeverGetsWholeGPUs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{})
		h.Create("whole", asksGPUs(`"Count":1`, onN1))
		for device, words := range map[string]string{
			`"Count":2,"Options":{"share":"2g"}`:                 "a share of only one GPU",
			`"Count":-1,"Options":{"share":"2g"}`:                "asks for all GPUs",
			`"Options":{"share":"2g"}`:                           "has no number of GPUs",
			`"Count":1,"Options":{"share":"50%"}`:                "is a fraction",
			`"Count":1,"Options":{"share":"2g","mig":"3g.40gb"}`: "cannot be shared",
		} {
			for _, path := range []string{"/containers/create", protocol.PathWhyNew} {
				h.Want(http.StatusBadRequest, words, wire.Post, path, asksGPUs(device, `,"Env":["NVIDIA_VISIBLE_DEVICES=all"]`))
			}
		}
		h.Want(http.StatusBadRequest, "has no number of GPUs", wire.Post, "/ddocker/containers/whole/move", `{"gpus":[{"options":{"share":"2g"}}]}`)
	})
}

func TestSharesAreShownAndExplained(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{GPUs: new(0.75)})
		w.RunAs("bob", "bobs-train", asksGPUs(`"DeviceIDs":["GPU-n1b"]`, ""))
		w.RunAs("bob", "bobs-nb", asksShare("2g"))
		w.RunAs("carol", "nb", asksShare("8g"))
		used := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		id := w.Placement("nb").Container
		used.Processes = []gpu.Process{{PID: 1, Container: id, Memory: 5 << 30}, {PID: 2, Container: id, Memory: 110 << 20}}
		h.Machine.Plug(used, apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12))
		time.Sleep(5 * time.Second)

		wantShares := func(want string) {
			t.Helper()
			now := apitest.Read[protocol.Now](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathNow, ""))
			for _, c := range []protocol.CardShares{h.GPUs()[0].CardShares, now.Hosts[0].GPUs[0].CardShares} {
				if got := fmt.Sprintf("%s, %s, %d", &c.Shares[0], &c.Shares[1], c.FreeForShares>>20); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
		}
		wantShares("bobs-nb 0 / 2 GiB, nb 5.1 / 8 GiB, 1536")
		h.Want(http.StatusOK, `"Sharing":"watched","Shared":10737418240,"FreeForShares":1610612736`, wire.Get, protocol.PathNodes, "")
		h.Want(http.StatusOK, `1 gpu share=8g`, wire.Get, "/containers/json", "")
		h.Want(http.StatusOK, `"Exact":{"Held":0.667,"Quota":0.75,"HardLimit":null,"QuotaUsed":0.667`, wire.Get, protocol.PathAccount, "")
		h.Want(http.StatusServiceUnavailable, "GPUs are held by bobs-train on n1, 2 containers with shares", wire.Post, "/containers/create", asksShare("2g"))
		h.Want(http.StatusOK, "with a share of 1.5 GiB: use --gpus 1,share=1.5g", wire.Post, protocol.PathWhyNew, asksShare("2g"))
		h.Want(http.StatusOK, "1 suitable GPU is shared", wire.Post, protocol.PathWhyNew, asksGPUs(`"Count":1`, onN1))
		h.Want(http.StatusOK, "use --gpus 1:'NVIDIA A100-SXM4-80GB',share=4g", wire.Post, protocol.PathWhyNew, asksGPUs(`"Count":1,"Options":{"share":"4g","model":"TITAN Xp"}`, ""))

		w.As("bob", ledger.Member)
		h.Create("bobs-next", asksGPUs(`"Count":1`, `,"Labels":{"ddocker.node":"n1","ddocker.wait":""}`))
		w.Propose(ledger.Command{Arrange: &ledger.Arrange{Placement: w.Placement("bobs-next").ID, GPUs: []string{"GPU-n1"}}})
		h.Want(http.StatusOK, "GPU 0 of host n1 is reserved for it", wire.Get, protocol.FillPath(protocol.PathWhy, "bobs-next"), "")
		h.Want(http.StatusOK, "GPU 0 of host n1 is reserved for it", wire.Get, protocol.PathQueue, "")
		h.Want(http.StatusOK, "GPU 0 is reserved for bobs-next", wire.Post, protocol.PathWhyNew, asksShare("1g"))

		w.SetVisibility(settings.VisibleOwn)
		w.As("carol", ledger.Member)
		wantShares("nb 5.1 / 8 GiB, - / 2 GiB, 1536")
		said := h.Ask(wire.Post, protocol.PathWhyNew, asksShare("1g")).Body + h.Ask(wire.Post, "/containers/create", asksShare("2g")).Body
		for _, path := range []string{protocol.PathGPUs, protocol.PathNow, protocol.PathNodes} {
			said += h.Want(http.StatusOK, "", wire.Get, path, "").Body
		}
		if strings.Contains(said, "bob") || strings.Contains(said, w.Placement("bobs-nb").Container) {
			t.Errorf("carol learns of bob: %s", said)
		}
	})
}

func TestARefusalDoesNotPromiseTheGPUOfAContainerThatWasJustCreated(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		w.Hosts[0].Create("nb", asksGPUs(`"Count":2`, onN1))
		w.Hosts[0].Want(http.StatusServiceUnavailable, "held by nb on n1 (not started yet)", wire.Post, "/containers/create", asksGPUs(`"Count":1`, onN1))
	})
}
