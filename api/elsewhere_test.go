package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// ownProperty has requests that an engine may refuse for a property of its own. Each makes something named xx.
var ownProperty = []struct{ path, body string }{
	{"/volumes/create", `{"Name":"xx","DriverOpts":{"size":"1g"}}`},
	{"/networks/create", `{"Name":"xx","Options":{"parent":"lan0"}}`},
	{"/containers/create?name=xx", `{"Image":"busybox","HostConfig":{"StorageOpt":{"size":"1g"},"Binds":["data:/d"]}}`},
}

// refuseExcept makes the engines of all hosts but one refuse requests for the path. It returns
// the names of the hosts that get such requests, in order.
func refuseExcept(w *apitest.World, path, able string) *[]string {
	got := new([]string)
	path, _, _ = strings.Cut(path, "?")
	for _, h := range w.Hosts {
		h.Twin.RefuseIf(func(r *http.Request) string {
			if !strings.HasSuffix(r.URL.Path, path) || strings.HasPrefix(r.FormValue("name"), "ddocker-probe-") {
				return ""
			}
			if *got = append(*got, h.ID); h.ID == able {
				return ""
			}
			return "not supported here"
		})
	}
	return got
}

func TestWhatOneEngineRefusesIsTriedOnTheOthers(t *testing.T) {
	for _, c := range ownProperty {
		for _, able := range []string{"id-n1", "id-n4"} {
			apitest.InWorld(t, 5, func(w *apitest.World) {
				h := w.Hosts[0]
				w.CreatePinned("weight1", "n1", 2)
				w.CreatePinned("weight4", "n4", 3)
				got := refuseExcept(w, c.path, able)
				h.Want(http.StatusCreated, "", wire.Post, c.path, c.body)
				if len(*got) < 2 || (*got)[1] != h.ID || (*got)[len(*got)-1] != able {
					t.Errorf("%s went to %q, want the asked host second and %s last", c.path, *got, able)
				}
			})
		}
	}
}

func TestARequestThatIsWrongEverywhereFailsSoonAndLeavesNothing(t *testing.T) {
	for _, c := range ownProperty {
		for delay, tries := range map[time.Duration]int{0: fleet.MaxRefusals, 15 * time.Second: 1} {
			apitest.InWorld(t, fleet.MaxRefusals+2, func(w *apitest.World) {
				got := refuseExcept(w, c.path, "")
				for _, h := range w.Hosts {
					h.Twin.SetLatency(enginetest.Create, delay)
					h.Twin.SetLatency(enginetest.Change, delay)
				}
				words := `not supported here"`
				if tries == 1 { // another host might have done better
					words = "not supported here (on host n"
				}
				w.Hosts[0].Want(http.StatusBadRequest, words, wire.Post, c.path, c.body)
				if len(*got) != tries {
					t.Errorf("%s went to %q, want %d tries", c.path, *got, tries)
				}
				w.Hosts[0].Replica.View(func(l *ledger.Ledger) {
					if l.NameTaken("xx") != nil || l.Object(ledger.Volume, "xx") != nil || l.Object(ledger.Network, "xx") != nil {
						t.Errorf("%s has left its name", c.path)
					}
				})
			})
		}
	}
}

func TestAPlainContainerThatIsInvalidIsTriedOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		got := refuseExcept(w, "/containers/create", "")
		w.Hosts[0].Want(http.StatusBadRequest, `not supported here"`, wire.Post, "/containers/create", apitest.Busybox)
		if len(*got) != 1 {
			t.Errorf("it went to %q", *got)
		}
	})
}

func TestARefusalNamesItsHostOnlyIfAnotherMightDoBetter(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		for _, one := range w.Hosts {
			one.Twin.RefuseIf(func(r *http.Request) string {
				if r.Method != wire.Post {
					return ""
				}
				return "refused by " + one.ID
			})
		}
		h.Want(http.StatusBadRequest, "(on host n", wire.Post, ownProperty[0].path, ownProperty[0].body)
		h.Want(http.StatusBadRequest, "(on host n2)", wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"StorageOpt":{"size":"1g"}}}`)
		h.Want(http.StatusBadRequest, "(on host n2)", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusBadRequest, `refused by id-n2"`, wire.Post, "/containers/web/exec", `{"Cmd":["true"]}`)
	})
}

func TestADriverThatNoHostHasIsRefusedInTheEnginesWords(t *testing.T) {
	for path, body := range map[string]string{
		"/containers/create": `{"Image":"busybox","HostConfig":{"LogConfig":{"Type":"nosuch"}}}`,
		"/volumes/create":    `{"Name":"xx","Driver":"nosuch"}`,
	} {
		apitest.InWorld(t, 3, func(w *apitest.World) {
			got := refuseExcept(w, path, "")
			for _, h := range w.Hosts { // an engine waits so long for a plugin
				h.Twin.SetLatency(enginetest.Create, 15*time.Second)
				h.Twin.SetLatency(enginetest.Change, 15*time.Second)
			}
			if w.Hosts[0].Want(http.StatusBadRequest, `not supported here"`, wire.Post, path, body); len(*got) != 1 {
				t.Errorf("%s went to %q", path, *got)
			}
		})
	}
}

func TestAVolumeGoesToTheHostWithTheFilesOfItsPlugin(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"unknown","Driver":"share"}`)
		apitest.WantList(t, "no host is known to have the plugin", w.HostsWithObject("unknown"), "id-n1")
		h.API.Cfg.Peer = func(id string) http.RoundTripper {
			if id == "id-n3" {
				return apitest.OnePath{Path: local.PathHas, Body: `{"Plugins":["share"]}`, Rest: w.Peer(id)}
			}
			return w.Peer(id)
		}
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"known","Driver":"share"}`)
		apitest.WantList(t, "one host has it", w.HostsWithObject("known"), "id-n3")
	})
}

func TestACreateAvoidsAnEngineThatHasJustBegunToHang(t *testing.T) {
	for hung := range 2 {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			good := fmt.Sprint("n", 2-hung)
			w.CreatePinned("weight", good, 2)
			w.Settle()
			w.Hosts[hung].Twin.Hang()
			w.Hosts[0].Create("web", apitest.Busybox)
			if p := w.Placement("web"); p.Node != "id-"+good {
				t.Errorf("the container is on %s", p.Node)
			}
		})
	}
}

func TestAHostThatStartsNothingStillGivesItsImages(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		bad := w.Hosts[1]
		bad.Twin.AddLayered("only:1", []byte("a layer"))
		bad.Twin.Break(enginetest.Start, "no shim")
		bad.Docker.Doubt()
		w.Settle()
		bad.Want(http.StatusOK, "starts no containers: no shim", wire.Get, "/ddocker/nodes", "")
		bad.Create("web", `{"Image":"only:1","Cmd":["top"]}`)
	})
}
