package blackbox

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/internal/crash"
	"ddocker/protocol"
	"ddocker/settings"
)

const (
	backend    = `{"Image":"busybox","Env":["TOKEN=hush"],"Labels":{"ddocker.node":"n2","traefik.enable":"true"},"HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`
	noAnswer   = "container web is on host n2, which does not answer"
	composeUA  = "compose/v5.5.1"
	pathOfWeb  = "/containers/web/json"
	pathOfLogs = "/containers/web/logs?stdout=1&stderr=1"
)

// withBackend plays with a container named web that runs on n2.
func withBackend(t *testing.T, play func(w *apitest.World, asked, holder *apitest.Host)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", backend)
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/web/start", "")
		w.Settle()
		play(w, w.Hosts[0], w.Hosts[1])
	})
}

// getAs sends n1 a request of the client with that User-Agent, and checks the answer.
func getAs(w *apitest.World, client, path string, status int, words string) {
	w.Helper()
	r, got := httptest.NewRequest(wire.Get, "http://docker"+path, nil), httptest.NewRecorder()
	r.Header.Set("User-Agent", client)
	if w.Hosts[0].API.ServeHTTP(got, r); got.Code != status || !strings.Contains(got.Body.String(), words) {
		w.Errorf("%s gets %d %s for %s, want %d %s", client, got.Code, got.Body, path, status, words)
	}
}

func TestTheClusterAnswersForASilentHost(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		h.Inspect("web") // this answer must not be repeated
		holder.Fail()
		began := time.Now()
		in := get[container.InspectResponse](w, pathOfWeb)
		if s := in.State; s.Status != "unreachable" || s.Running || s.ExitCode == 0 || !strings.Contains(s.Error, noAnswer) {
			t.Errorf("the state is %+v", s)
		}
		if in.ID != w.Placement("web").Container || in.Name != "/web" || in.Config.Labels["traefik.enable"] != "true" || in.NetworkSettings.Ports["80/tcp"][0].HostPort != "8080" {
			t.Errorf("the inspection is %s", wire.Raw(in))
		}
		h.Want(http.StatusOK, `"PrivatePort":80,"PublicPort":8080`, wire.Get, "/containers/json", "")
		h.Want(http.StatusOK, "may still be running, because host n2 does not answer", wire.Get, "/ddocker/why/web", "")
		h.Want(http.StatusServiceUnavailable, noAnswer, wire.Post, "/containers/web/wait", "")
		getAs(w, composeUA, pathOfLogs+"&follow=1", http.StatusNotImplemented, noAnswer)
		getAs(w, composeUA, "/containers/web/top", http.StatusOK, noAnswer)
		getAs(w, protocol.UserAgent("1"), pathOfLogs, http.StatusServiceUnavailable, noAnswer)
		getAs(w, protocol.UserAgent("1"), pathOfWeb, http.StatusServiceUnavailable, noAnswer)
		getAs(w, protocol.UserAgent("1"), pathOfWeb+"?"+protocol.QueryUnreachable+"=1", http.StatusOK, noAnswer)
		if took := time.Since(began); took > 0 {
			t.Errorf("the answers took %v", took)
		}
		h.Want(http.StatusBadRequest, "incomplete", wire.Post, "/containers/create", string(wire.Raw(in.Config)))
		w.SetVisibility("own")
		for _, path := range []string{pathOfWeb, pathOfLogs, "/containers/web/top", "/ddocker/why/web"} {
			if got := w.AsCaller(fleet.Caller{Name: "bob", Role: ledger.Member}, wire.Get, path, ""); got.Code != http.StatusNotFound {
				t.Errorf("another user gets %d %s for %s", got.Code, got.Body, path)
			}
		}
	})
}

func TestAnInspectionEndsWhenTheMachineProvesSilent(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		h.API.Cfg.Peer = func(string) http.RoundTripper { return apitest.Deaf{} }
		time.AfterFunc(silence.ProbeTakes, func() { w.Machines.Set(holder.ID, silence.Silent) })
		began := time.Now()
		h.Want(http.StatusOK, `"Status":"unreachable"`, wire.Get, pathOfWeb, "")
		h.Want(http.StatusOK, `"State":"unreachable"`, wire.Get, "/containers/json", "")
		if took := time.Since(began); took != silence.ProbeTakes {
			t.Errorf("the answers took %v", took)
		}
	})
}

func TestABackendStaysWhileOnlyItsAgentIsAway(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		look := func() (running bool, networks int) {
			rows := get[[]container.Summary](w, "/containers/json")
			return get[container.InspectResponse](w, pathOfWeb).State.Running, len(rows[0].NetworkSettings.Networks)
		}
		want := func(when string, serves bool) {
			t.Helper()
			if running, networks := look(); running != serves || (networks > 0) != serves {
				t.Errorf("%s: running is %v, and the list has %d networks", when, running, networks)
			}
		}
		want("at first", true)
		holder.StopAgent()
		want("without the agent", true)
		h.Want(http.StatusOK, `"`+protocol.LabelUnreachable+`":"n2"`, wire.Get, pathOfWeb, "")
		if got := w.AsCaller(fleet.Caller{Name: "bob", Role: ledger.Member}, wire.Get, pathOfWeb, ""); got.Code != http.StatusOK || strings.Contains(got.Body.String(), "hush") {
			t.Errorf("another user gets %d %s", got.Code, got.Body)
		}
		holder.Fail()
		want("without the machine", false)
		holder.StopAgent()
		want("after a reboot", false)
		h.API.Cfg.Peer = func(string) http.RoundTripper { return holder.Peers }
		if running, _ := look(); !running {
			t.Error("the host is not asked before gossip knows of its return")
		}
		holder.Return()
		want("with the agent", true)
		holder.KillEngine()
		want("without the engine", false)
	})
}

func TestWhatIsKnownToHaveEndedIsNotListedAsUnreachable(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		s := settings.Default()
		s.Stopped = settings.StoppedRests
		w.Configure(s)
		h.Create("halted", apitest.BodyOn("n2"))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/halted/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/halted/stop", "")
		holder.Twin.Exit(w.Placement("web").Container, 3)
		time.Sleep(time.Minute)
		holder.Fail()
		const exited, halted = "web on n2, exited", "halted on n2, unreachable"
		apitest.WantList(t, "running", apitest.FormatContainers(h.Ps("")))
		apitest.WantList(t, "by the state running", apitest.FormatContainers(h.Ps(filtered(`{"status":["running"]}`))))
		apitest.WantList(t, "by the code 0", apitest.FormatContainers(h.Ps(filtered(`{"name":["web"],"exited":["0"]}`))))
		apitest.WantList(t, "by the code 3", apitest.FormatContainers(h.Ps(filtered(`{"name":["web"],"exited":["3"]}`))), exited)
		apitest.WantList(t, "without a known code", apitest.FormatContainers(h.Ps(filtered(`{"name":["halted"]}`))), halted)
		if s := get[container.InspectResponse](w, pathOfWeb).State; s.Status != container.StateExited || s.ExitCode != 3 {
			t.Errorf("the state is %+v", s)
		}
	})
}

func TestTheIDOfAnUnconfirmedRowCanBeInspected(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, late := w.Hosts[0], w.Hosts[1]
		resume := late.PauseAt(crash.CreateMade)
		go h.Ask(wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		synctest.Wait()
		h.API.Hosts.NoteSilent(late.ID)
		id := h.Ps("all=1")[0].ID
		if id != w.Placement("web").ID {
			t.Fatalf("the row has the ID %s", id)
		}
		h.Want(http.StatusOK, "still being created", wire.Get, "/containers/"+id+"/json", "")
		resume()
		w.Settle()
		h.Want(http.StatusOK, w.Placement("web").Container, wire.Get, "/containers/"+id[:12]+"/json", "")
	})
}

func TestComposeFollowsTheOtherLogsWhenAHostFails(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		r := httptest.NewRequestWithContext(w.Context(), wire.Get, "http://docker"+pathOfLogs+"&follow=1", nil)
		r.Header.Set("User-Agent", composeUA)
		answer, err := h.Client.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		holder.Fail()
		var said strings.Builder
		if _, err := stdcopy.StdCopy(io.Discard, &said, answer.Body); err != nil || !strings.Contains(said.String(), "host n2 stopped answering") {
			t.Errorf("the log ends with %q and %v", said.String(), err)
		}
	})
}

func TestTheQueueSaysThatAHostIsDown(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		h := w.Hosts[0]
		h.Create("train", apitest.BodyWithGPUs(2, "", ""))
		h.Create("next", apitest.BodyWithGPUs(2, `,"ddocker.wait":"true"`, ""))
		h.Fail()
		w.Hosts[1].Want(http.StatusOK, "n1 is down", wire.Get, protocol.PathQueue, "")
	})
}

// Such a list goes to "rm -f" or "stop".
func TestAListForACleanupHasNoContainerThatMayServe(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		holder.Fail()
		for _, filter := range []string{
			`{"status":["exited","created"]}`, `{"exited":["0"]}`, `{"health":["unhealthy"]}`, `{"name":["^we$"]}`, `{"volume":["/data"]}`, `{"expose":["81"]}`,
		} {
			apitest.WantList(t, filter, apitest.FormatContainers(h.Ps(filtered(filter))))
		}
		for _, filter := range []string{`{"status":["running"]}`, `{"health":["healthy"]}`, `{"name":["^/?web$"]}`} {
			apitest.WantList(t, filter, apitest.FormatContainers(h.Ps(filtered(filter))), "web on n2, unreachable")
		}
	})
}

func TestAnUnconfirmedRowOfASilentMachineIsRemovedByItsID(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, far := w.Hosts[0], w.Hosts[1]
		defer w.Settle()
		defer far.PauseAt(crash.CreateMade)()
		go h.Ask(wire.Post, "/containers/create?name=web", apitest.BodyOn("n2"))
		synctest.Wait()
		far.Fail()
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+h.Ps("all=1")[0].ID+"?force=1", "")
		apitest.WantList(t, "containers", apitest.FormatContainers(h.Ps("all=1")))
	})
}

func TestAnAbsentContainerIsHiddenFromOtherUsers(t *testing.T) {
	for fate, befall := range map[string]func(w *apitest.World, holder *apitest.Host){
		"its agent is away":     func(_ *apitest.World, holder *apitest.Host) { holder.StopAgent() },
		"its machine is silent": func(_ *apitest.World, holder *apitest.Host) { holder.Fail() },
		"its host was removed": func(w *apitest.World, holder *apitest.Host) {
			holder.Fail()
			w.Hosts[0].Want(http.StatusOK, "", wire.Del, "/ddocker/nodes/n2", "")
		},
	} {
		t.Run(fate, func(t *testing.T) {
			withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
				h.Ps("")
				h.Inspect("web")
				w.SetVisibility("own")
				owners := h.Watch("")
				w.As("bob", ledger.Member)
				others := h.Watch("")
				defer owners.Close()
				defer others.Close()
				w.As("alice", ledger.Admin)
				befall(w, holder)
				w.As("bob", ledger.Member)
				w.Settle()
				for _, request := range []string{
					"GET " + pathOfWeb, "GET " + pathOfLogs, "GET /containers/web/top", "GET /ddocker/why/web",
					"POST /containers/web/stop", "POST /containers/web/kill", "DELETE /containers/web?force=1&v=1",
				} {
					method, path, _ := strings.Cut(request, " ")
					if got := h.Ask(method, path, ""); got.Status != http.StatusNotFound || strings.Contains(got.Body, "n2") {
						t.Errorf("bob gets %d %s for %s", got.Status, got.Body, request)
					}
				}
				apitest.WantList(t, "bob's containers", apitest.FormatContainers(h.Ps("all=1")))
				apitest.WantList(t, "bob's events", others.NewEvents())
				if told := owners.NewEvents(); (len(told) > 0) != (w.Machines.Of(holder.ID).State == silence.Silent) {
					t.Errorf("the owner's events are %q", told)
				}
			})
		})
	}
}

func TestARememberedInspectionGoesToTheNewOwner(t *testing.T) {
	withBackend(t, func(w *apitest.World, h, holder *apitest.Host) {
		w.Propose(ledger.Command{Chown: &ledger.Chown{From: "alice", To: "bob"}})
		h.Inspect("web")
		holder.StopAgent()
		w.Propose(ledger.Command{Chown: &ledger.Chown{From: "bob", To: "carol"}})
		for user, reads := range map[string]bool{"bob": false, "carol": true} {
			got := w.AsCaller(fleet.Caller{Name: user, Role: ledger.Member}, wire.Get, pathOfWeb, "").Body.String()
			if strings.Contains(got, "hush") != reads || !strings.Contains(got, `"`+protocol.LabelOwner+`":"carol"`) {
				t.Errorf("%s gets %s", user, got)
			}
		}
	})
}
