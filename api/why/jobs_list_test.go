package why_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// endSeries runs the jobs of a series with the numbers from first to last, and makes them dormant.
func endSeries(w *apitest.World, base string, first, last int) {
	for n := first; n <= last; n++ {
		name := protocol.SeriesName(base, n)
		w.Hosts[0].Create(name, member(name, "", ""))
		time.Sleep(time.Second)
		w.Hosts[0].Twin.Exit(name, 0)
		time.Sleep(time.Second)

		p := w.Placement(name)
		w.Propose(ledger.Command{Archive: &ledger.Archive{Node: p.Node, Placement: p.ID, Container: p.Container}})
		if !w.Placement(name).IsDormant() {
			w.Fatalf("%s is not dormant", name)
		}
	}
}

func get[T any](w *apitest.World, path string) T {
	return apitest.Read[T](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, path, ""))
}

func TestAListHasTheJobsThatAreAskedFor(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		want := func(q protocol.JobQuery, names, older string) {
			answer := h.Want(http.StatusOK, "", wire.Get, protocol.PathJobs+"?"+q.Values().Encode(), "")
			var got []string
			for _, job := range apitest.Read[[]protocol.Job](w, answer) {
				got = append(got, job.Name)
			}
			if count := answer.Header.Get(protocol.HeaderOlderJobs); strings.Join(got, " ") != names || count != older {
				t.Errorf("%+v gives %q and %q older jobs, want %s and %q", q, got, count, names, older)
			}
		}
		w.As("ann", "member")
		endSeries(w, "old", 1, 6)
		w.As("bob", "member")
		h.Create("long", member("long", "", ""))
		endSeries(w, "new", 1, 21)
		recently := time.Now()
		endSeries(w, "new", 22, 22)

		w.As("ann", "member")
		want(protocol.JobQuery{Last: 2}, "old.2 old.3 old.4 old.5 old.6 long new.21 new.22", "21")
		want(protocol.JobQuery{Last: 1, Owner: "bob"}, "long new.22", "21")
		want(protocol.JobQuery{Live: true}, "long", "")
		want(protocol.JobQuery{Since: recently}, "long new.22", "")
		want(protocol.JobQuery{Names: []string{"new", "old", "none"}}, "old new", "")
		want(protocol.JobQuery{Names: []string{"*.3"}, ByName: true}, "new.3 old.3", "")
		h.Want(http.StatusBadRequest, "number of jobs", wire.Get, protocol.PathJobs+"?last=-1", "")
		for query, older := range map[string]int{"jobs=1": 0, "jobs=1&recent=1": 3} {
			if now := get[protocol.Now](w, protocol.PathNow+"?"+query); len(now.Jobs) != 29-older || now.OlderJobs != older {
				t.Errorf("%s gives %d jobs and %d older ones", query, len(now.Jobs), now.OlderJobs)
			}
		}

		w.SetVisibility("own")
		want(protocol.JobQuery{Last: 2}, "old.2 old.3 old.4 old.5 old.6", "1")
		want(protocol.JobQuery{Last: 1, Owner: "bob"}, "", "")
		want(protocol.JobQuery{Names: []string{"new"}}, "", "")
		h.Want(http.StatusConflict, "choose another --name", wire.Post, "/containers/create?name=new", apitest.Busybox)
	})
}

func TestAnUnnamedJobGetsAFreeNameOrContinuesItsUsersJob(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		want := func(query string, next protocol.NextJob) {
			if got := get[protocol.NextJob](w, protocol.FillPath(protocol.PathNextJob, "dir")+"?"+query); got != next {
				t.Errorf("%s gives %+v, want %+v", query, got, next)
			}
		}
		w.SetVisibility("own")
		w.As("ann", "member")
		for n := 1; n <= 6; n++ {
			want("size=1", protocol.NextJob{Name: protocol.SeriesName("dir", n)})
			endSeries(w, "dir", n, n)
		}
		want("size=1&skip=dir.7", protocol.NextJob{Name: "dir.8"})
		want("size=2", protocol.NextJob{Name: "dir.6", Exists: true})
		want("size=2&skip=dir.6", protocol.NextJob{Name: "dir.7"})

		w.As("bob", "member")
		want("size=2", protocol.NextJob{Name: "dir.7"})
	})
}

func TestTheNoticeOfADormantJobLastsUntilTheJobIsRemoved(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("ann", "member")
		endSeries(w, "fit", 1, 2)
		first := get[[]protocol.Notice](w, protocol.PathNotices)
		for range 2 { // the second answer is from the cache
			time.Sleep(time.Minute)
			if got := get[[]protocol.Notice](w, protocol.PathNotices); len(got) != 2 || fmt.Sprint(got) != fmt.Sprint(first) {
				t.Errorf("the notices were %+v, and are %+v", first, got)
			}
		}

		w.Hosts[0].Want(http.StatusNoContent, "", http.MethodDelete, "/containers/fit", "")
		w.Settle()
		if slices.ContainsFunc(get[[]protocol.Notice](w, protocol.PathNotices), func(n protocol.Notice) bool { return n.Job == "fit" }) {
			t.Error("a removed job has a notice")
		}
	})
}
