package blackbox

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/settings"
)

// createFrom creates a container as ddocker does on a machine of that name, or as docker does without one. It
// returns the body of the answer.
func createFrom(w *apitest.World, h *apitest.Host, machine, name, fields string) string {
	w.Helper()
	req := httptest.NewRequestWithContext(w.Context(), wire.Post, "http://ddocker/containers/create?name="+name, strings.NewReader(`{"Image":"busybox",`+fields+`}`))
	req.RequestURI = ""
	req.Header.Set("Content-Type", wire.TypeJSON)
	if machine != "" {
		req.Header.Set(protocol.HeaderVariables, "HOSTNAME="+machine)
	}
	resp, err := h.Client.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusCreated {
		w.Fatalf("create %s: %v, %v", name, resp, err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

func TestOnlyDdockersRunGetsTheOptions(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		for name, c := range map[string]struct {
			machine string
			gets    bool
		}{"ddocker": {"pc", true}, "docker": {"", false}} {
			s := settings.Default()
			s.Options = []string{"-it -e LAB=1 -e OWN=lab"}
			w.Configure(s)
			createFrom(w, h, c.machine, name, `"AttachStdout":true,"Env":["OWN=mine"]`)
			got := apitest.Read[container.InspectResponse](w, h.Want(http.StatusOK, "", wire.Get, "/containers/"+name+"/json", ""))
			if env := got.Config.Env; slices.Contains(env, "LAB=1") != c.gets || slices.Contains(env, "OWN=lab") {
				t.Errorf("%s has the variables %q", name, env)
			}
			if got.Config.Tty || got.Config.OpenStdin {
				t.Errorf("%s is attached, and has got the lab's -t or -i", name)
			}
			if size := got.HostConfig.ShmSize; (size == 10<<30) != c.gets {
				t.Errorf("%s has %d bytes of shared memory", name, size)
			}
		}
	})
}

func TestHostGatewayPrefersTheHostWhereItWasTyped(t *testing.T) {
	here, _ := os.Hostname()
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Caller.Proof = fleet.ByAccount
		const gateway = `"HostConfig":{"ExtraHosts":["llm:host-gateway"]`
		n1, n2 := w.Hosts[0], w.Hosts[1]
		for name, machine := range map[string]string{"one": "", "two": "", "three": here} {
			if said := createFrom(w, n2, machine, name, gateway+`}`); strings.Contains(said, "gateway") || w.Placement(name).Node != n2.ID {
				t.Errorf("%s is on %s: %s", name, w.Placement(name).Node, said)
			}
		}
		const core = gateway + `,"CpusetCpus":"1"}`
		createFrom(w, n1, "", "first", core)
		w.WantWords(createFrom(w, n1, "", "away", core), "host-gateway is its host n2, not n1", "--node n1")
		w.WantWords(createFrom(w, n1, "", "later", core+`,"Labels":{"ddocker.wait":""}`), "host-gateway will be whichever host")
		const remote = "host-gateway is its host n1, not the machine where you typed"
		w.WantWords(createFrom(w, n1, "not-"+here, "ssh", gateway+`},"Labels":{"ddocker.node":"n1"}`), remote)
		w.Caller.Proof = fleet.ByCertificate
		w.WantWords(createFrom(w, n1, "", "tls", gateway+`},"Labels":{"ddocker.node":"n1"}`), remote)
	})
}

func TestAModelIsFoundByItsShortNameOrTheModelsAreListed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		body := func(model string) string {
			return `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]],"Options":{"model":"` + model + `"}}]}}`
		}
		const models = "GPU models are A100-SXM4-80GB, TITAN Xp"
		h := w.Hosts[0]
		h.Want(http.StatusOK, "would run now", wire.Post, protocol.PathWhyNew, body("titan"))
		h.Want(http.StatusOK, models, wire.Post, protocol.PathWhyNew, body("4090"))
		w.WantWords(h.Ask(wire.Post, "/containers/create", body("4090")).Body, models)
	})
}
