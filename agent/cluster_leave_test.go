package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// awaitEnd waits until the agent has ended by itself, removes its machine from the network, and
// returns the agent's error.
func (w *world) awaitEnd(h *member) error {
	w.t.Helper()
	var err error
	select {
	case err = <-h.ended:
	case <-time.After(time.Minute):
		w.t.Fatalf("the agent of %s goes on", h.name)
	}
	h.forget()
	w.hosts = slices.DeleteFunc(w.hosts, func(o *member) bool { return o == h })
	return err
}

// rejoin makes the machine join the cluster again through another one. It keeps its data directory,
// but gets a new disk for the log.
func (w *world) rejoin(h *member, by *member, token string) {
	h.stores = consensus.NewStores()
	w.hosts = append(w.hosts, h)
	h.start(joining(by, token))
}

// busy creates containers through and on these machines, one after another, until stop is called.
// Stop returns the errors.
func (w *world) busy(by []*member) (stop func() []string) {
	var all sync.WaitGroup
	var mu sync.Mutex
	var wrong []string
	done := make(chan struct{})
	for i, h := range by {
		all.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-done:
					return
				default:
				}
				time.Sleep(50 * time.Millisecond)
				name := fmt.Sprintf("busy%d-%d", i, n)
				id, err := h.create(w.soon(), wanted{name: name, ports: 1, on: by[n%len(by)].name})
				if err == nil {
					err = h.docker().ContainerRemove(w.soon(), id, container.RemoveOptions{Force: true})
				}
				if err != nil {
					mu.Lock()
					wrong = append(wrong, h.name+": "+err.Error())
					mu.Unlock()
				}
			}
		})
	}
	return func() []string {
		close(done)
		all.Wait()
		return wrong
	}
}

func TestAHostLeavesForGoodWithinTwoSecondsAndMayComeBack(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]struct {
		machines int
		leads    bool
	}{
		"the leader of three": {3, true}, "a voter of three": {3, false},
		"the leader of two": {2, true}, "the follower of two": {2, false}, "the leader of five": {5, true},
	} {
		t.Run(what, func(t *testing.T) {
			inCluster(t, c.machines, func(t *testing.T, w *world) {
				time.Sleep(10 * time.Second)
				leaves := w.leader()
				if !c.leads {
					leaves = w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != leaves })]
				}
				stay := slices.DeleteFunc(slices.Clone(w.hosts), func(h *member) bool { return h == leaves })
				made := map[string]string{"kept": stay[0].mustRun(wanted{name: "kept", on: stay[0].name, ports: 1})}
				gone := stay[0].mustRun(wanted{name: "gone", on: leaves.name, port: "8080"})
				if err := leaves.post("/ddocker/leave", nil); err == nil || !strings.Contains(err.Error(), "host "+leaves.name+" still has the containers gone: ") {
					t.Errorf("leave with a container: %v", err)
				}
				stop := w.busy(stay)
				time.Sleep(time.Second)
				began := time.Now()
				if err := leaves.post("/ddocker/leave?force=1", nil); err != nil {
					t.Fatalf("leave by force: %v\n%s", err, w)
				}
				took := time.Since(began)
				time.Sleep(time.Second)
				if wrong := stop(); took > 2*time.Second || len(wrong) > 0 {
					t.Errorf("the leave took %v, and other clients got errors: %q", took, wrong)
				}
				if err := w.awaitEnd(leaves); err != nil {
					t.Errorf("its agent ended with: %v", err)
				}
				w.whole()
				if state, _ := stay[0].row("gone"); state != "lost" {
					t.Errorf("the container on the host that left is %q", state)
				}
				made["new"] = stay[0].mustRun(wanted{name: "new", port: "8080"}) // the port is free again
				w.judge(made)
				if left := slices.DeleteFunc(listFiles(leaves.data), func(name string) bool { return name == dirUsage || name == dirAdmitted }); !slices.Equal(left, []string{dirAudit, "handback.json", membership.FileParted}) {
					t.Errorf("these files are left: %q", left)
				}
				leaves.start()
				if said := leaves.refused(); !strings.Contains(said, "host "+leaves.name+" left the cluster at ") {
					t.Errorf("after another start it says: %s", said)
				}
				w.rejoin(leaves, stay[0], stay[0].token())
				w.whole()
				w.eventually("the container is found again", func() bool {
					state, _ := stay[0].row("gone")
					return state == "running"
				})
				if c, err := stay[0].docker().ContainerInspect(w.soon(), "gone"); err != nil || c.ID != gone || !c.State.Running {
					t.Errorf("it is %v, %v", c.ContainerJSONBase, err)
				}
			})
		})
	}
}

func TestTheOnlyHostDoesNotLeave(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		if err := w.hosts[0].post("/ddocker/leave?force=1", nil); err == nil || !strings.Contains(err.Error(), "n1 is the only host of the cluster: ") {
			t.Errorf("it is answered: %v", err)
		}
		made := map[string]string{"after": w.hosts[0].mustRun(wanted{name: "after"})}
		w.judge(made)
	})
}

// A voter does not leave if no other node can take over its vote, and nothing is changed.
func TestAVoterLeavesOnlyWhenItsVoteIsTakenOver(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		leader := w.leader()
		other := w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != leader })]
		other.kill()
		time.Sleep(time.Minute)
		if err := leader.post("/ddocker/leave", nil); err == nil || !strings.Contains(err.Error(), "is still a voter") {
			t.Errorf("it is answered: %v", err)
		}
		leader.inside().Log.View(func(l *ledger.Ledger) {
			if n := l.NodeNamed(leader.name); n == nil || n.Vote != "" {
				t.Errorf("it is %+v afterwards", n)
			}
		})
		other.start()
		w.whole()
	})
}

func TestADeadHostIsRemovedAndAMachineWithItsNameTakesItsPlace(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h, dead := w.hosts[0], w.hosts[2]
		made := map[string]string{"kept": h.mustRun(wanted{name: "kept", on: "n2"})}
		lost := h.mustRun(wanted{name: "lost", on: "n3", gpus: 1})
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n3", nil); err == nil || !strings.Contains(err.Error(), `host n3 is up: run \"ddocker leave\" on it`) {
			t.Errorf("a live one: %v", err)
		}
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n1", nil); err == nil || !strings.Contains(err.Error(), `run \"ddocker leave\" on it`) {
			t.Errorf("itself: %v", err)
		}
		dead.kill()
		<-dead.ended
		time.Sleep(time.Minute)
		// A new machine has the same name.
		again := w.add()
		again.name = "n3"
		again.start(joining(h, h.token()))
		const want = `a node named n3 is already in the cluster, at 10.0.0.3:7722, and does not answer: to replace it with this machine, run "ddocker node rm n3" on n1 and join again; otherwise start this agent with another --name`
		if said := again.refused(); !strings.HasSuffix(said, want) {
			t.Errorf("the new machine says: %s", said)
		}
		w.hosts = w.hosts[:2]
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n3", nil); err != nil {
			t.Fatal(err)
		}
		if state, took := w.hosts[1].row("lost"); state != "lost" || took > time.Second {
			t.Errorf("its container is listed as %q, after %v", state, took)
		}
		if in, err := h.docker().ContainerInspect(w.soon(), "lost"); err != nil || !strings.Contains(in.State.Error, "container lost is lost: it was on host n3, which was removed at ") {
			t.Errorf("its inspection says: %+v, %v", in.ContainerJSONBase, err)
		}
		w.whole()
		if err := w.hosts[1].docker().ContainerRemove(w.soon(), lost[:12], container.RemoveOptions{}); err != nil {
			t.Errorf("remove the lost container: %v", err)
		}
		if state, _ := h.row("lost"); state != "" {
			t.Errorf("after its removal the container is listed as %q", state)
		}
		again.plug("GPU-n3") // the ledger still has this GPU on the removed machine
		w.rejoin(again, h, h.token())
		w.whole()
		made["new"] = h.mustRun(wanted{name: "lost", on: "n3", gpus: 1})
		made["lost"] = made["new"]
		delete(made, "new")
		w.judge(made)
	})
}

// listFiles returns the names of the entries in a directory.
func listFiles(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // if this fails, there are none
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// The command that a removed host shows brings it back at once, although it still has its old
// certificates. That needs a new token.
func TestAHostThatWasRemovedWhileItWasOffComesBackWithANewToken(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h, away := w.hosts[0], w.hosts[1]
		first, err := os.ReadFile(filepath.Join(away.data, membership.FileJoined))
		if err != nil {
			t.Fatal(err)
		}
		old := w.idOf(away)
		away.stop()
		w.hosts = slices.Delete(w.hosts, 1, 2)
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n2", nil); err != nil {
			t.Fatal(err)
		}
		w.rejoin(away, h, h.token())
		w.whole()
		if w.idOf(away) == old {
			t.Error("it has the ID of the removed node again")
		}
		if now, err := os.ReadFile(filepath.Join(away.data, membership.FileJoined)); err != nil || string(now) == string(first) {
			t.Errorf("the hash of its join token is %s, %v", now, err)
		}
		w.judge(map[string]string{"back": away.mustRun(wanted{name: "back", on: "n2"})})

		again := h.token()
		away.stop()
		away.start(joining(h, again)) // it is a node, and does not use the token
		w.whole()
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n2?force=1", nil); err != nil {
			t.Fatal(err)
		}
		if said := away.refused(); !strings.Contains(said, "host n2 was removed from the cluster by root at ") {
			t.Errorf("it ends with: %s", said)
		}
		away.start(joining(h, again))
		if said := away.refused(); !strings.Contains(said, "this token belongs to the previous membership; create a new one: host n2 was removed") {
			t.Errorf("with the previous token it says: %s", said)
		}
		if made := listFiles(away.data); !slices.Contains(made, link.TLSDir) {
			t.Errorf("it deleted its identity though the user did not ask for that: %q", made)
		}
		w.hosts = slices.DeleteFunc(w.hosts, func(o *member) bool { return o == away })
	})
}

// If the only node with the CA's key leaves, another one must be able to admit machines.
func TestTheCAsKeyDoesNotLeaveWithItsOnlyHolder(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		leaves := w.leader()
		stays := w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != leaves })]
		time.Sleep(time.Second) // the second of two hosts fetches the key, once
		if err := os.Remove(filepath.Join(stays.data, membership.FileCAKey)); err != nil {
			t.Fatal(err)
		}
		if err := leaves.post("/ddocker/leave", nil); err != nil {
			t.Fatal(err)
		}
		if stays.inside().members.CA() == nil {
			t.Error("the remaining host does not have the CA's key")
		}
		if err := w.awaitEnd(leaves); err != nil {
			t.Error(err)
		}
		w.rejoin(leaves, stays, stays.token())
		w.whole()
	})
}

// If a leave interrupted a create, the engine might still create the container, without an owner.
func TestALeaveLetsCreatesEnd(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		leaves := w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != w.leader() })]
		leaves.twin.SetLatency(enginetest.Create, 3*time.Second)
		type made struct {
			id  string
			err error
		}
		done := make(chan made)
		go func() {
			id, err := w.leader().create(w.soon(), wanted{name: "web", on: leaves.name})
			done <- made{id, err}
		}()
		w.eventually("it is being made", func() bool { return len(leaves.placements()) == 1 })
		if err := leaves.post("/ddocker/leave?force=1", nil); err != nil {
			t.Errorf("leave: %v", err)
		}
		m := <-done
		if m.err != nil {
			t.Errorf("create: %v", m.err)
		}
		w.awaitEnd(leaves)
		if rows := w.hosts[0].listed("web"); len(rows) != 1 || rows[0].ID != m.id || rows[0].State != "lost" || rows[0].Status != "Host left" {
			t.Errorf("it is listed as %+v", rows)
		}
	})
}
