package cluster_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// submit creates members of a job. Each needs the one GPU of n2.
func submit(w *apitest.World, job string, first, last int) {
	w.Helper()
	for i := first; i <= last; i++ {
		time.Sleep(time.Millisecond) // the queue goes by time
		labels := fmt.Sprintf(`%q:%q,%q:"%d"`, protocol.LabelJob, job, protocol.LabelJobIndex, i)
		w.Hosts[0].Create(protocol.MemberName(job, i), strings.Replace(wantsA100, `"ddocker.wait":""`, labels, 1))
	}
	w.Settle()
}

func exit(w *apitest.World, name string, code int) {
	w.Helper()
	if !w.Hosts[1].Twin.Exit(name, code) {
		w.Fatalf("%s does not run", name)
	}
	w.Settle()
}

// dispatch gives a queued container its place on n2, as a leader would.
func dispatch(w *apitest.World, name string) {
	w.Helper()
	w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement(name).ID, Candidates: []string{"id-n2"}}})
}

func formatLine(now protocol.Now) (rows []string) {
	for _, r := range now.Queue {
		rows = append(rows, fmt.Sprintf("%d: %d of %q, %s of %s", r.Place, r.Count, r.Job, r.Name, r.User))
	}
	return rows
}

func formatJobs(now protocol.Now) (rows []string) {
	for _, j := range now.Jobs {
		rows = append(rows, strings.TrimSpace(fmt.Sprintln(j.Name, j.Waits, j.Runs, j.Done, j.Failed, j.Note)))
	}
	return rows
}

func TestNowShowsASweepAsOneRow(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.As("carol", ledger.Member)
		submit(w, "diary", 1, 5)
		w.Hosts[0].Create("plain", wantsA100)
		submit(w, "diary", 6, 6)
		w.As("bob", ledger.Member)
		submit(w, "mine", 1, 2)
		exit(w, "diary-1", 3)
		dispatch(w, "diary-2")
		w.Settle()

		now := lookAt(w, "jobs=1")
		apitest.WantList(t, "jobs", formatJobs(now), "diary 4 1 0 1 diary-1: exit code 3", "mine 2 0 0 0")
		apitest.WantList(t, "line", formatLine(now), `1: 2 of "mine", mine-1 of bob`, `3: 4 of "diary", diary-3 of carol`, `6: 1 of "", plain of carol`)
		if h := now.Hosts[1]; len(h.Containers) != 2 || h.Containers[0].Job != "diary" || h.Containers[0].State != "running" || h.GPUs[0].Container != "diary-2" {
			w.Errorf("the host has %+v", h)
		}
		if old := lookAt(w, "since="+now.Stamp); old.Partial || len(old.Queue) != 7 || old.Jobs != nil || old.Queue[0].Job != "" {
			w.Errorf("a client that knows no jobs gets %+v", old)
		}

		w.SetVisibility("own")
		w.As("bob", ledger.Member)
		own := lookAt(w, "jobs=1&since="+now.Stamp)
		apitest.WantList(t, "bob's jobs", formatJobs(own), "mine 2 0 0 0")
		apitest.WantList(t, "bob's line", formatLine(own), `1: 2 of "mine", mine-1 of bob`, `3: 4 of "", - of somebody`, `6: 1 of "", - of somebody`)
		if text := string(wire.Raw(own)); own.JobsPartial || strings.Contains(text, "diary") || strings.Contains(text, "carol") {
			w.Errorf("bob sees %s", text)
		}
		w.As("carol", ledger.Member)
		apitest.WantList(t, "carol's jobs", formatJobs(lookAt(w, "jobs=1")), "diary 4 1 0 1 diary-1: exit code 3")
	})
}

func TestNowDoesNotRepeatWhatHasEnded(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		submit(w, "old", 1, 3)
		submit(w, "single", 0, 0)
		exit(w, "old-1", 0)
		for _, name := range []string{"single", "old-2", "old-3"} {
			dispatch(w, name)
			w.Settle()
			exit(w, name, 0)
		}
		readings := func() []local.ContainerState {
			_, body, err := w.Hosts[0].API.Hosts.Exchange(w.Context(), http.MethodGet, "id-n2", local.PathReadings, nil)
			if err != nil {
				w.Fatal(err)
			}
			return apitest.Read[local.Readings](w, apitest.Answer{Body: string(body)}).Containers
		}
		if listed := readings(); listed == nil || len(listed) > 0 {
			w.Errorf("the host lists %#v", listed)
		}
		w.Hosts[1].CreateOutside("outsider")
		submit(w, "new", 1, 2)
		if listed := readings(); len(listed) != 2 {
			w.Errorf("the host lists %v, not new-1 and the unmanaged container", listed)
		}
		now := lookAt(w, "jobs=1")
		if same := lookAt(w, "jobs=1&since="+now.Stamp); !same.JobsPartial || same.Jobs != nil || same.Queue != nil {
			w.Errorf("nothing has changed, but got %+v", same)
		}
		exit(w, "new-1", 0)
		dispatch(w, "new-2")
		next := lookAt(w, "jobs=1&since="+now.Stamp)
		apitest.WantList(t, "changed jobs", formatJobs(next), "new 0 1 1 0")
		if text := string(wire.Raw(next)); !next.JobsPartial || next.Queue == nil || len(next.Queue) > 0 || strings.Contains(text, "old-") || strings.Contains(text, "single") {
			w.Errorf("after one member's end: %s", text)
		}

		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/single", "")
		for _, pause := range []time.Duration{0, time.Minute} {
			time.Sleep(pause)
			all := lookAt(w, "jobs=1&since="+next.Stamp)
			if apitest.WantList(t, "jobs after a removal", formatJobs(all), "old 0 0 3 0", "new 0 1 1 0"); all.JobsPartial {
				w.Error("the client would keep the removed job")
			}
		}
	})
}

// The page offers Start for a stopped container, and that would run a short one twice.
func TestNowNeverShowsAContainerAsStoppedWhenItsTurnHasCome(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		runOnA100(w)
		w.Hosts[0].Create("next", wantsA100)
		w.Hosts[1].Twin.SetLatency(enginetest.Start, 4*time.Second)
		intercept(w, func(node string, r *http.Request) *http.Response {
			if r.URL.Path != local.PathReadings {
				return nil
			}
			answer, _ := w.Peer(node).RoundTrip(r)
			time.Sleep(time.Second) // too late for this picture
			return answer
		})
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/diary?force=1", "")
		dispatch(w, "next")
		var states []string
		for range 10 {
			if is := lookAt(w, "").Hosts[1].Containers[0].State; is != "waiting" && (states == nil || states[len(states)-1] != is) {
				states = append(states, is)
			}
		}
		apitest.WantList(t, "states", states, "starting", "running")
	})
}
