package blackbox

import (
	"net/http"
	"regexp"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
)

const (
	oneGPU    = `"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]`
	needsCUDA = `"Env":["NVIDIA_REQUIRE_CUDA=cuda>=12.8"]`
	tooOld    = "n1 has CUDA 12.2 (driver 535.183.01), but the image needs CUDA 12.8 or later"
)

// installDrivers gives each host a GPU. Only the last one's driver supports CUDA 12.8.
func installDrivers(w *apitest.World) {
	for _, h := range w.Hosts {
		h.Machine.Plug(apitest.GPU("GPU-"+h.ID[len("id-"):], "0", "TITAN Xp", 12))
		h.Machine.SetDriver("535.183.01", "12.2")
	}
	w.Hosts[len(w.Hosts)-1].Machine.SetDriver("570.86.10", "12.8")
	time.Sleep(3 * time.Minute)
}

func TestAProjectMovesToADriverThatCanRunItsNextContainer(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		installDrivers(w)
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop_default"}`)
		w.Hosts[0].Create("db", service("shop", ``))
		if got := w.Placement("db").Node; got == "id-n3" {
			t.Fatal("the project has begun on the host to which it should move")
		}
		w.Hosts[0].Create("train", `{`+needsCUDA+`,`+service("shop", `,`+oneGPU)[1:])
		apitest.WantList(t, "hosts", []string{w.Placement("db").Node, w.Placement("train").Node}, "id-n3", "id-n3")
	})
}

func TestADryRunSaysWhichHostsCannotRunTheImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		installDrivers(w)
		said := w.Hosts[0].Want(http.StatusOK, "It would run now, on host n2.", wire.Post, "/ddocker/why", `{"Image":"busybox",`+needsCUDA+`,"HostConfig":{`+oneGPU+`}}`)
		w.WantWords(said.Body, tooOld[len("n1 "):], "Its image cannot run on n1", "NVIDIA_DISABLE_REQUIRE=1")
		w.Hosts[0].Want(http.StatusOK, "ddocker pull absent", wire.Post, "/ddocker/why", `{"Image":"absent","HostConfig":{`+oneGPU+`}}`)
	})
}

func TestADryRunAnswersForAHiddenImageAsForOneThatDoesNotExist(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		installDrivers(w)
		w.SetVisibility("own")
		h := w.Hosts[0]
		ask := func(hostConfig string) apitest.Answer {
			w.As("bob", ledger.Member)
			got := h.Ask(wire.Post, "/ddocker/why", `{"Image":"tools","HostConfig":{`+hostConfig+`}}`)
			return apitest.Answer{Status: got.Status, Body: regexp.MustCompile(`"Room":"[^"]*"`).ReplaceAllString(got.Body, "")}
		}
		withGPU, without := ask(oneGPU), ask("")
		w.As("carol", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?repo=tools&container="+h.Create("box", apitest.Busybox), "")
		w.Settle()
		for hostConfig, want := range map[string]apitest.Answer{oneGPU: withGPU, "": without} {
			if got := ask(hostConfig); got.Status != want.Status || got.Body != want.Body {
				t.Errorf("got %+v, and before the image was made %+v", got, want)
			}
		}
	})
}

func TestADryRunSaysThatGPUsAreUnavailableForAFault(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		device := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		device.Unavailable, device.Fault = "Xid 48", gpu.FaultNeedsReset
		w.Hosts[0].Machine.Plug(device)
		time.Sleep(3 * time.Minute)
		w.Hosts[0].Want(http.StatusOK, "it has a GPU that is withheld: see", wire.Post, "/ddocker/why", `{"Image":"busybox","HostConfig":{`+oneGPU+`}}`)
	})
}

func TestADryRunSaysThatGPUsAreUsedFromOutside(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		device := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		device.Processes = []gpu.Process{{PID: 7, User: "bob", Command: "python3", Memory: 1 << 30}}
		w.Hosts[0].Machine.Plug(device)
		time.Sleep(3 * time.Minute)
		w.Hosts[0].Want(http.StatusOK, "it has a GPU that is busy: see", wire.Post, "/ddocker/why", `{"Image":"busybox","HostConfig":{`+oneGPU+`}}`)
	})
}
