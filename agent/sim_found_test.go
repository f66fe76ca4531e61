package agent

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// Each of these tests is the shortest way to a bug that the simulator found.

// follower returns a machine that does not lead.
func (w *world) follower() *member {
	if w.hosts[1] == w.leader() {
		return w.hosts[2]
	}
	return w.hosts[1]
}

// restartTo restarts the agent, and calls happen whenever it reaches the step.
func (h *member) restartTo(step crash.Step, happen func()) {
	h.stop()
	h.start(func(c *link.Config) {
		c.Crash = func(s crash.Step) {
			if s == step {
				happen()
			}
		}
	})
	h.of.whole()
}

// The entry node could neither reach the holder nor release the reservation. It chose another
// place, and was refused because the name was taken: by its own reservation.
func TestACreateIsNotRefusedTheNameThatItHoldsItself(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		by := w.hosts[1]
		by.restartTo(crash.CreateUnreached, func() { w.split(by) })
		away := w.hosts[2]
		if away == w.leader() {
			away = w.hosts[0]
		}
		away.kill()
		_, err := by.create(w.soon(), wanted{name: "web", on: away.name})
		if err == nil || strings.Contains(err.Error(), "already in use") || !strings.Contains(err.Error(), "host "+away.name+" cannot be reached") ||
			!strings.Contains(err.Error(), "is not released yet") {
			t.Errorf("create: %v", err)
		}
		w.net.Heal()
		away.start()
		w.whole()
		w.settles()
		w.judge(map[string]string{"web": by.mustRun(wanted{name: "web", on: away.name})})
	})
}

// A host that died during its leave, or could not undo a failed one, stayed drained and without a
// vote until somebody noticed.
func TestALeaveThatWasCutShortIsUndone(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		for _, at := range []crash.Step{crash.LeaveDrained, crash.LeaveVoteless} {
			leaves := w.follower()
			died := leaves.crashAt(at, 1)
			if err := leaves.post("/ddocker/leave?force=1", nil); err == nil {
				t.Errorf("%s: it has left", at)
			}
			(<-died).start()
			w.eventually("the host is neither drained nor without a vote", func() bool {
				there := false
				w.leader().inside().Log.View(func(l *ledger.Ledger) {
					n := l.NodeNamed(leaves.name)
					there = n != nil && n.Drained == "" && n.Vote == ""
				})
				return there
			})
			w.whole()
			w.judge(map[string]string{string(at): leaves.mustRun(wanted{name: string(at), on: leaves.name})})
			if err := w.hosts[0].docker().ContainerRemove(w.soon(), string(at), container.RemoveOptions{Force: true}); err != nil {
				t.Error(err)
			}
			if link.FileExists(leaves.data, membership.FileLeaving) {
				t.Errorf("%s: the file for the leave still exists", at)
			}
		}
	})
}

// A leave failed because nothing could be committed, and was undone too early: its drain was still
// in the leader's log, was committed later, and stayed for ever.
func TestWhatALeaveAskedForIsNotDoneAfterItFailed(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		fill := w.disks()
		w.found()
		leaves := w.leader()
		fill(leaves)
		if err := leaves.post("/ddocker/leave?force=1", nil); err == nil {
			t.Error("it has left")
		}
		w.eventually("the leave is undone", func() bool { return !link.FileExists(leaves.data, membership.FileLeaving) })
		w.whole()
		w.judge(map[string]string{"web": w.hosts[0].mustRun(wanted{name: "web", on: leaves.name})})
	})
}

// disks gives every machine a disk of its own. Fill fills all of them but one. They stay full long
// enough for a leave to fail, but shorter than a leader may wait for a quorum.
func (w *world) disks() (fill func(but *member)) {
	all := map[*member]*consensus.Disk{}
	for _, h := range w.hosts {
		all[h] = &consensus.Disk{}
		h.stores = consensus.NewStoresOn(all[h])
	}
	return func(but *member) {
		for h, d := range all {
			d.Fill(h != but)
		}
		time.AfterFunc(9*time.Second, func() {
			for _, d := range all {
				d.Fill(false)
			}
		})
	}
}

// If the removal at the end of a leave is committed late, the host has still left by itself.
func TestALeaveThatIsDoneLateIsALeave(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		fill := w.disks()
		w.found()
		leaves := w.follower()
		leaves.restartTo(crash.LeaveKeyless, func() { fill(w.leader()) })
		if err := leaves.post("/ddocker/leave?force=1", nil); err != nil {
			t.Error(err)
		}
		if err := <-leaves.ended; err != nil {
			t.Error("the agent ends with", err)
		}
		leaves.forget()
		if link.FileExists(leaves.data, link.TLSDir) || !link.FileExists(leaves.data, membership.FileParted) {
			t.Error("its identity was not deleted")
		}
	})
}

// After a second leave that failed, the first one was never undone.
func TestALeaveThatFailedTwiceIsUndone(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		leaves := w.follower()
		leaves.restartTo(crash.LeaveAsked, func() { w.split(leaves) })
		for range 2 {
			err := leaves.post("/ddocker/leave?force=1", nil)
			for err != nil && strings.Contains(err.Error(), "is already leaving") { // or the undo of the first one is under way
				time.Sleep(time.Second)
				err = leaves.post("/ddocker/leave?force=1", nil)
			}
			if err == nil {
				t.Error("it has left")
			}
		}
		time.Sleep(time.Minute)
		w.net.Heal()
		w.eventually("the leave is undone", func() bool { return !link.FileExists(leaves.data, membership.FileLeaving) })
	})
}

// The undo of an interrupted leave keeps what administrators have decided about the host since.
func TestWhatIsDecidedAfterALeaveThatWasCutShortStays(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		leaves := w.follower()
		id, died := leaves.inside().ID.NodeID(), leaves.crashAt(crash.LeaveVoteless, 1)
		if err := leaves.post("/ddocker/leave?force=1", nil); err == nil {
			t.Error("it has left")
		}
		<-died
		by := w.leader().inside()
		if err := w.leader().post("/ddocker/nodes/"+leaves.name+"/drain", nil); err != nil { // by root, like the leave
			t.Error(err)
		}
		if err := by.members.Propose(w.soon(), ledger.Command{Vote: &ledger.Vote{Node: id, Want: ledger.Always}}); err != nil {
			t.Error(err)
		}
		leaves.start()
		w.eventually("the leave is undone", func() bool { return !link.FileExists(leaves.data, membership.FileLeaving) })
		w.leader().inside().Log.View(func(l *ledger.Ledger) {
			if n := l.NodeNamed(leaves.name); n.Drained != "root" || n.Vote != ledger.Always {
				t.Errorf("it is drained by %q, and its vote is %q", n.Drained, n.Vote)
			}
		})
	})
}

// A host that heard of no leader said hello to a removed host, for example the one through which it
// had joined. It took the answer for its own removal.
func TestAHostThatGreetsARemovedOneStays(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		stays, gone := w.hosts[1], w.hosts[2]
		stays.stop()
		stays.start(joining(gone, "used up"))
		w.whole()
		w.split(gone)
		w.eventually("it is removed", func() bool {
			return w.hosts[0].ask(http.MethodDelete, "/ddocker/nodes/"+gone.name+"?force=1", nil) == nil
		})
		w.eventually("the other host knows of the removal", func() bool { return stays.inside().members.IsRemoved(gone.inside().ID.NodeID()) })
		// This error may end any exchange with the removed host. It must not read as a refusal of the
		// host that has it.
		err := stays.inside().members.CheckPeer(gone.inside().ID.NodeID(), "")
		if refused, ok := errors.AsType[*link.RefusedError](err); err == nil || ok || membership.AsDeparture(err) != nil {
			t.Errorf("the removed host is greeted with %v (%v)", err, refused)
		}
		w.net.Heal()
		w.net.Cut(w.hosts[0].ip, stays.ip)
		w.net.Cut(stays.ip, w.hosts[0].ip)
		time.Sleep(10 * membership.LostAfter)
		select {
		case err := <-stays.ended:
			t.Fatalf("it ended with: %v", err)
		default:
		}
		w.net.Heal()
		gone.forget()
		w.hosts = w.hosts[:2]
		w.whole()
	})
}

// A host that stopped during a create asked the entry node to choose another place, but could not
// release the reservation. So the create was refused because of its own name.
func TestAHostThatStopsUnderACreateDoesNotHaveItRefusedItsOwnName(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		stops := w.hosts[2]
		stops.stop()
		stops.start(func(c *link.Config) {
			c.Crash = func(s crash.Step) {
				if s == crash.CreateBegun {
					stops.off()
				}
			}
		})
		w.whole()
		_, err := w.hosts[0].create(w.soon(), wanted{name: "web", on: stops.name})
		if err == nil || strings.Contains(err.Error(), "already in use") {
			t.Errorf("it is answered: %v", err)
		}
		stops.stop()
		stops.start()
		w.whole()
		w.settles()
		w.judge(map[string]string{"web": w.hosts[0].mustRun(wanted{name: "web", on: stops.name})})
	})
}

// An engine made the volume and failed at the container, which another host then took. The empty volume stayed, and kept
// the container from ever moving to that host.
func TestAFailedCreateLeavesNoVolumeWhenAnotherHostTakesTheContainer(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}}))
		first := make(chan *member, 1)
		c.onStep = func(h *member, step crash.Step) {
			if step == crash.CreateMaking && len(first) == 0 {
				first <- h
				h.twin.FailAfterSuccess(enginetest.Create)
			}
		}
		c.found()
		if made := c.newMover(0).addTraveller(kit{Volume: volumeNamed}); made.id == "" || made.host.member == <-first {
			t.Fatal(c.trace.String())
		}
		c.judge()
		c.report()
	})
}

// A container that had moved and not run since kept its GPU for good, after its backup had taken its place.
func TestAContainerWhoseCopyWasStartedKeepsNoGPU(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, schedule{Machines: 3, GPUs: []int{1, 1, 1}, Net: weather{Delay: time.Millisecond}}))
		c.found()
		u := c.newMover(0)
		saved := u.addTraveller(kit{GPU: true, Backup: true, Rests: true})
		u.askMove(saved, protocol.MoveRequest{})
		c.judge()
		u.backUp(saved)
		c.meanwhile(func() { u.rescue(saved, &fault{Kind: sourceDies, Down: 5 * time.Second}) })
		c.awaitMishaps()
		c.heal(time.Second)
		if c.judge(); !saved.isRestored() {
			c.wrong("the copy was not started")
		}
		for range 2 {
			if u.addTraveller(kit{GPU: true}).id == "" {
				c.wrong("no card is free")
			}
		}
		c.report()
	})
}

func TestTheTrialImageOfAKilledAgentGoesAtItsNextStart(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		if h.inside().engine.TrialImage() == "" {
			t.Fatal("the agent keeps no image")
		}

		h.kill()
		h.start()
		time.Sleep(10 * time.Second)
		if wrong := w.wrongImages(nil, nil, nil); len(wrong) > 0 {
			t.Error(wrong)
		}
	})
}
