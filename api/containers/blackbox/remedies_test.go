package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// mishap is what a holder does with a create in place of making the container.
type mishap string

const (
	isBusy  mishap = "the port is taken"
	refuses mishap = "the engine has no such driver"
)

// scriptedCreate is a create that n1 is asked for, and that other hosts hold.
type scriptedCreate struct {
	body    string
	mishaps []mishap       // of the first holders that are asked
	before  map[int]func() // by the number of the attempt, from 1
}

// want sends the create, and checks its answer and the number of its attempts.
func (s scriptedCreate) want(w *apitest.World, attempts, status int, words string) {
	w.Helper()
	h, made := w.Hosts[0], 0
	h.API.Cfg.Crash = func(step crash.Step) {
		if step != crash.CreateAsked {
			return
		}
		made++
		if do := s.before[made]; do != nil {
			do()
		}
	}
	h.API.Cfg.Peer = func(node string) http.RoundTripper {
		return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			isOwn := strings.HasSuffix(r.URL.Path, "/containers/create") && r.URL.Query().Get("name") == "web"
			if !isOwn || len(s.mishaps) == 0 {
				return w.Peer(node).RoundTrip(r)
			}
			next := s.mishaps[0]
			s.mishaps = s.mishaps[1:]
			return next.answer(w, r), nil
		})
	}

	got := h.Want(status, words, wire.Post, "/containers/create?name=web", s.body)
	if made != attempts || got.Header.Get(wire.HeaderBusy) != "" {
		w.Errorf("%d attempts, want %d, and the answer is %+v", made, attempts, got)
	}
}

// answer releases the placement of a create, as its holder would, and returns the refusal.
func (m mishap) answer(w *apitest.World, r *http.Request) *http.Response {
	w.Propose(ledger.Command{Release: &ledger.Release{Placement: r.URL.Query().Get(local.QueryPlacement)}})

	answer, status := &wire.Recorder{Headers: http.Header{}}, http.StatusInternalServerError
	if m == isBusy {
		answer.Headers.Set(wire.HeaderBusy, "1")
		status = http.StatusServiceUnavailable
	}
	wire.Fail(answer, status, "%s", m)
	return answer.Response(r)
}

// offN1 returns the body of a create that any host but n1 may take.
func offN1(host string) string {
	return `{"Image":"busybox","Env":["constraint:node!=n1"],"HostConfig":{` + host + `}}`
}

const allCores = `"NanoCpus":4000000000`

func TestBusyHoldersUseUpTheRetriesAndRefusingEnginesDoNot(t *testing.T) {
	for i, c := range []struct {
		mishaps          []mishap
		attempts, status int
		words            mishap
	}{
		{nil, 1, http.StatusCreated, ""},
		{[]mishap{isBusy, isBusy}, 3, http.StatusCreated, ""},
		{[]mishap{isBusy, isBusy, isBusy}, 3, http.StatusServiceUnavailable, isBusy},
		{[]mishap{refuses, isBusy, refuses, isBusy}, 5, http.StatusCreated, ""},
		{[]mishap{isBusy, isBusy, refuses}, 4, http.StatusCreated, ""},
		{[]mishap{refuses, isBusy, isBusy, isBusy}, 4, http.StatusInternalServerError, refuses},
		{[]mishap{refuses, refuses, refuses}, 4, http.StatusInternalServerError, refuses},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			apitest.InWorld(t, 4, func(w *apitest.World) {
				scriptedCreate{body: offN1(""), mishaps: c.mishaps}.want(w, c.attempts, c.status, string(c.words))
			})
		})
	}
}

func TestPlacesAreFreedOnceAndWithoutARetry(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.CreatePinned("busy2", "n2", 1)
		scriptedCreate{body: offN1(allCores)}.want(w, 2, http.StatusServiceUnavailable, "no host")
		scriptedCreate{body: offN1(`"NanoCpus":64000000000`)}.want(w, 1, http.StatusServiceUnavailable, "no host")

		end := func() { w.Hosts[1].Want(http.StatusNoContent, "", wire.Del, "/containers/busy2?force=1", "") }
		scriptedCreate{body: offN1(allCores), mishaps: []mishap{isBusy, isBusy}, before: map[int]func(){2: end}}.want(w, 4, http.StatusCreated, "")
	})
}

func TestNothingIsFreedForAContainerThatAnEngineHasRefused(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.CreatePinned("busy3", "n3", 1)
		scriptedCreate{body: offN1(allCores), mishaps: []mishap{refuses}}.want(w, 2, http.StatusInternalServerError, string(refuses))
	})
}

func TestANameIsFreedOnlyWhileThereAreRetries(t *testing.T) {
	for _, c := range []struct{ busy, attempts, status int }{
		{0, 2, http.StatusCreated},
		{1, 3, http.StatusCreated},
		{2, 3, http.StatusConflict},
	} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			takeName := func() {
				told := ledger.See(w.Hosts[0].Replica, func(l *ledger.Ledger) ledger.Observe { return l.Node("id-n2").Observed })
				told.Containers = []ledger.UnmanagedContainer{{ID: strings.Repeat("1", 64), Name: "web"}}
				w.Propose(ledger.Command{Observe: &told}) // as if the host had not reported its removal yet
			}
			create := scriptedCreate{body: offN1(""), mishaps: slices.Repeat([]mishap{isBusy}, c.busy), before: map[int]func(){c.busy + 1: takeName}}
			create.want(w, c.attempts, c.status, "")
		})
	}
}

func TestFetchingADatasetTakesNoRetry(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].AddDataset("images", "alice", map[string]string{"a": "a"})
		// n2 takes the second copy by itself, so only a host that joins afterwards is sure to lack the dataset.
		w.Settle()
		w.Add("n3")
		w.Settle()

		body := fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.node":"n3",%q:"images:/data"}}`, protocol.LabelData)
		scriptedCreate{body: body, mishaps: slices.Repeat([]mishap{isBusy}, fleet.Tries)}.want(w, 2+fleet.Tries, http.StatusServiceUnavailable, string(isBusy))
	})
}

func TestTheMoveOfAProjectTakesARetry(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", service("shop", ``))
		w.FreeCapacity()

		// The places are freed, the project moves, and one retry is left.
		create := scriptedCreate{body: service("shop", twoCores), mishaps: []mishap{isBusy, isBusy}}
		create.want(w, 4, http.StatusServiceUnavailable, string(isBusy))
	})
}

func TestAVolumeThatFollowsBeginsANewRound(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.CreatePinned("busy1", "n1", 1)
		leaveVolume(w, "data", "n3", 1000)
		fill := func() {
			w.Hosts[2].Create("busy3", `{"Image":"busybox","Labels":{"ddocker.node":"n3"},"HostConfig":{`+allCores+`}}`)
		}

		// Two attempts find n3 busy and two find it full, before and after places are freed. Then n2 gets a whole round.
		create := scriptedCreate{body: withVolumes("data", "", ","+allCores), mishaps: slices.Repeat([]mishap{isBusy}, 5), before: map[int]func(){3: fill}}
		create.want(w, 4+fleet.Tries, http.StatusServiceUnavailable, string(isBusy))
	})
}

func TestANetworkThatSpreadsBeginsANewRound(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, one := range w.Hosts {
			w.Propose(ledger.Command{Survey: &ledger.Survey{Node: one.ID, Key: "key of " + one.ID}})
		}
		w.CreatePinned("busy1", "n1", 2)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"back"}`)
		h.Create("db", `{"Image":"busybox","Labels":{`+onN2+`},"HostConfig":{"NetworkMode":"back"}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "") // so it cannot move
		fill := func() {
			w.Hosts[1].Create("busy2", `{"Image":"busybox","Labels":{`+onN2+`},"HostConfig":{"NanoCpus":2000000000}}`)
		}

		// Two attempts find n2 busy and two find it full, before and after places are freed. Then n3 gets a whole round.
		body := `{"Image":"busybox","HostConfig":{"NetworkMode":"back","NanoCpus":3000000000}}`
		create := scriptedCreate{body: body, mishaps: slices.Repeat([]mishap{isBusy}, 5), before: map[int]func(){3: fill}}
		create.want(w, 4+fleet.Tries, http.StatusServiceUnavailable, string(isBusy))
	})
}
