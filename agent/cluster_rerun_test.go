package agent

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// renameJob frees the name of the job that has the member, and returns the job's new name.
func (h *member) renameJob(job, member string) string {
	h.of.t.Helper()
	var renamed protocol.RenamedJob
	h.of.must(nil, h.post(protocol.FillPath(protocol.PathRenameJob, member)+"?job="+job, &renamed))
	return renamed.Name
}

func jobFilter(job string) filters.Args {
	return filters.NewArgs(filters.Arg("label", protocol.LabelJob+"="+job))
}

// listByLabel returns the sorted names of the containers that the filter for a job selects.
func (h *member) listByLabel(job string) string {
	var names []string
	for _, row := range must(h.docker().ContainerList(h.of.soon(), container.ListOptions{All: true, Filters: jobFilter(job)})) {
		h.of.want("the label of "+row.Names[0], row.Labels[protocol.LabelJob], job)
		names = append(names, row.Names[0][1:])
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestARerunTakesTheNamesAndLabelsOfItsJobAlsoWhileAHostIsDown(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h, away := w.hosts[0], w.hosts[1]
		away.endSweep("lr", busybox, "", 2)
		h.wantJob(time.Minute, "lr", "done", "done")
		first := h.placement("lr-1").Container
		var before, after []protocol.Notice
		w.must(nil, h.ask(http.MethodGet, protocol.PathNotices, &before))

		w.want("the first run", h.renameJob("lr", first), "lr.1")
		w.want("the engine's name", away.inspectOwn(first).Name, "/lr.1-1")
		w.wantSaid(h.post(protocol.FillPath(protocol.PathRenameJob, first)+"?job=lr", nil), "has just been submitted again")
		away.endSweep("lr", busybox, "", 2)
		h.wantJob(time.Minute, "lr", "done", "done")
		w.want("the new run", h.listByLabel("lr"), "lr-1 lr-2")
		w.want("the earlier run", h.listByLabel("lr.1"), "lr.1-1 lr.1-2")
		w.want("the label", must(h.docker().ContainerInspect(w.soon(), "lr.1-1")).Config.Labels[protocol.LabelJob], "lr.1")
		w.must(nil, h.ask(http.MethodGet, protocol.PathNotices, &after))
		if len(before) != 1 || len(after) != 2 || after[0].ID != before[0].ID || after[0].Job != "lr.1" || after[1].Job != "lr" {
			t.Errorf("the notices were %+v, and are %+v", before, after)
		}

		second := h.placement("lr-1").Container
		away.kill()
		time.Sleep(time.Minute)
		w.want("the second run", h.renameJob("lr", second), "lr.2")
		time.Sleep(5 * time.Minute)
		away.start()
		w.whole()
		away.endSweep("lr", busybox, "", 2)
		h.wantJob(5*time.Minute, "lr", "done", "done")
		w.want("the second run", h.listByLabel("lr.2"), "lr.2-1 lr.2-2")
		w.want("the ledger's name", h.placement(second).Name+h.placement(second).FormerName, "lr.2-1")

		if pruned := h.prune("", protocol.PathPruneJobs+"?name=lr"); len(pruned.Keys()) != 2 {
			t.Errorf("the prune has removed %v", pruned.Effects)
		}
		h.wantJob(time.Second, "lr.1", "done", "done")
		h.mustPost("/ddocker/queue/lr.2-2/join")
		h.wantJob(time.Minute, "lr.2", "done", "runs")
		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}

func TestAnArchivedMemberLeavesItsNameToARerunAndKeepsItsFiles(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)
		w.want("the earlier run", h.renameJob("train", id), "train.1")
		h.submit("train", 0)
		h.wantJob(2*time.Minute, "train", "runs")
		w.want("the archived run", h.listByLabel("train.1"), "train.1")
		if !h.placement("train.1").IsDormant() {
			w.t.Errorf("the earlier run is %+v", h.placement("train.1"))
		}

		w.exit("train", 0)
		h.mustPost("/ddocker/queue/train.1/join")
		h.wantJob(time.Minute, "train.1", "runs")
		w.wantCheckpoint("train.1")
	})
}

func TestTheEarlierRunOfAGangIsRetriedOnANetworkOfItsOwn(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		_, second := w.runningGang("g")
		w.exit("g-1", 0)
		w.exit("g-0", 0)
		h.wantJob(time.Minute, "g", "done", "done")
		w.want("the earlier run", h.renameJob("g", "g-0"), "g.1")

		h.mustPost("/ddocker/queue/g.1-0/join")
		h.wantJob(time.Minute, "g.1", "runs", "runs")
		in := second.inspectOwn("g.1-1")
		w.wantSaid(in.Config.Env, "MASTER_ADDR=g-0")
		if networks := in.NetworkSettings.Networks; len(networks) != 1 || networks[ledger.JobNetwork("g.1")] == nil || second.resolve(ledger.JobNetwork("g.1"), "g-0") == "" {
			t.Errorf("rank 1 is on %v", networks)
		}
		w.exit("g.1-1", 0)
		w.exit("g.1-0", 0)
		w.judgeGangs()
	})
}
