package agent

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

// inGPUCluster runs a test in a cluster of n machines with two GPUs each.
func inGPUCluster(t *testing.T, n int, test func(t *testing.T, w *world)) {
	t.Helper()
	inWorld(t, n, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.plug("GPU-"+h.name+"-0", "GPU-"+h.name+"-1")
		}
		w.found()
		test(t, w)
	})
}

// granted returns the GPUs that the ledger has granted, by the name of the container.
func (w *world) granted() map[string][]string {
	gpus := map[string][]string{}
	for _, p := range w.up()[0].placements() {
		if len(p.Grant.GPUs) > 0 {
			gpus[p.Name] = p.Grant.GPUs
		}
	}
	return gpus
}

// wantOwnGPUs checks that each running container sees the GPUs of its grant and no others, and
// that no GPU is in two containers.
func (w *world) wantOwnGPUs(when string) {
	w.t.Helper()
	given, visible := map[string][]string{}, map[string][]string{}
	for _, p := range w.up()[0].placements() {
		given[p.Container] = p.Grant.GPUs
	}
	holder := map[string]string{}
	for _, h := range w.hosts {
		for id, gpus := range h.twin.Visible() {
			visible[id] = gpus
			for _, gpu := range gpus {
				if other := holder[gpu]; other != "" {
					w.t.Errorf("%s: %s is in %.12s and in %.12s", when, gpu, other, id)
				}
				holder[gpu] = id
			}
			if !slices.Equal(gpus, given[id]) {
				w.t.Errorf("%s: %.12s sees %q, and was granted %q", when, id, gpus, given[id])
			}
		}
	}
}

// Four machines have eight GPUs, and 40 clients want one each.
func TestOfManyClientsEachGPUGoesToOne(t *testing.T) {
	inGPUCluster(t, 4, func(t *testing.T, w *world) {
		next := 0
		for round := range 2 {
			made, refusals := map[string]string{}, []string{}
			var mu sync.Mutex
			var all sync.WaitGroup
			for i := range 40 {
				name := fmt.Sprintf("racer%d", next)
				next++
				all.Go(func() {
					h := w.hosts[i%4]
					id, err := h.create(w.soon(), wanted{name: name, gpus: 1})
					if err == nil {
						err = h.docker().ContainerStart(w.soon(), id, container.StartOptions{})
					}
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						made[name] = id
					} else {
						refusals = append(refusals, err.Error())
					}
				})
			}
			all.Wait()
			if len(made) != 8 {
				t.Errorf("in round %d %d of 40 won: %v", round, len(made), made)
			}
			for _, said := range refusals {
				if !strings.Contains(said, "no host has") || !strings.Contains(said, "GPU") {
					t.Errorf("a loser hears %q", said)
				}
			}
			gpus := 0
			for _, h := range w.hosts {
				gpus += len(h.twin.Visible())
			}
			if gpus != 8 {
				t.Errorf("in round %d %d containers have a GPU", round, gpus)
			}
			w.judge(made)
			w.wantOwnGPUs(fmt.Sprint("round ", round))
			for _, id := range made {
				if err := w.hosts[round].docker().ContainerRemove(w.soon(), id, container.RemoveOptions{Force: true}); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

func TestImageOfAContainerDoesNotBringItsGPUsAlong(t *testing.T) {
	inGPUCluster(t, 3, func(t *testing.T, w *world) {
		h := w.hosts[0]
		id := h.mustRun(wanted{name: "first", gpus: 2, on: "n1"})
		if _, err := h.docker().ContainerCommit(w.soon(), id, container.CommitOptions{Reference: "mine:1"}); err != nil {
			t.Fatal(err)
		}
		h.mustRun(wanted{name: "second", gpus: 1, on: "n2", image: "mine:1"})
		bare := h.mustRun(wanted{name: "third", on: "n3", image: "mine:1"})
		w.wantOwnGPUs("after the commit")
		if got := w.granted()["second"]; len(got) != 1 || !strings.HasPrefix(got[0], "GPU-n2-") {
			t.Errorf("second was granted %q", got)
		}
		for name, want := range map[string]string{bare: "void", "second": w.granted()["second"][0]} {
			in, err := h.docker().ContainerInspect(w.soon(), name)
			if err != nil {
				t.Fatal(err)
			}
			if got := slices.DeleteFunc(in.Config.Env, func(e string) bool { return !strings.HasPrefix(e, "NVIDIA_VISIBLE") }); !slices.Equal(got, []string{"NVIDIA_VISIBLE_DEVICES=" + want}) {
				t.Errorf("%s has %q, want %s", name, got, want)
			}
		}
	})
}

func TestContainersKeepTheirGPUsWhateverRestarts(t *testing.T) {
	inGPUCluster(t, 3, func(t *testing.T, w *world) {
		for i, h := range w.hosts {
			h.mustRun(wanted{name: fmt.Sprint("c", i), gpus: 2 - i%2, on: h.name})
		}
		before := w.granted()
		h := w.hosts[1]
		for what, restart := range map[string]func(){
			"stop and start of a container": func() {
				if err := w.hosts[0].docker().ContainerStop(w.soon(), "c1", container.StopOptions{}); err != nil {
					t.Fatal(err)
				}
				if err := w.hosts[2].docker().ContainerStart(w.soon(), "c1", container.StartOptions{}); err != nil {
					t.Fatal(err)
				}
			},
			"a new life of an agent":  func() { h.kill(); h.start(); w.whole() },
			"a new life of an engine": func() { h.twin.Restart(); time.Sleep(15 * time.Second) },
		} {
			restart()
			w.wantOwnGPUs(what)
			if got := w.granted(); fmt.Sprint(got) != fmt.Sprint(before) {
				t.Errorf("after %s granted are %v, before %v", what, got, before)
			}
		}
		if _, err := h.create(w.soon(), wanted{name: "more", gpus: 2}); err == nil || !strings.Contains(err.Error(), "no host has 2") {
			t.Errorf("two GPUs more: %v", err)
		}
		h.mustRun(wanted{name: "one", gpus: 1})
		w.wantOwnGPUs("the last card")
	})
}

// A GPU that is moved to another machine can be used there as soon as its former machine has
// reported it missing.
func TestGPUMovesToAnotherHost(t *testing.T) {
	inGPUCluster(t, 3, func(t *testing.T, w *world) {
		from, to := w.hosts[0], w.hosts[1]
		from.plug("GPU-n1-0")
		time.Sleep(5 * time.Second)
		to.plug("GPU-n2-0", "GPU-n2-1", "GPU-n1-1")
		w.whole()
		for i := range 6 {
			w.hosts[2].mustRun(wanted{name: fmt.Sprint("c", i), gpus: 1})
		}
		w.wantOwnGPUs("after the move")
		if _, err := to.create(w.soon(), wanted{name: "more", gpus: 1}); err == nil {
			t.Error("a seventh GPU was found")
		}
	})
}
