package selftest

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"

	"ddocker/machine/gpu"
	"ddocker/machine/gpu/cuda"
	"ddocker/protocol"
	"ddocker/sched"
)

// fakeHost is a cluster with one GPU and one fault.
type fakeHost struct {
	fault      string
	containers map[string]cuda.Task
	created    int
	shared     int64
	rounds     int
	exceeded   bool
}

const fakeMemory = 12 << 30

func (h *fakeHost) node(context.Context) (protocol.Node, error) {
	n := protocol.Node{State: "alive", GPUs: []protocol.NodeGPU{{UUID: "GPU-a", Free: true, Sharing: "watched", FreeForShares: fakeMemory}}}
	switch g := &n.GPUs[0]; h.fault {
	case "drained":
		n.State = "drained"
	case "held":
		g.Free = false
	case "shared":
		g.Shared = 1 << 30
	case "busy":
		g.Free, g.Closed = false, "used by process 7"
	case "reserved":
		g.Reserved = true
	case "enforced", "not enforced":
		g.Sharing = "enforced"
	case "MIG":
		g.WhyUnshared = "a MIG device"
	case "small":
		g.FreeForShares = 2 << 30
	}
	return n, nil
}

func (h *fakeHost) create(_ context.Context, task cuda.Task, share int64) (string, error) {
	if h.fault == "taken" && task.UUID != "" {
		return "", skip("no host has 1 GPU free")
	}
	h.created++
	h.shared += share
	h.containers[strconv.Itoa(h.created)] = task
	return strconv.Itoa(h.created), nil
}

func (h *fakeHost) start(_ context.Context, id string) error {
	task := h.containers[id]
	if h.fault == "hook" && task.UUID != "" {
		return errors.New("the hook has failed")
	}
	if h.exceeded = task.Excess > 0; h.exceeded && fakeMemory-h.shared >= sched.MinShare {
		return errors.New("a user's share would fit beside the test")
	}
	return nil
}

func (h *fakeHost) remove(_ context.Context, id string) error {
	delete(h.containers, id)
	return nil
}

func (h *fakeHost) observe(_ context.Context, id string) (o observation, err error) {
	h.rounds++
	o.Step, o.Rounds, o.Running = protocol.StepKernel, h.rounds, true
	switch task := h.containers[id]; {
	case task.UUID == "" && h.fault == "open":
		o.Error = "it has /dev/nvidia0"
	case task.UUID == "":
	case task.Excess > 0:
		o.Refused, o.outgrown = h.fault == "enforced", h.fault != "unwatched"
	case h.fault == "hang":
		o.Rounds = 0
	case h.fault == "crash":
		o.Rounds, o.Running, o.ExitCode = 0, false, 2
	case h.fault == "preempted":
		o.Running, o.preempted = false, true
	case h.fault == "neighbour" && h.exceeded:
		o.Rounds, o.Running = 1, false
	}
	return o, nil
}

func (h *fakeHost) read() gpu.State {
	g := gpu.GPU{UUID: "GPU-a", Index: "0"}
	_, runs := h.containers["1"]
	process := gpu.Process{Container: "1", Memory: 500 * mib}
	if runs {
		g.Used, g.Utilization = process.Memory, 90
	}
	switch h.fault {
	case "stranger":
		process.Container = ""
	case "little":
		process.Memory = mib
	case "idle":
		g.Utilization = 0
	case "MIG":
		g.Utilization = gpu.Unread
	case "leak":
		g.Used = process.Memory
	case "spins":
		g.Utilization = 90
	case "driver":
		return gpu.State{Reason: "the driver hangs"}
	}
	if runs || h.fault == "lingers" {
		g.Processes = []gpu.Process{process}
	}
	return gpu.State{GPUs: []gpu.GPU{g}}
}

func TestEachFaultShowsInOneStep(t *testing.T) {
	for fault, c := range map[string]struct {
		created int
		want    string // the steps that have not passed
	}{
		"none":         {4, ""},
		"enforced":     {4, ""},
		"driver":       {0, "start skipped the driver hangs"},
		"drained":      {0, "start skipped the host is drained"},
		"held":         {0, "start skipped not free: a container"},
		"shared":       {0, "start skipped not free: a container"},
		"busy":         {0, "start skipped not free: used by process 7"},
		"reserved":     {0, "start skipped not free: reserved"},
		"taken":        {1, "start skipped no host has"},
		"hook":         {2, "start failed the hook"},
		"hang":         {2, "kernel failed after 45s"},
		"crash":        {2, "kernel failed .*exit code 2"},
		"preempted":    {2, "attribution skipped a queued container"},
		"stranger":     {2, "attribution failed .*no process"},
		"little":       {2, "attribution failed .*only 1 of"},
		"idle":         {2, "attribution failed .*no utilization"},
		"lingers":      {2, "release failed .*still has a process"},
		"leak":         {2, "release failed .*500 MiB"},
		"spins":        {2, "release failed .*90 %"},
		"MIG":          {2, "shares skipped .*MIG"},
		"small":        {2, "shares skipped .*too small"},
		"not enforced": {4, "shares failed .*the driver gave"},
		"unwatched":    {4, "shares failed .*has not stopped"},
		"neighbour":    {4, "shares failed .*neighbour did not go on"},
		"open":         {4, "isolation failed it has /dev/nvidia0"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &fakeHost{fault: fault, containers: map[string]cuda.Task{}}
			r := &run{cluster: h, read: h.read}
			r.testHost(t.Context())
			got, want := "", "^$"
			for _, s := range r.steps {
				if s.Result != protocol.StepPassed {
					got += fmt.Sprintln(s.Step, s.Result, s.Detail)
				}
			}
			if c.want != "" {
				want = "^" + c.want + ".*\n$"
			}
			if !regexp.MustCompile(want).MatchString(got) || h.created != c.created || len(h.containers) > 0 {
				t.Errorf("%s: %d containers were created, and %d are left: %q", fault, h.created, len(h.containers), got)
			}
		})
	}
}
