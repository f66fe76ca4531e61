package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// burst creates n containers at once through all machines in turn, each with a port and so many
// cores, on the host that on returns ("" for any). It starts them, and calls meanwhile at the same
// time. It returns the acknowledged containers: IDs by name.
func (w *world) burst(n int, cpus float64, on func(i int) string, meanwhile func()) map[string]string {
	w.bursts++
	made := map[string]string{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for i := range n {
		by, name := w.hosts[i%len(w.hosts)], fmt.Sprintf("burst%d-%d", w.bursts, i)
		all.Go(func() {
			id, err := by.create(w.soon(), wanted{name: name, ports: 1, cpus: cpus, on: on(i)})
			if err == nil { // the start may fail: the host may be down
				_ = by.docker().ContainerStart(w.soon(), id, container.StartOptions{})
			}
			if err != nil {
				w.logs.note("%s by %s was not made: %v", name, by.name, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			made[name] = id
		})
	}
	meanwhile()
	all.Wait()
	return made
}

// When the leader dies, the acknowledged creates exist, and nothing is left of the others.
func TestTheLeaderDiesWhileThirtyCreatesAreInFlight(t *testing.T) {
	inCluster(t, 5, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.twin.SetLatency(enginetest.Create, 10*time.Millisecond)
		}
		dies := w.leader()
		made := w.burst(30, 0, func(i int) string { return w.hosts[(i+1+i/5)%5].name }, func() {
			time.Sleep(7 * time.Millisecond)
			dies.kill()
		})
		w.eventually("another leads", func() bool { return w.leader() != nil })
		made["after"] = w.up()[0].mustRun(wanted{name: "after", on: w.up()[1].name})
		dies.start()
		w.whole()
		w.settles()
		w.judge(made)
	})
}

// Any machine may crash at any moment of a create or a removal. Afterwards every placement has its
// container and every container its placement, nothing is held twice, and everything that was
// acknowledged still holds.
func TestACrashAtAnyMomentOfACreateLosesAndLeaksNothing(t *testing.T) {
	const crashes = 12
	inCluster(t, 3, func(t *testing.T, w *world) {
		c := &crashTest{world: w, rng: rand.New(rand.NewPCG(1, 0)), made: map[string]string{}}
		for _, h := range w.hosts {
			h.twin.SetLatency(enginetest.Create, 10*time.Millisecond)
			h.twin.SetLatency(enginetest.Remove, 5*time.Millisecond)
		}
		for range crashes {
			c.crashOnce()
		}
		w.whole()
		time.Sleep(3 * time.Minute) // longer than any reservation lasts
		w.judge(c.made)
		c.judgeGone()
		t.Logf("%d crashes, %d creates acknowledged, %d removals", crashes, c.acked, len(c.gone))
		if c.acked < crashes {
			t.Errorf("only %d creates were acknowledged", c.acked)
		}
	})
}

// A node that was off knows what has changed before it answers its first client.
func TestANodeThatStartsAnswersWithWhatWasDecidedMeanwhile(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h := w.hosts[2]
		h.stop()
		w.propose(ledger.Command{Drain: &ledger.Drain{Node: w.idOf(w.hosts[1]), By: "alice"}})
		h.start()
		var nodes json.RawMessage
		w.eventually("it answers", func() bool { return h.ask(http.MethodGet, "/ddocker/nodes", &nodes) == nil })
		if !strings.Contains(string(nodes), "drained by alice") {
			t.Errorf("it says %s", nodes)
		}
	})
}

// crashTest is a cluster of three under crashes, with the answers that its clients got.
type crashTest struct {
	*world
	rng   *rand.Rand
	made  map[string]string // ID by name
	acked int

	mu   sync.Mutex // guards gone
	gone []string   // IDs
}

// kept is how many containers survive each round.
const kept = 3

// crashOnce creates a container through each machine and removes a few others. Meanwhile it kills
// one machine, which it then starts again.
func (c *crashTest) crashOnce() {
	c.eventually("there is a leader", func() bool { return c.leader() != nil })
	dies := c.hosts[c.rng.IntN(len(c.hosts))]
	if c.rng.IntN(3) == 0 {
		dies = c.leader()
	}
	moment := time.Duration(c.rng.IntN(30_000)) * time.Microsecond
	off := time.Duration(c.rng.IntN(3000)) * time.Millisecond
	var removals sync.WaitGroup
	for i, name := range c.surplus() {
		by, id := c.hosts[i%len(c.hosts)], c.made[name]
		delete(c.made, name)
		removals.Go(func() { c.remove(by, name, id) })
	}
	made := c.burst(3, 1, func(int) string { return "" }, func() {
		time.Sleep(moment)
		dies.kill()
		time.Sleep(off)
		dies.start()
	})
	removals.Wait()
	maps.Copy(c.made, made)
	c.acked += len(made)
}

// surplus returns the containers to remove: all whose create was not acknowledged, and all but a
// few of the others.
func (c *crashTest) surplus() []string {
	names := slices.Sorted(maps.Keys(c.made))
	names = names[min(kept, len(names)):]
	rows, err := c.hosts[0].docker().ContainerList(c.soon(), container.ListOptions{All: true})
	if err != nil {
		return names // the agent is still starting
	}
	for _, r := range rows {
		name := strings.TrimPrefix(r.Names[0], "/")
		if _, acknowledged := c.made[name]; !acknowledged {
			names = append(names, name)
		}
	}
	return names
}

// remove removes a container, whose ID may be unknown. If that fails, the test expects nothing of
// the container.
func (c *crashTest) remove(by *member, name, id string) {
	if by.docker().ContainerRemove(c.soon(), name, container.RemoveOptions{Force: true}) != nil || id == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = append(c.gone, id)
}

func (c *crashTest) judgeGone() {
	for _, id := range c.gone {
		for _, h := range c.hosts {
			if _, err := h.engine().ContainerInspect(c.soon(), id); err == nil {
				c.t.Errorf("%.12s was removed, and is on %s", id, h.name)
			}
		}
	}
}
