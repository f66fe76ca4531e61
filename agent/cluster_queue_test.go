package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/enginetest"
)

// running returns the names of the containers that run, sorted.
func (h *member) running() (names []string) {
	h.of.t.Helper()
	rows, err := h.docker().ContainerList(h.of.soon(), container.ListOptions{})
	if err != nil {
		h.of.t.Fatal(err)
	}
	for _, r := range rows {
		names = append(names, r.Names[0][1:])
	}
	slices.Sort(names)
	return names
}

// Containers that wait start by themselves, wherever there is free capacity, without their client.
func TestContainersInTheQueueRunAsSoonAsThereIsCapacity(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.plug("GPU-" + h.name)
		}
		w.found()
		for i, h := range w.hosts {
			h.mustRun(wanted{name: fmt.Sprint("first", i), gpus: 1})
		}
		for i, h := range w.hosts {
			if _, err := h.create(w.soon(), wanted{name: fmt.Sprint("second", i), gpus: 1, wait: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if _, err := w.hosts[0].create(w.soon(), wanted{name: "impatient", gpus: 1}); err == nil {
			t.Error("a container found capacity although others wait for it")
		}
		if got := w.hosts[1].running(); !slices.Equal(got, []string{"first0", "first1", "first2"}) {
			t.Errorf("running are %q", got)
		}
		none := 0
		if err := w.hosts[2].docker().ContainerStop(w.soon(), "first1", container.StopOptions{Timeout: &none}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second) // ten of them after its end its place is free
		if got := w.hosts[1].running(); !slices.Equal(got, []string{"first0", "first2", "second0"}) {
			t.Errorf("after one has ended, running are %q", got)
		}
		for _, name := range []string{"first0", "first2"} {
			if err := w.hosts[0].docker().ContainerRemove(w.soon(), name, container.RemoveOptions{Force: true}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		if got := w.hosts[1].running(); !slices.Equal(got, []string{"second0", "second1", "second2"}) {
			t.Errorf("after all have ended, running are %q", got)
		}
		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}

func TestALongQueueForGPUsDelaysNoContainerThatWaitsForSomethingElse(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-" + h.name)
		w.found()
		h.mustRun(wanted{name: "train", gpus: 1})
		h.mustRun(wanted{name: "web", port: scarcePort})
		queue := []wanted{{name: "last", port: scarcePort, wait: true}}
		for i := range 70 {
			queue = append(queue, wanted{name: fmt.Sprint("sweep", i), gpus: 1, wait: true})
		}
		for _, want := range queue {
			if _, err := h.create(w.soon(), want); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.docker().ContainerRemove(w.soon(), "web", container.RemoveOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if got := h.running(); !slices.Equal(got, []string{"last", "train"}) {
			t.Errorf("running are %q", got)
		}
	})
}

func TestARequestForAWholeHostDoesNotStarveBehindSmallOnes(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a", "GPU-b")
		w.found()
		h.mustRun(wanted{name: "long", gpus: 1, time: "3h"})
		for _, want := range []wanted{{name: "big", gpus: 2, wait: true}, {name: "endless", gpus: 1, wait: true}, {name: "short", gpus: 1, time: "1h", wait: true}} {
			if _, err := h.create(w.soon(), want); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		var why struct {
			Change string
			Hosts  []struct{ Reason string }
		}
		remove := func(name string) {
			if err := h.docker().ContainerRemove(w.soon(), name, container.RemoveOptions{Force: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		if h.placement("short").Rests() {
			t.Error("the reserved host is not lent to a container that ends before")
		}
		remove("short")
		err := h.ask(http.MethodGet, "/ddocker/why/endless", &why)
		if err != nil || why.Hosts[0].Reason != "reserved for big, which is queued" || !strings.HasSuffix(why.Change, "ddocker start --time 2h endless") {
			t.Errorf("why says %+v, %v", why, err)
		}
		if remove("long"); !slices.Equal(h.running(), []string{"big"}) {
			t.Errorf("running are %q", h.running())
		}
	})
}

// foundWithOneFreeGPU gives each of three hosts a GPU, and fills all but that of a follower.
func (w *world) foundWithOneFreeGPU() (leader, free *member) {
	for _, h := range w.hosts {
		h.plug("GPU-" + h.name)
	}
	w.found()
	leader, free = w.leader(), w.follower()
	for _, h := range w.hosts {
		if h != free {
			h.mustRun(wanted{name: "fills-" + h.name, gpus: 1, on: h.name})
		}
	}
	time.Sleep(time.Minute)
	return leader, free
}

// The leader may dispatch a container before it has heard that the host is still testing its GPUs.
func TestAHostThatIsBackTakesQueuedContainersAtOnce(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		h, late := w.foundWithOneFreeGPU()
		late.kill()
		time.Sleep(30 * time.Second)
		w.must(h.create(w.soon(), wanted{name: "first", gpus: 1, wait: true}))
		late.twin.Reboot()
		time.Sleep(10700 * time.Millisecond)
		late.twin.SetLatency(enginetest.Start, 3*time.Second)
		late.twin.SetLatency(enginetest.Read, 300*time.Millisecond)
		late.start()
		time.Sleep(40 * time.Second)
		if !slices.Contains(h.running(), "first") {
			t.Errorf("the queue is %s", h.get("/ddocker/queue"))
		}
	})
}

func TestAHostThatCannotCreateTheFirstInTheQueueServesTheOthers(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		h, bad := w.foundWithOneFreeGPU()
		bad.kill() // so that "first" is made on another host
		time.Sleep(30 * time.Second)
		w.must(h.create(w.soon(), wanted{name: "first", gpus: 1, wait: true}))
		bad.twin.RefuseWith(http.StatusServiceUnavailable, func(r *http.Request) string {
			return map[bool]string{true: "not now"}[r.URL.Query().Get("name") == "first"]
		})
		bad.start()
		time.Sleep(20 * time.Second)
		const skipped = " is skipped for a minute, because it could not prepare this container"
		w.wantSaid(h.get("/ddocker/queue"), bad.name+skipped)
		w.wantSaid(h.get("/ddocker/why/first"), "it"+skipped)
		w.must(h.create(w.soon(), wanted{name: "second", gpus: 1, wait: true}))
		time.Sleep(10 * time.Second)
		if p := h.placement("second"); p.Waits() {
			t.Errorf("the queue is %s", h.get("/ddocker/queue"))
		}
		bad.twin.RefuseIf(nil)
		w.must(nil, h.docker().ContainerRemove(w.soon(), "second", container.RemoveOptions{Force: true}))
		time.Sleep(time.Minute)
		if got := h.running(); !slices.Contains(got, "first") {
			t.Errorf("after the pause, running are %q", got)
		}
	})
}
