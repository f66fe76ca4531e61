//go:build faults

package faults

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/machine/files/filestest/specimen"
	"ddocker/protocol"
	"ddocker/test/judge"
	"ddocker/test/lab"
)

// travellerScript says when it starts. If /late exists, it writes its ballast when it is stopped, so that the last pass is long.
const travellerScript = `trap '[ ! -e /late ] || ` + writeBallast + `; exit' TERM; echo started; sleep 100000 & wait`

const writeBallast = "dd if=/dev/urandom of=/ballast bs=1M count=16 2>/dev/null"

// travellerTrees are a directory of the writable layer, two volumes, and two directories of the image that are changed.
var travellerTrees = []string{"/layer", "/named", "/anonymous", "/bin", "/tmp"}

// traveller is a running container "nb" that moves in a cluster of the three kinds of engines. Its client asks h1.
type traveller struct {
	*rounds
	firstID string
	at      int       // the number of its host
	want    []string  // the fingerprint of its trees
	judged  time.Time // until when its runs are known not to overlap
	full    string    // see [judge.Judge.Full]
}

// newTraveller starts a lab, and the container on h2.
func newTraveller(t *testing.T) *traveller {
	v := &traveller{rounds: &rounds{Lab: lab.StartForTest(t, 3, "h2=overlay2", "h3=installed"), t: t}, at: 2}
	t.Cleanup(func() {
		for _, h := range v.Hosts() {
			if text := h.AgentLog(); t.Failed() || faulty.MatchString(text) {
				t.Errorf("the agent of %s wrote last:\n%s", h.Name(), tail(text, 40))
			}
		}
	})
	program := filepath.Join(t.TempDir(), "program")
	build := exec.Command("go", "build", "-ldflags=-s", "-o", program, "ddocker/machine/files/filestest/specimen/program")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	v.Cluster(t)
	v.whole(3)
	v.voting()
	v.firstID = strings.TrimSpace(v.docker(asked, "run", "-d", "--name", "nb", "--label", "ddocker.node=h2", "--restart", "always", "-p", "80",
		"-v", "named:/named", "-v", "/anonymous", "busybox", "sh", "-c", travellerScript))
	v.judged = time.Now()
	v.docker(asked, "cp", program, "nb:/program")
	v.change("busybox rm /bin/stty; echo >>/bin/bash; busybox rmdir /tmp; busybox mkdir /tmp /layer; echo x >/named/file")
	return v
}

// addSpecimens fills the layer and both volumes with every kind of file.
func (v *traveller) addSpecimens() { v.change("/program build /layer /named /anonymous") }

// play runs a subtest, and ends the test if that fails: the next one would not find the container as it expects.
func (v *traveller) play(name string, do func()) {
	parent := v.t
	passed := parent.Run(name, func(t *testing.T) {
		v.t = t
		defer func() { v.t = parent }()
		do()
	})
	if !passed {
		parent.FailNow()
	}
}

// change runs a script in the container. What its trees have afterwards must never be lost.
func (v *traveller) change(script string) {
	v.t.Helper()
	v.docker(asked, "exec", "nb", "sh", "-ec", script)
	v.want = v.fingerprint()
}

func (v *traveller) fingerprint() []string {
	v.t.Helper()
	return strings.Split(v.docker(asked, append([]string{"exec", "nb", "/program", "fingerprint"}, travellerTrees...)...), "\n")
}

// other returns the one of h2 and h3 that does not have the container.
func (v *traveller) other() int { return 5 - v.at }

// beginMove starts "ddocker move". The returned function waits for its end.
func (v *traveller) beginMove(to int) (*os.Process, func() lab.Result) {
	ctx, cancel := context.WithTimeout(v.t.Context(), settled)
	var out, fault bytes.Buffer
	cmd := v.Host(asked).Command(ctx, "ddocker", "move", "nb", v.Host(to).Name())
	cmd.Stdout, cmd.Stderr = &out, &fault
	if err := cmd.Start(); err != nil {
		v.t.Fatal(err)
	}
	return cmd.Process, func() lab.Result {
		defer cancel()
		cmd.Wait() // the result has the exit code
		v.t.Logf("exit code %d: %s %s", cmd.ProcessState.ExitCode(), tail(out.String(), 1), tail(fault.String(), 1))
		return lab.Result{Stdout: out.String(), Stderr: fault.String(), Code: cmd.ProcessState.ExitCode()}
	}
}

// move moves the container by its first ID, which must succeed.
func (v *traveller) move(to int) {
	v.t.Helper()
	v.Host(asked).DDocker(v.t, "move", v.firstID, v.Host(to).Name())
	v.at = to
}

// awaitDeath waits until an agent has killed itself at a step.
func (v *traveller) awaitDeath(host int, step crash.Step) {
	v.t.Helper()
	lab.Eventually(v.t, settled, func() error {
		if v.armed(host) {
			return fmt.Errorf("the agent of h%d does not reach %s", host, step)
		}
		return nil
	})
	v.Host(host).KillAgent(v.t)
}

// number returns the number of the host with that name.
func (v *traveller) number(name string) int {
	return 1 + slices.IndexFunc(v.Hosts(), func(h *lab.Host) bool { return h.Name() == name })
}

// checkOn is [traveller.check] for a container that must be on that host.
func (v *traveller) checkOn(host int) {
	v.t.Helper()
	if v.check(); v.at != host {
		v.t.Errorf("it is on h%d, want h%d", v.at, host)
	}
}

// check waits until the move has ended and has left nothing. Then one container must run with all files, and never two have run.
func (v *traveller) check() {
	v.t.Helper()
	j, began := judge.New(v.Lab), time.Now()
	j.Full = v.full
	var last error
	lab.Eventually(v.t, settled, func() (err error) {
		defer func() { last = cmp.Or(err, last) }()
		var m protocol.Move
		if err := j.Agent(asked).Ask(v.t.Context(), "GET", protocol.FillPath(protocol.PathMove, "nb"), nil, &m); err != nil || !m.Runs {
			return errors.Join(err, fmt.Errorf("it does not run: %+v", m))
		}
		v.at = v.number(m.Host)
		for i := range v.Hosts() {
			if err := v.findLeftovers(j, i+1); err != nil {
				return err
			}
		}
		wrong, err := j.Violations(v.t.Context())
		if len(wrong) > 0 {
			return errors.New(strings.Join(wrong, "\n"))
		}
		return err
	})
	if took := time.Since(began); took > 10*time.Second {
		v.t.Logf("for %v: %v", took.Round(time.Second), last)
	}
	if diff := specimen.Compare(v.want, v.fingerprint()); diff != "" {
		v.t.Error(diff)
	}
	if policy := v.Host(v.at).Docker(v.t, "inspect", "-f", "{{.HostConfig.RestartPolicy.Name}}", "nb"); policy != "always\n" {
		v.t.Errorf("its restart policy is %s", policy)
	}
	v.checkRuns()
}

// findLeftovers returns an error unless a host has the container and its volumes or nothing, and no stage.
func (v *traveller) findLeftovers(j *judge.Judge, host int) error {
	var containers []struct{ Names []string }
	var list struct{ Volumes []struct{ Name string } }
	ctx, want := v.t.Context(), 0
	if err := errors.Join(j.Engine(host).Ask(ctx, "GET", "/containers/json?all=1", nil, &containers), j.Engine(host).Ask(ctx, "GET", "/volumes", nil, &list)); err != nil {
		return err
	}
	if host == v.at {
		want = 1
	}
	stages := slices.Concat(v.glob(host, "state/stages/*"), v.glob(host, "data/ddocker-stages/*"), v.globLayerStages(host, "*"))
	if len(containers) != want || len(list.Volumes) != 2*want || len(stages) > 0 {
		return fmt.Errorf("it is on h%d, and h%d has the containers %v, the volumes %v and the stages %v", v.at, host, containers, list.Volumes, stages)
	}
	return nil
}

// glob returns the files below a host's directory that match, as that host sees them.
func (v *traveller) glob(host int, pattern string) []string {
	dir := filepath.Join(v.Dir, v.Host(host).Name())
	init, err := os.ReadFile(filepath.Join(dir, "init"))
	if err != nil {
		v.t.Fatal(err)
	}
	found, err := filepath.Glob(filepath.Join("/proc", strings.TrimSpace(string(init)), "root", dir, pattern))
	if err != nil {
		v.t.Fatal(err)
	}
	return found
}

// snapshotter is the directory of containerd's store below that of a host.
const snapshotter = "data/containerd/daemon/io.containerd.snapshotter.v1.overlayfs"

func (v *traveller) globLayerStages(host int, pattern string) []string {
	return slices.Concat(v.glob(host, "data/overlay2/ddocker-stages/"+pattern), v.glob(host, snapshotter+"/ddocker-stages/"+pattern))
}

// checkRuns reads from the engines' events whether a container has started while another one ran.
func (v *traveller) checkRuns() {
	v.t.Helper()
	since, until := v.judged, time.Now()
	var events []string
	for _, h := range v.Hosts() {
		text := h.Docker(v.t, "events", "--since", since.Format(time.RFC3339Nano), "--until", until.Format(time.RFC3339Nano),
			"--filter", "event=start", "--filter", "event=die", "--format", "{{.TimeNano}} {{.Action}} "+h.Name())
		events = slices.AppendSeq(events, strings.Lines(text))
	}
	slices.Sort(events)
	running := 1
	for _, event := range events {
		if strings.Fields(event)[1] == "die" {
			running--
		} else if running++; running > 1 {
			v.t.Errorf("two containers ran at once:\n%s", strings.Join(events, ""))
		}
	}
	if running != 1 {
		v.t.Errorf("by these events %d containers run:\n%s", running, strings.Join(events, ""))
	}
	v.judged = until
}
