package selftest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/internal/clock"
	"ddocker/machine/gpu"
	"ddocker/machine/gpu/cuda"
	"ddocker/protocol"
	"ddocker/sched"
)

const (
	mib = 1 << 20
	// kernelMemory is what the kernel fills. In the smallest share it fills less, because CUDA itself needs much of that.
	kernelMemory, smallKernelMemory = 256 * mib, 16 * mib
	excessMemory                    = 2 * sched.MinShare
	// restingUtilization is what a GPU without processes may still show, in percent.
	restingUtilization = 10

	patience = 45 * time.Second // for each thing that a step waits for
	// The pause between two looks grows, because the audit log records each reading of a container's output.
	firstPause = 300 * time.Millisecond
)

// cluster is what the steps ask of the cluster.
type cluster interface {
	node(context.Context) (protocol.Node, error)
	create(ctx context.Context, task cuda.Task, share int64) (id string, err error)
	start(ctx context.Context, id string) error
	observe(ctx context.Context, id string) (observation, error)
	// remove works after the end of ctx, too. After an error, the sweep tries again.
	remove(ctx context.Context, id string) error
}

type processState struct {
	Running  bool
	ExitCode int
}

// observation is what a test container has done so far.
type observation struct {
	cuda.Status
	processState
	output              string // the first line that is no status
	preempted, outgrown bool
}

// fault returns why the container is not at work, or nil.
func (o observation) fault() error {
	switch {
	case o.preempted:
		return skip("a queued container has preempted the test")
	case o.Error != "":
		return errors.New(o.Error)
	case !o.Running:
		return fmt.Errorf("the test's program has ended with exit code %d: %s", o.ExitCode, cmp.Or(o.output, "it gave no reason"))
	}
	return nil
}

// skip is why a step cannot be tested.
type skip string

func (s skip) Error() string { return string(s) }

// pending is what a step still waits for.
type pending string

func (p pending) Error() string { return string(p) }

// await repeats check while its error is [pending].
func await(ctx context.Context, check func() error) error {
	end := time.Now().Add(patience)
	for pause := firstPause; ; pause += pause / 5 {
		err := check()
		if _, waits := errors.AsType[pending](err); !waits {
			return err
		}
		if time.Now().After(end) || !clock.Sleep(ctx, pause) {
			return fmt.Errorf("after %v, %w", patience, err)
		}
	}
}

// run is one test of a host.
type run struct {
	host       string
	cluster    cluster
	read       func() gpu.State
	steps      []protocol.GPUStep
	hasCreated bool
}

// record adds a step, and returns its result. Seen describes a success.
func (r *run) record(index string, name protocol.StepName, seen string, err error) protocol.StepResult {
	step := protocol.GPUStep{Host: r.host, GPU: index, Step: name, Result: protocol.StepPassed, Detail: seen}
	if err != nil {
		step.Result, step.Detail = protocol.StepFailed, strings.Join(strings.Fields(err.Error()), " ")
	}
	if _, skipped := errors.AsType[skip](err); skipped {
		step.Result = protocol.StepSkipped
	}
	r.steps = append(r.steps, step)
	return step.Result
}

// testHost takes one GPU at a time, so that users can have the others. It tests each kind of share once.
func (r *run) testHost(ctx context.Context) {
	state := r.read()
	if state.Reason != "" {
		r.record("", protocol.StepStart, "", skip(state.Reason))
	}
	testedShares := map[string]bool{}
	for _, g := range state.GPUs {
		offer, err := r.findFree(ctx, g.UUID)
		if err != nil {
			r.record(g.Index, protocol.StepStart, "", err)
			continue
		}
		r.hasCreated = true
		task := cuda.Task{UUID: g.UUID, Bus: g.Bus, Memory: kernelMemory}
		if r.testGPU(ctx, g.Index, task) && !testedShares[offer.Sharing] {
			seen, err := r.testShares(ctx, task)
			testedShares[offer.Sharing] = r.record(g.Index, protocol.StepShares, seen, err) != protocol.StepSkipped
		}
	}
	if r.hasCreated {
		r.record("", protocol.StepIsolation, "a container without --gpus sees no GPU", r.testWithoutGPU(ctx))
	}
}

// findFree returns what the cluster offers of a GPU, or a [skip] if the GPU is not free. The create has the last word.
func (r *run) findFree(ctx context.Context, uuid string) (offer protocol.NodeGPU, err error) {
	node, err := r.cluster.node(ctx)
	at := slices.IndexFunc(node.GPUs, func(g protocol.NodeGPU) bool { return g.UUID == uuid })
	switch {
	case err != nil:
		return offer, err
	case node.State != "alive":
		return offer, skip("the host is " + node.State)
	case node.Disk.Full != "":
		return offer, skip(`the host's disk is full, see "ddocker system df -v"`)
	case at < 0:
		return offer, skip(cmp.Or(node.Reason, "the GPU is not offered to the cluster yet"))
	}
	switch offer = node.GPUs[at]; {
	case offer.Closed != "":
		return offer, skip("not free: " + offer.Closed)
	case !offer.Free, offer.Shared > 0:
		return offer, skip(`not free: a container holds it, see "ddocker nvidia-smi"`)
	case offer.Reserved:
		return offer, skip("not free: reserved for a queued container")
	}
	return offer, nil
}

// testGPU runs the steps for a whole GPU, and reports whether none has failed.
func (r *run) testGPU(ctx context.Context, index string, task cuda.Task) bool {
	id, err := r.cluster.create(ctx, task, 0)
	if err != nil {
		r.record(index, protocol.StepStart, "", err)
		return false
	}
	if o, err := r.launch(ctx, id); err != nil {
		r.record(index, cmp.Or(o.Step, protocol.StepStart), "", err)
		r.cluster.remove(ctx, id)
		return false
	}
	r.record(index, protocol.StepIsolation, "the container sees only "+task.UUID, nil)
	r.record(index, protocol.StepKernel, fmt.Sprintf("%d MiB of results are right", task.Memory/mib), nil)

	busy, seen, err := r.testAttribution(ctx, id, task.UUID)
	r.cluster.remove(ctx, id)
	if r.record(index, protocol.StepAttribution, seen, err) != protocol.StepPassed {
		return false
	}
	err = await(ctx, func() error { return r.checkReleased(id, busy) })
	return r.record(index, protocol.StepRelease, "the agent has seen the container's use end", err) == protocol.StepPassed
}

// launch starts a container, and waits for its first round.
func (r *run) launch(ctx context.Context, id string) (observation, error) {
	if err := r.cluster.start(ctx, id); err != nil {
		return observation{}, err
	}
	return r.awaitRound(ctx, id, 1)
}

func (r *run) awaitRound(ctx context.Context, id string, round int) (o observation, err error) {
	err = await(ctx, func() (err error) {
		if o, err = r.cluster.observe(ctx, id); err != nil || o.Rounds >= round && o.Error == "" {
			return err
		}
		return cmp.Or(o.fault(), error(pending("a call into CUDA still hangs")))
	})
	return o, err
}

func (r *run) readGPU(uuid string) (gpu.GPU, error) {
	state := r.read()
	if at := slices.IndexFunc(state.GPUs, func(g gpu.GPU) bool { return g.UUID == uuid }); at >= 0 {
		return state.GPUs[at], nil
	}
	return gpu.GPU{}, pending("the agent cannot read the GPU: " + cmp.Or(state.Reason, "it is gone"))
}

func hasProcess(g gpu.GPU, container string) bool {
	return slices.ContainsFunc(g.Processes, func(p gpu.Process) bool { return p.Container == container })
}

// testAttribution returns the reading in which the container is at work.
func (r *run) testAttribution(ctx context.Context, id, uuid string) (g gpu.GPU, seen string, err error) {
	err = await(ctx, func() error {
		o, err := r.cluster.observe(ctx, id)
		if err = cmp.Or(err, o.fault()); err != nil {
			return err
		}
		if g, err = r.readGPU(uuid); err == nil {
			seen, err = judgeAttribution(g, id)
		}
		return err
	})
	return g, seen, err
}

// judgeAttribution accepts readings that the driver does not offer, as for a MIG device, but names them.
func judgeAttribution(g gpu.GPU, id string) (seen string, err error) {
	memory, known := g.MemoryOf(id)
	utilization := g.UtilizationOf(id)
	switch {
	case !hasProcess(g, id):
		return "", pending("the agent sees no process of the container on the GPU")
	case known && memory < kernelMemory:
		return "", pending(fmt.Sprintf("the agent sees only %d of the container's %d MiB", memory/mib, kernelMemory/mib))
	case utilization == 0:
		return "", pending("the agent sees no utilization, so a working container would count as idle")
	}
	seen = fmt.Sprintf("the container uses %d MiB", memory/mib)
	if !known {
		seen = "the container has a process, whose memory the driver does not report"
	}
	if utilization == gpu.Unread {
		return seen + "; the driver reports no utilization", nil
	}
	return fmt.Sprintf("%s, at %d %% utilization", seen, utilization), nil
}

// checkReleased judges the GPU's totals only while no other process could account for them.
func (r *run) checkReleased(id string, busy gpu.GPU) error {
	g, err := r.readGPU(busy.UUID)
	switch {
	case err != nil:
		return err
	case hasProcess(g, id):
		return pending("the removed container still has a process on the GPU")
	case len(g.Processes) > 0:
		return nil
	case !g.Unified && !g.KernelManaged && g.Used >= max(busy.Used, kernelMemory):
		return pending(fmt.Sprintf("%d MiB are still in use without a process", g.Used/mib))
	case g.Utilization > restingUtilization:
		return pending(fmt.Sprintf("the utilization is still %d %% without a process", g.Utilization))
	}
	return nil
}

// testShares lets a container outgrow the smallest share. Its neighbour's share is all the rest of the GPU, so that no
// user's container comes to run beside it.
func (r *run) testShares(ctx context.Context, task cuda.Task) (seen string, err error) {
	offer, err := r.findFree(ctx, task.UUID)
	switch {
	case err != nil:
		return "", err
	case offer.WhyUnshared != "":
		return "", skip("the GPU takes no shares: " + offer.WhyUnshared)
	case offer.FreeForShares < 2*sched.MinShare+excessMemory:
		return "", skip("the GPU is too small to tell a share's limit from full memory")
	}
	neighbour, err := r.cluster.create(ctx, task, offer.FreeForShares-sched.MinShare*3/2) // what stays is less than any share
	if err != nil {
		return "", err
	}
	defer r.cluster.remove(ctx, neighbour)
	task.Memory, task.Excess = smallKernelMemory, excessMemory
	greedy, err := r.cluster.create(ctx, task, sched.MinShare)
	if err != nil {
		return "", err
	}
	defer r.cluster.remove(ctx, greedy)

	if _, err := r.launch(ctx, neighbour); err != nil {
		return "", err
	}
	o, err := r.launch(ctx, greedy)
	switch {
	case err != nil:
	case o.Refused:
		seen = "the driver refused 2 GiB to a share of 1 GiB"
	case offer.Sharing == string(sched.SharingEnforced):
		err = errors.New("shares count as enforced, but the driver gave 2 GiB to a share of 1 GiB")
	default:
		seen, err = "the agent stopped a share of 1 GiB that took 2 GiB", r.awaitOutgrown(ctx, greedy)
	}
	if err != nil {
		return "", err
	}
	if o, err = r.cluster.observe(ctx, neighbour); err == nil {
		_, err = r.awaitRound(ctx, neighbour, o.Rounds+1)
	}
	if err != nil {
		return "", fmt.Errorf("%s, but its neighbour did not go on: %w", seen, err)
	}
	return seen + ", and its neighbour went on", nil
}

func (r *run) awaitOutgrown(ctx context.Context, id string) error {
	return await(ctx, func() error {
		switch o, err := r.cluster.observe(ctx, id); {
		case err != nil, o.outgrown:
			return err
		case o.preempted, o.Error != "":
			return o.fault()
		}
		return pending("the agent has not stopped a share of 1 GiB that took 2 GiB")
	})
}

func (r *run) testWithoutGPU(ctx context.Context) error {
	id, err := r.cluster.create(ctx, cuda.Task{}, 0)
	if err != nil {
		return err
	}
	defer r.cluster.remove(ctx, id)
	_, err = r.launch(ctx, id)
	return err
}
