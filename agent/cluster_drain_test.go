package agent

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/node/runner"
	"ddocker/protocol"
)

// evacuate orders the move of a host's containers. Those that run move after so long, or with 0 when they have stopped.
func (h *member) evacuate(host *member, after time.Duration) {
	h.of.t.Helper()
	query := url.Values{}
	if after > 0 {
		query = url.Values{"by": {time.Now().Add(after).Format(time.RFC3339)}, "typed": {after.String()}}
	}
	if err := h.post(protocol.FillPath(protocol.PathEvacuation, host.name)+"?"+query.Encode(), new(protocol.Evacuation)); err != nil {
		h.of.t.Fatal(err)
	}
}

// wantEvacuees compares the states of a drained host's containers after a while.
func (h *member) wantEvacuees(after time.Duration, host *member, want ...string) {
	h.of.t.Helper()
	time.Sleep(after)
	var e protocol.Evacuation
	if err := h.ask(http.MethodGet, protocol.FillPath(protocol.PathEvacuation, host.name), &e); err != nil {
		h.of.t.Fatal(err)
	}
	var got []string
	for _, c := range e.Containers {
		got = append(got, c.Name+" "+string(c.State))
	}
	if !slices.Equal(got, want) {
		h.of.t.Fatalf("got %+v, want %q", e.Containers, want)
	}
}

func TestADrainMovesWhatRunsAtItsTimeThroughARestartOfItsHostAndLeader(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.mixed = true
		w.hosts[0].plug("GPU-a", "GPU-b")
		w.hosts[1].plug("GPU-c")
		w.found()
		from, to, closed := w.hosts[0], w.hosts[1], w.hosts[2]
		from.postBody(protocol.PathSettings, `{"stopped": "rest"}`)
		from.mustRun(wanted{name: "large", gpus: 2, on: from.name})
		w.exit("large", 0)
		time.Sleep(20 * time.Second)
		for _, c := range []wanted{{name: "brief", remove: true}, {name: "ends", cpus: 1}, {name: "nb", gpus: 1}, {name: "old", cpus: 1}} {
			c.on = from.name
			from.mustRun(c)
		}
		if _, err := from.create(w.soon(), wanted{name: "waits", gpus: 1, on: from.name}); err != nil {
			t.Fatal(err)
		}
		if _, err := from.engine().ContainerCreate(w.soon(), &container.Config{Image: busybox}, nil, nil, nil, "alien"); err != nil {
			t.Fatal(err)
		}
		to.mustRun(wanted{name: "other", gpus: 1, on: to.name})
		w.exit("old", 0)
		to.postBody(protocol.FillPath(protocol.PathNodeDrain, closed.name), "")

		to.evacuate(from, 4*time.Minute)
		due := time.Now().Add(4 * time.Minute)
		to.wantEvacuees(10*time.Second, from, "alien stays", "brief stays", "ends runs", "large stays", "nb stays", "old moved", "waits stays")
		if told := strings.Join(to.readNotices(), "\n"); !strings.Contains(told, "ends runs on "+from.name) || !strings.Contains(told, "old has moved to "+to.name) || !strings.Contains(told, "--rm") {
			t.Errorf("the owner has these notices:\n%s", told)
		}
		for h, name := range map[*member]string{from: "waits", to: "other"} {
			if err := h.docker().ContainerRemove(w.soon(), name, container.RemoveOptions{Force: true}); err != nil {
				t.Fatal(err)
			}
		}
		w.exit("ends", 0)
		to.wantEvacuees(time.Minute, from, "alien stays", "brief stays", "ends moved", "large stays", "nb runs", "old moved")

		for _, h := range []*member{w.leader(), from} {
			h.kill()
			time.Sleep(10 * time.Second)
			h.start()
			w.whole()
		}
		to.evacuate(from, 4*time.Minute) // the same words mean the same time
		time.Sleep(time.Until(due) - 5*time.Second)
		if p := to.placement("nb"); !p.IsMigrating() || p.IsFrozen() || !slices.Contains(to.running(), "nb") {
			t.Fatalf("just before the deadline, nb should run with its copy made: %+v", p.Migration)
		}
		to.wantEvacuees(15*time.Second, from, "alien stays", "brief stays", "ends moved", "large stays", "nb moved", "old moved")
		if got := to.running(); !slices.Equal(got, []string{"brief", "nb"}) || to.placement("nb").Node != w.idOf(to) {
			t.Errorf("running are %q, nb on %s", got, to.placement("nb").Node)
		}
	})
}

func TestADrainHeedsACancelANewTimeAndItsEnd(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		by, from := w.hosts[0], w.hosts[2]
		first := by.mustRun(wanted{name: "nb", on: from.name})
		wantCopy := func(when string, after time.Duration, want bool) {
			t.Helper()
			time.Sleep(after)
			if p := by.placement("nb"); p.IsMigrating() != want || p.Container != first || !slices.Contains(by.running(), "nb") {
				t.Fatalf("%s: %+v, %+v, %+v", when, p.Migration, p.Migrated, p.DrainBlocker)
			}
		}
		by.evacuate(from, 0)
		wantCopy("without a time", time.Minute, false)
		by.evacuate(from, 50*time.Second)
		wantCopy("near the time", 10*time.Second, true)
		by.evacuate(from, time.Hour)
		wantCopy("put off", time.Minute, false)
		by.evacuate(from, 40*time.Second)
		wantCopy("near the time again", 10*time.Second, true)
		by.postBody(protocol.FillPath(protocol.PathNodeActivate, from.name), "")
		wantCopy("activated", time.Minute, false)

		by.evacuate(from, 40*time.Second)
		time.Sleep(10 * time.Second)
		if err := by.ask(http.MethodDelete, protocol.FillPath(protocol.PathMove, "nb"), nil); err != nil {
			t.Fatal(err)
		}
		by.postBody(protocol.FillPath(protocol.PathNodeDrain, from.name), "")
		wantCopy("cancelled", time.Minute, false)
		by.wantEvacuees(0, from, "nb stays")

		died := w.crashAt(crash.MigrateBegun, 1, w.hosts[0], w.hosts[1])
		by.evacuate(from, 0) // tries again, and keeps the time
		dead := <-died
		from.wantEvacuees(2*time.Minute, from, "nb moved")
		if from.placement("nb").Node == w.idOf(by) == (dead == by) {
			t.Errorf("nb is on %s, and %s is dead", from.placement("nb").Node, dead.name)
		}
		dead.start()
	})
}

func TestADrainMovesFewMembersOfASweepAtATimeAndTellsOnce(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		by, from := w.hosts[0], w.hosts[1]
		var moved []string
		for i := 10; i < 10+runner.KeptMembers; i++ {
			name := fmt.Sprint("lr-", i)
			if _, err := by.create(w.soon(), wanted{name: name, on: from.name, labels: fmt.Sprintf("%s=lr&%s=%d", protocol.LabelJob, protocol.LabelJobIndex, i)}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			w.exit(name, 0)
			moved = append(moved, name+" moved")
		}
		time.Sleep(time.Minute)
		by.readNotices()
		by.evacuate(from, 0)
		most := 0
		for range 1000 {
			time.Sleep(10 * time.Millisecond)
			from.inside().Log.View(func(l *ledger.Ledger) { most = max(most, len(l.Migrating())) })
		}
		by.wantEvacuees(0, from, moved...)
		if told := by.readNotices(); most > 3 || len(told) != 1 {
			t.Errorf("%d have moved at a time, and the owner has the notices %q", most, told)
		}
	})
}
