package agent

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/image"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/create"
	"ddocker/node/host"
)

const brokenRunc = "OCI runtime create failed: runc: error while loading shared libraries"

// closed returns why the host takes no containers, as the first host knows it.
func (w *world) closed(h *member) string {
	return ledger.See(w.hosts[0].inside().Log, func(l *ledger.Ledger) string { return l.NodeNamed(h.name).Observed.Unschedulable })
}

// trials returns how many trial containers the host's engine has created since then.
func (h *member) trials(since time.Time) (n int) {
	stream, end := h.engine().Events(h.of.soon(), events.ListOptions{Since: fmt.Sprint(since.Unix()), Until: fmt.Sprint(time.Now().Unix())})
	for {
		select {
		case e := <-stream:
			if e.Action == events.ActionCreate && e.Actor.Attributes[engine.LabelTrial] != "" {
				n++
			}
		case <-end:
			return n
		}
	}
}

func TestAHostThatStartsNothingIsUnschedulableUntilItIsRepaired(t *testing.T) {
	for name, fault := range map[string]struct {
		set    func(*enginetest.Twin, bool)
		reason string
	}{
		"starts fail": {func(e *enginetest.Twin, on bool) { e.Break(enginetest.Start, map[bool]string{true: brokenRunc}[on]) }, brokenRunc},
		"creates fail": {func(e *enginetest.Twin, on bool) {
			e.Break(enginetest.Create, map[bool]string{true: "read-only file system"}[on])
		}, "read-only"},
		"starts hang": {func(e *enginetest.Twin, on bool) {
			e.SetLatency(enginetest.Start, map[bool]time.Duration{true: time.Minute}[on])
		}, "no answer within"},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, w *world) {
				asked, bad := w.hosts[0], w.hosts[2]
				asked.mustRun(wanted{name: "old", on: bad.name})
				fault.set(bad.twin, true)
				id, err := asked.create(w.soon(), wanted{name: "first", on: bad.name})
				if err == nil {
					err = asked.docker().ContainerStart(w.soon(), id, container.StartOptions{})
				}
				if name != "starts hang" && (err == nil || !strings.Contains(err.Error(), fault.reason) || !strings.HasSuffix(err.Error(), "(on host n3)")) {
					t.Errorf("the first container fails with %v", err)
				}
				w.eventually("the host is closed", func() bool { return strings.Contains(host.StartFaultIn(w.closed(bad)), fault.reason) })
				if c := asked.checks("?now=1"); failing(c) != "n3 engine;" || c.Complaints[0].Problem != w.closed(bad) {
					t.Errorf("doctor says %+v", c.Complaints)
				}
				for i := range 6 {
					asked.mustRun(wanted{name: fmt.Sprint("next", i)})
				}
				bad.stop()
				bad.start()
				for range 60 {
					if time.Sleep(time.Second); w.closed(bad) == "" {
						t.Fatal("the host is open again after a restart of its agent")
					}
				}

				fault.set(bad.twin, false)
				time.Sleep(create.StartTrialEvery + engine.TrialStep + 2*host.Debounce)
				if why := w.closed(bad); why != "" {
					t.Errorf("after the repair the host is %s", why)
				}
				asked.mustRun(wanted{name: "last", on: bad.name})
				time.Sleep(5 * time.Minute)
				if left := bad.twin.Trials(); len(left) > 0 || !slices.Contains(asked.running(), "old") {
					t.Errorf("trial containers are %q, running are %q", left, asked.running())
				}
			})
		})
	}
}

func TestMistakesOfUsersCloseNoHost(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		time.Sleep(time.Minute)
		began := time.Now()
		h.mustRun(wanted{name: "good"})
		if time.Sleep(30 * time.Minute); h.trials(began) > 0 {
			t.Errorf("%d trials without a failure", h.trials(began))
		}
		progress, err := h.docker().ImageImport(w.soon(), image.ImportSource{Source: bytes.NewReader(make([]byte, 1024)), SourceName: "-"}, "empty:1", image.ImportOptions{})
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, progress)
		progress.Close()
		time.Sleep(time.Minute)
		made, err := h.docker().ContainerCreate(w.soon(), &container.Config{Image: "empty:1", Cmd: []string{"/nothing"}}, nil, nil, nil, "wrong")
		if err != nil {
			t.Fatal(err)
		}
		for range 60 {
			if err := h.docker().ContainerStart(w.soon(), made.ID, container.StartOptions{}); err == nil || !strings.Contains(err.Error(), "no such file") {
				t.Fatalf("a missing command gives %v", err)
			}
			if time.Sleep(time.Second / 2); w.closed(h) != "" {
				t.Fatalf("the host is %s", w.closed(h))
			}
		}
		if n := h.trials(began); n < 1 || n > 4 {
			t.Errorf("%d trials in half a minute", n)
		}
		if got := h.list(); !slices.Equal(got, []string{"good", "wrong"}) {
			t.Errorf("the list has %q", got)
		}
	})
}

func TestABrokenHostRemovesNoContainerThatWasQueued(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a")
		w.found()
		h.mustRun(wanted{name: "job", gpus: 1})
		hc := &container.HostConfig{AutoRemove: true}
		hc.DeviceRequests = []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
		if _, err := h.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: map[string]string{"ddocker.wait": ""}}, hc, nil, nil, "next"); err != nil {
			t.Fatal(err)
		}
		h.twin.Break(enginetest.Start, brokenRunc)
		if err := h.docker().ContainerRemove(w.soon(), "job", container.RemoveOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		h.twin.Break(enginetest.Start, "")
		time.Sleep(time.Minute)
		if got := h.running(); !slices.Equal(got, []string{"next"}) {
			t.Errorf("after the repair, running are %q", got)
		}
	})
}

func TestAContainerThatIsDispatchedToABrokenHostKeepsItsQueueEntry(t *testing.T) {
	for _, op := range []enginetest.Op{enginetest.Start, enginetest.Create} {
		t.Run(string(op), func(t *testing.T) {
			inWorld(t, 2, func(t *testing.T, w *world) {
				for _, h := range w.hosts {
					h.plug("GPU-" + h.name)
				}
				w.found()
				asked := w.hosts[0]
				for _, h := range w.hosts {
					asked.mustRun(wanted{name: "on-" + h.name, gpus: 1, on: h.name})
				}
				for _, name := range []string{"first", "second"} {
					if _, err := asked.create(w.soon(), wanted{name: name, gpus: 1, wait: true}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
				}
				good, bad := w.hosts[0], w.hosts[1]
				if _, err := bad.engine().ContainerInspect(w.soon(), "first"); err == nil { // it must be recreated on the bad one
					good, bad = bad, good
				}
				bad.twin.Break(op, brokenRunc)
				for _, h := range []*member{bad, good} {
					if err := asked.docker().ContainerRemove(w.soon(), "on-"+h.name, container.RemoveOptions{Force: true}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
				}
				if got := asked.running(); !slices.Equal(got, []string{"first"}) {
					t.Errorf("%s fails on one host: running are %q", op, got)
				}
				bad.twin.Break(op, "")
				time.Sleep(2 * time.Minute)
				if got := asked.running(); !slices.Equal(got, []string{"first", "second"}) {
					t.Errorf("%s works again: running are %q", op, got)
				}
			})
		})
	}
}

func TestAStartOfAUserSavesATrial(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		time.Sleep(time.Minute)
		began := time.Now()
		h.inside().engine.Doubt()
		time.Sleep(create.StartTrialEvery / 2)
		h.inside().engine.Doubt() // in the pause after the first trial
		h.mustRun(wanted{name: "good"})
		if time.Sleep(time.Minute); h.trials(began) != 1 {
			t.Errorf("%d trials, want 1", h.trials(began))
		}
	})
}
