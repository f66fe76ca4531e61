package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// queueFailovers cuts the doomed machine off while the others have no free GPU, and returns the IDs of its jobs with these names.
// That machine has one more GPU than they need.
func (o *mortal) queueFailovers(names ...string) map[string]string {
	o.doomed.plug(gpuUUIDs(o.doomed, len(names)+1)...)
	time.Sleep(time.Minute)
	ids := map[string]string{}
	for _, name := range names {
		ids[name] = o.make(wanted{name: name, gpus: 1, labels: protocol.LabelJob + "=" + name})
		o.wantBlocker(protectedWithin, name, ledger.FailoverBlockerNone)
	}
	for _, h := range o.others() {
		o.entry.mustRun(wanted{name: "busy-" + h.name, on: h.name, gpus: 1})
	}
	o.split(o.doomed)
	o.wantNoSuccessor(neverAfter, names...)
	o.wantSaid((&saved{world: o.world, entry: o.entry}).notices("", protocol.NoticeFailedOver), "has failed over and is queued")
	return ids
}

// wantSame checks that a container, or a job's next attempt beside it, runs on the doomed machine, and that no other has its name.
func (o *mortal) wantSame(name, id string) {
	o.t.Helper()
	o.wantBlocker(0, name, ledger.FailoverBlockerNone)
	p := o.entry.placement(name)
	isNextAttempt := p.Job != nil && len(p.Was) > 0 && p.Was[len(p.Was)-1] == ledger.Instance{Node: p.Node, ID: id}
	if o.runsOn(name) != o.doomed.name || p.Container != id && !isNextAttempt {
		o.t.Errorf("%s runs on %q, and is %+v", name, o.runsOn(name), p)
	}
	for _, h := range o.others() {
		if _, err := h.engine().ContainerInspect(o.soon(), name); err == nil {
			o.t.Errorf("%s has another %s", h.name, name)
		}
	}
}

func TestAQueuedFailoverIsTakenBackWhenItsHostReturns(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		ids := o.queueFailovers("train", "done", "stopped")
		before, _ := o.doomed.engine().ContainerInspect(o.soon(), "train")
		o.doomed.twin.Exit("done", 0)
		o.check(o.entry.docker().ContainerStop(o.soon(), "stopped", container.StopOptions{}))
		o.net.Heal()
		time.Sleep(neverAfter)
		o.wantSame("train", ids["train"])
		if after, _ := o.doomed.engine().ContainerInspect(o.soon(), "train"); after.State.StartedAt != before.State.StartedAt {
			t.Error("train was started again")
		}
		if p := o.entry.placement("done"); !p.Succeeded() || p.Container != ids["done"] || o.runsOn("stopped") != "" {
			t.Errorf("done is %+v, and stopped runs on %q", p, o.runsOn("stopped"))
		}
		o.wantSaid((&saved{world: o.world, entry: o.entry}).notices("", protocol.NoticeFailedOver), "train stays on "+o.doomed.name)

		o.check(o.entry.docker().ContainerRemove(o.soon(), "busy-"+o.entry.name, container.RemoveOptions{Force: true}))
		o.split(o.doomed)
		o.wantSuccessor(backWithin, "train")
	})
}

func TestAQueuedFailoverIsTakenBackAfterARebootAndAnEndBeforeItCounts(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		ids := o.queueFailovers("train", "saved")
		o.doomed.stop()
		o.doomed.twin.Exit("saved", 0)
		o.doomed.twin.Reboot()
		o.net.Heal()
		o.doomed.start()
		time.Sleep(neverAfter)
		o.wantSame("train", ids["train"])
		if p := o.entry.placement("saved"); !p.Succeeded() || p.Container != ids["saved"] {
			t.Errorf("saved is %+v", p)
		}
	})
}

func TestAServiceThatWasStoppedOnItsCutOffHostStaysDownAfterAReboot(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.doomed.plug(gpuUUIDs(o.doomed, 2)...)
		time.Sleep(time.Minute)
		old := o.protect(wanted{name: "web", gpus: 1})
		o.must(o.entry.docker().ContainerUpdate(o.soon(), "web", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "unless-stopped"}}))
		for _, h := range o.others() {
			o.entry.mustRun(wanted{name: "busy-" + h.name, on: h.name, gpus: 1})
		}
		o.wantBlocker(protectedWithin, "web", ledger.FailoverBlockerNone)
		o.split(o.doomed)
		o.wantNoSuccessor(neverAfter, "web")
		o.doomed.stop()
		o.doomed.twin.Exit("web", 143) // by a stop with plain docker, so the engine does not start it after the reboot
		o.doomed.twin.Reboot()
		o.doomed.start()
		o.net.Heal()
		time.Sleep(2 * neverAfter)
		if p := o.entry.placement("web"); p.Container != old || o.runsOn("web") != "" {
			t.Errorf("web runs on %q, and is %+v", o.runsOn("web"), p)
		}
	})
}

func TestAfterAQuickRebootOnlyTheInterruptedContainersRunAgain(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		ids := map[string]string{"train": o.make(wanted{name: "train", gpus: 1, labels: protocol.LabelJob + "=train"})}
		for _, name := range []string{"terminated", "stopped", "killed", "ended-unseen"} {
			ids[name] = o.protect(wanted{name: name})
		}
		o.entry.mustRun(wanted{name: "plain", on: o.doomed.name})
		o.check(o.entry.docker().ContainerStop(o.soon(), "stopped", container.StopOptions{}))
		o.exit("killed", 137)
		time.Sleep(atOnce)

		o.doomed.stop()
		o.doomed.twin.Exit("ended-unseen", 0)
		o.doomed.twin.Exit("terminated", 143)
		o.doomed.twin.Reboot()
		o.doomed.start()
		time.Sleep(neverAfter)
		o.wantSame("train", ids["train"])
		o.wantSame("terminated", ids["terminated"])
		for _, name := range []string{"stopped", "killed", "ended-unseen", "plain"} {
			if o.runsOn(name) != "" {
				t.Errorf("%s runs on %s", name, o.runsOn(name))
			}
		}
		o.wantSaid((&saved{world: o.world, entry: o.entry}).notices("", protocol.NoticeFailedOver), "train went down with", "was restarted there with its files")
	})
}

func TestTheOwnerIsToldThatTheOldContainerHadEndedBeforeItsFailover(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.protect(wanted{name: "early"})
		o.protect(wanted{name: "late"})
		o.split(o.doomed)
		o.doomed.twin.Exit("early", 3)
		o.wantSuccessor(backWithin, "late")
		o.doomed.twin.Exit("late", 4)
		o.net.Heal()
		o.wantSuccessor(neverAfter, "early")
		told := (&saved{world: o.world, entry: o.entry}).notices("", protocol.NoticeBoth)
		if o.wantSaid(told, "had already ended with exit code 3", "ddocker stop early", "late-on-"); strings.Contains(told, "exit code 4") {
			t.Errorf("the notices name the late end, too: %s", told)
		}
		o.check(o.entry.docker().ContainerRemove(o.soon(), "late", container.RemoveOptions{Force: true})) // as by a recreate
		time.Sleep(time.Second)
		o.wantSaid((&saved{world: o.world, entry: o.entry}).notices("", protocol.NoticeBoth), "its files may exist nowhere else")
	})
}

func TestWhySaysThatALabelGivesNoFailover(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for value, want := range map[string]bool{"true": true, "false": false} {
			// An older agent passes the label on to the engine, and reserves without a delay.
			reserve := &ledger.Reserve{Placement: value, Name: value, Candidates: []string{h.inside().ID.NodeID()}}
			_, _, err := h.inside().Log.Propose(w.soon(), ledger.Command{Reserve: reserve})
			w.must(nil, err)
			labels := map[string]string{engine.LabelPlacement: value, protocol.LabelFailover: value}
			w.must(h.engine().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: labels}, nil, nil, nil, value))
			w.eventually("it is confirmed", func() bool { return h.placement(value).IsMade() })
			if says := h.get(protocol.FillPath(protocol.PathWhy, value)); strings.Contains(says, "It does not fail over, because its label") != want {
				t.Errorf("%s: %s", value, says)
			}
		}
	})
}

func TestAfterAQuickRebootAJobUsesNoRetryAndARestartPolicyWorks(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.make(wanted{name: "train", labels: protocol.LabelJob + "=train&" + protocol.LabelJob + ".retries=1"})
		o.protect(wanted{name: "web"})
		o.must(o.entry.docker().ContainerUpdate(o.soon(), "web", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}))
		o.wantBlocker(protectedWithin, "train", ledger.FailoverBlockerNone)

		o.doomed.stop()
		o.doomed.twin.Reboot()
		o.doomed.start()
		time.Sleep(neverAfter)
		for _, name := range []string{"train", "web"} {
			if o.wantBlocker(0, name, ledger.FailoverBlockerNone); o.runsOn(name) != o.doomed.name {
				t.Errorf("%s runs on %q", name, o.runsOn(name))
			}
		}
		if job := o.entry.placement("train").Job; job.Retried != 0 {
			t.Errorf("train is %+v", job)
		}
	})
}
