package outputs_test

import (
	"archive/tar"
	"fmt"
	"io"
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

// pipeline drives jobs through the first host.
type pipeline struct {
	*apitest.World
	h *apitest.Host
}

func inPipeline(t *testing.T, hosts int, play func(p pipeline)) {
	apitest.InWorld(t, hosts, func(w *apitest.World) {
		w.As("bob", "member")
		play(pipeline{w, w.Hosts[0]})
	})
}

// memberBody returns the create of a member with labels such as "job.after=prep".
func memberBody(name string, labels ...string) string {
	job, index, _ := strings.Cut(name, "-")
	all := map[string]string{protocol.LabelJob: job, protocol.LabelJobIndex: index}
	for _, label := range labels {
		key, value, _ := strings.Cut(label, "=")
		all["ddocker."+key] = value
	}
	return string(wire.Raw(map[string]any{"Image": "busybox", "WorkingDir": "/w", "Labels": all}))
}

// settle lets the hosts work, and does the leader's part for the queue.
func (p pipeline) settle() {
	time.Sleep(3 * time.Second)
	p.h.Node.DispatchNext(p.Context())
	time.Sleep(time.Second)
}

func (p pipeline) submit(name string, labels ...string) {
	p.Helper()
	p.h.Create(name, memberBody(name, labels...))
	p.settle()
}

// end makes a member write files, and exit.
func (p pipeline) end(name string, code int, files ...string) {
	host := p.Host(p.Placement(name).Node)
	for _, file := range files {
		host.DockerCopy(name, "/w/out", file)
	}
	host.Twin.Exit(name, code)
	p.settle()
}

func (p pipeline) post(route, member string) {
	p.Helper()
	p.h.Want(http.StatusNoContent, "", wire.Post, protocol.FillPath(route, member), "")
	p.settle()
}

func (p pipeline) wantJob(name string, words ...string) {
	p.Helper()
	p.WantWords(p.h.Want(http.StatusOK, "", wire.Get, protocol.FillPath(protocol.PathJob, name), "").Body, words...)
}

func (p pipeline) wantInput(member, ref string) {
	p.Helper()
	if got := p.Placement(member).Data[0].Ref().String(); got != ref {
		p.Errorf("%s mounts %s, want %s", member, got, ref)
	}
}

func (p pipeline) wantFiles(ref string, want ...string) {
	p.Helper()
	var got []string
	archive := p.h.Want(http.StatusOK, "", wire.Get, protocol.FillPath(protocol.PathDatasetArchive, ref)+"?path=/", "").Body
	wire.WalkArchive(strings.NewReader(archive), func(h *tar.Header, _ io.Reader) error {
		if h.Typeflag == tar.TypeReg {
			got = append(got, h.Name)
		}
		return nil
	})
	apitest.WantList(p.T, ref, got, want...)
}

func TestASweepsOutputWaitsForAllMembersAndFollowsARetry(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		p.submit("fit-1", "job.output=models:out", "job.size=2")
		p.end("fit-1", 0, "a")
		p.wantJob("fit", `"State":"pending"`)
		p.h.Want(http.StatusConflict, "not been collected", wire.Del, "/containers/fit-1", "")
		p.h.Want(http.StatusOK, "", wire.Post, "/containers/prune", "")
		p.submit("fit-2", "job.output=models:out", "job.size=2")
		p.submit("report", "job.after=fit", "data=models:/in")
		p.submit("pinned", "job.after=fit", "data=models@1:/in")
		p.end("fit-2", 1, "b")
		p.wantJob("fit", "models@1 has only 1 of 2 members")
		p.wantFiles("models@1", "fit-1/a")

		p.post(protocol.PathQueueJoin, "fit-2")
		p.end("fit-2", 0, "b")
		p.wantFiles("models@2", "fit-1/a", "fit-2/b")
		p.wantInput("report", "models@2")
		p.wantInput("pinned", "models@1")
		p.wantJob("report", `"Runs":1`)
	})
}

func TestAnEarlierOutputDoesNotStandInForARemovedOne(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		p.submit("fit-1", "job.output=models:out", "job.size=2")
		p.submit("fit-2", "job.output=models:out", "job.size=2")
		p.end("fit-1", 0, "a")
		p.end("fit-2", 1)
		p.post(protocol.PathQueueJoin, "fit-2")
		p.end("fit-2", 0, "b")
		p.h.Want(http.StatusOK, "", wire.Del, protocol.FillPath(protocol.PathDataset, "models@2"), "")
		p.wantJob("fit", `"State":"removed"`)
		p.h.Want(http.StatusBadRequest, "No such dataset", wire.Post, "/containers/create", memberBody("report", "job.after=fit", "data=models:/in"))
		p.post(protocol.PathRetryOutput, "fit-1")
		p.wantFiles("models@3", "fit-1/a", "fit-2/b")
	})
}

func TestEachPipelineReadsItsOwnOutputs(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		p.h.AddDataset("set", "bob", map[string]string{"old": "x"})
		p.submit("plain-1", "data=set:/in")
		p.submit("prep", "job.output=set:out", "data=set:/in")
		p.submit("prep2", "job.output=set:out")
		p.submit("fit-1", "job.after=prep", "data=set:/in")
		p.end("prep", 0, "a")
		p.end("prep2", 0, "b")
		p.submit("plain-2", "data=set:/in")
		p.submit("report", "job.after=fit", "data=set:/in")
		for member, ref := range map[string]string{"prep": "set@1", "fit-1": "set@2", "report": "set@2", "plain-2": "set@1"} {
			p.wantInput(member, ref)
		}

		p.post(protocol.PathQueueJoin, "prep")
		p.wantJob("fit", `"Dataset":"set@2","From":"prep","Newer":"set@4"`)
		p.end("fit-1", 1)
		p.wantInput("fit-1", "set@4")

		p.ShareDataset("set", "bob")
		p.As("eve", "member")
		p.submit("other", "data=bob/set:/in")
		p.wantInput("other", "set@3")
		p.h.Want(http.StatusBadRequest, "only its owner", wire.Post, "/containers/create", memberBody("thief", "job.output=bob/set:out"))
	})
}

func TestAFailedOutputBlocksItsReadersUntilItIsRepaired(t *testing.T) {
	for name, repair := range map[string]func(p pipeline){
		"collect again": func(p pipeline) {
			p.h.DockerCopy("prep", "/w/out", "a")
			p.post(protocol.PathRetryOutput, "prep")
		},
		"supply the files": func(p pipeline) {
			p.h.AddDataset("set", "bob", map[string]string{"a": "x"})
			p.post(protocol.PathUnblock, "fit")
		},
		"submit again": func(p pipeline) {
			p.h.Want(http.StatusNoContent, "", wire.Del, "/containers/prep?force=1", "")
			p.settle()
			p.wantJob("fit", "job prep was removed")
			p.submit("prep", "job.output=set:out")
			p.end("prep", 0, "a")
			if left := ledger.See(p.h.Replica, (*ledger.Ledger).PendingOutputs); len(left) > 0 {
				p.Errorf("%s is still pending", left[0].Ref())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPipeline(t, 1, func(p pipeline) {
				p.h.AddDataset("set", "bob", map[string]string{"stale": "x"})
				p.submit("prep", "job.output=set:out")
				p.submit("fit", "job.after=prep", "data=set:/in")
				p.end("prep", 0)
				p.wantJob("fit", `"Fate":"no-output"`, "prep:/w/out: no such file")
				p.h.Want(http.StatusConflict, "cannot start without dataset set@2", wire.Post, protocol.FillPath(protocol.PathUnblock, "fit"), "")
				repair(p)
				p.wantJob("fit", `"Runs":1`)
				p.wantFiles(p.Placement("fit").Data[0].Ref().String(), "a")
			})
		})
	}
}

func TestAnOutputIsNotMadeWithoutASuccessfulMember(t *testing.T) {
	inPipeline(t, 2, func(p pipeline) {
		far := p.Hosts[1]
		p.submit("fit-1", "job.output=models:out", "job.size=2", "node="+far.API.Cfg.Name)
		p.submit("fit-2", "job.output=models:out", "job.size=2", "node="+p.h.API.Cfg.Name)
		p.end("fit-1", 0, "a")
		far.FailAndSettle()
		p.end("fit-2", 0, "b")
		p.wantJob("fit", "hosts that are down: "+far.API.Cfg.Name)
		outdated := ledger.See(p.h.Replica, func(l *ledger.Ledger) *ledger.AddDataset {
			d := l.PendingOutputs()[0]
			return &ledger.AddDataset{Node: p.h.ID, ID: d.ID, Content: protocol.DatasetContent{Digest: "d"}, Basis: l.Progress(time.Now(), nil).PlanCollection(d).Basis}
		})
		p.h.Want(http.StatusNoContent, "", wire.Del, "/containers/fit-2?force=1", "")
		if _, err := p.h.API.Decide(p.Context(), ledger.Command{AddDataset: outdated}); err == nil {
			t.Error("the ledger takes a collection from before the removal")
		}
		far.Return()
		time.Sleep(10 * time.Second)
		p.wantJob("fit", "lost 1 of its successful members")
		p.submit("fit-2", "job.output=models:out", "job.size=2", "node="+p.h.API.Cfg.Name)
		p.end("fit-2", 0, "c")
		p.wantFiles("models@1", "fit-1/a", "fit-2/c")
	})
}

func TestRanksWithoutThePathAreSkipped(t *testing.T) {
	inPipeline(t, 2, func(p pipeline) {
		p.As("alice", ledger.Admin)
		for rank := range 2 {
			name := protocol.RankName("ddp", rank)
			body := memberBody(name, "job.output=model:out", "job.nodes=2", fmt.Sprint("job.index=", rank+1))
			p.h.Create(name, `{"HostConfig":{"NetworkMode":"host"},`+body[1:])
		}
		p.settle()
		p.end("ddp-1", 0)
		p.end("ddp-0", 0, "a")
		p.wantFiles("model", "ddp-0/a")
	})
}

func TestTwoUsersGiveTheirOutputsOneName(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		p.submit("first", "job.output=model:out")
		p.end("first", 0, "bobs")
		p.ShareDataset("model", "bob")
		p.As("eve", ledger.Member)
		p.submit("second", "job.output=model:out")
		p.submit("both-1", "job.after=second", "data=bob/model:/old,model:/new")
		p.end("second", 0, "eves")
		p.wantFiles("model", "eves")
		p.wantFiles("bob/model", "bobs")

		p.h.AddDataset("model", "bob", map[string]string{"later": "x"})
		p.submit("both-2", "job.after=second", "data=bob/model:/old,model:/new")
		for _, member := range []string{"both-1", "both-2"} {
			p.WantWords(ledger.FormatData(p.Placement(member).Data), "model@1:/old,model@2:/new")
		}

		// After a chown that renames the dataset, the pipeline stays out of the new owner's own dataset.
		p.end("both-1", 1)
		p.end("both-2", 1)
		p.Propose(ledger.Command{ID: "give", Chown: &ledger.Chown{From: "eve", To: "bob", Rename: true}})
		p.As("bob", ledger.Member)
		p.post(protocol.PathQueueJoin, "second")
		p.end("second", 0, "eves")
		p.wantFiles("model", "later")
		p.WantWords(ledger.FormatData(p.Placement("both-1").Data), "model@1:/old,model--2@3:/new")
	})
}

func TestAPrivateOutputStaysPrivateWhenItIsCollectedAgain(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		wantHidden := func() {
			p.As("eve", ledger.Member)
			p.h.Want(http.StatusOK, "[]\n", wire.Get, protocol.PathDatasets, "")
			p.As("bob", ledger.Member)
		}
		p.submit("early", "job.output=early:out", "job.private-output=true")
		wantHidden()
		p.submit("late", "job.output=late:out")
		wantHidden()
		p.ShareDataset("late", "bob")
		p.h.Want(http.StatusConflict, "not private", wire.Post, "/containers/create", memberBody("more", "job.output=late:out", "job.private-output=true"))
		p.h.Want(http.StatusOK, "", wire.Post, "/ddocker/datasets/late/sharing?private=1", "")

		for _, name := range []string{"early", "late"} {
			p.end(name, 0, "a")
			p.h.Want(http.StatusOK, "", wire.Del, protocol.FillPath(protocol.PathDataset, name), "")
			p.post(protocol.PathRetryOutput, name)
			p.wantFiles(name+"@2", "a")
			wantHidden()
		}
	})
}

func TestAnOutputLeavesOutCredentialsAndNamesThem(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		p := pipeline{w, w.Hosts[0]}
		for _, member := range []string{"fit-1", "fit-2"} {
			p.submit(member, "job.output=models:out", "job.size=2")
			p.end(member, 0, "a", ".env")
		}
		p.wantFiles("models", "fit-1/a", "fit-2/a")
		const named = `{"count":2,"paths":["fit-1/.env","fit-2/.env"]}`
		p.wantJob("fit", named)
		p.h.Want(http.StatusOK, named, wire.Get, protocol.PathDatasets, "")

		for name, labels := range map[string][]string{
			"kept":          {"job.keep-credentials=true"},
			"keptbefore":    {"job.omit-credentials=false"},
			"omitted":       {"job.keep-credentials=false", "job.omit-credentials=false"},
			"omittedbefore": {"job.omit-credentials=true"},
		} {
			p.submit(name, append(labels, "job.output="+name+":out")...)
			p.end(name, 0, "a", ".env")
			if strings.HasPrefix(name, "kept") {
				p.wantFiles(name, ".env", "a")
			} else {
				p.wantFiles(name, "a")
			}
		}
	})
}

func TestOutputsThatAreReadAheadArriveWholeAndAreReadOnce(t *testing.T) {
	inPipeline(t, 1, func(p pipeline) {
		const members, lacking = 12, 5
		var want []string
		for i := 1; i <= members; i++ {
			p.submit(fmt.Sprint("fit-", i), "job.output=models:out", fmt.Sprint("job.size=", members))
		}
		for i := 1; i < members; i++ {
			if name := fmt.Sprint("fit-", i); i == lacking {
				p.end(name, 0)
			} else {
				p.end(name, 0, name)
				want = append(want, name+"/"+name)
			}
		}
		p.h.DockerCopy("fit-12", "/w/out", "fit-12")
		p.h.Twin.TakeTally()
		p.end("fit-12", 0)

		// Only the member without the path is asked again.
		if got := p.h.Twin.TakeTally()["GET /containers/{id}/archive"].Calls; got != members+1 {
			p.Errorf("%d archives were asked for", got)
		}
		want = append(want, "fit-12/fit-12")
		slices.Sort(want)
		p.wantFiles("models@1", want...)
		p.wantJob("fit", "fit-5")
	})
}
