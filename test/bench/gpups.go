package main

import (
	"context"
	"fmt"
	"log/slog"

	"ddocker/api"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/machine/gpu"
	"ddocker/machine/usage"
	"ddocker/sched"
)

const (
	// gpusPerHost is the number of GPUs on each host. Each GPU has a container.
	gpusPerHost = 8
	// gpuBusy is the utilization of each GPU, in percent.
	gpuBusy = 42
	// queuedPerHost is the length of the queue, for each host.
	queuedPerHost = 5
	// slowGPUs is the highest allowed ratio between lists with and without GPUs, or a queue for them.
	slowGPUs = 1.2
)

// gpuPs measures what GPUs, and a queue for them, add to the time of a list of containers. It alternates between three
// fleets that differ only in these. Every host answers through its own agent.
func (b *bench) gpuPs(ctx context.Context) error {
	var took [3]sample
	var fleets [3]*mockedFleet
	for i, gpus := range []int{0, gpusPerHost, gpusPerHost} {
		f, err := newFleet(ctx, b.manyHosts(), gpus)
		if err != nil {
			return err
		}
		defer f.stop()
		f.behindAgents()
		fleets[i] = f
	}
	queued := queuedPerHost * b.manyHosts()
	if err := fleets[2].enqueue(ctx, queued); err != nil {
		return err
	}
	for i := range 3*b.n + 1 {
		for side, f := range fleets {
			if err := f.ps(&took[side]); err != nil {
				return err
			}
		}
		if i == 0 { // the first round warms up
			took = [3]sample{}
		}
	}
	told := fmt.Sprintf(`"Utilization":%d`, gpuBusy)
	if err := fleets[1].list(new(sample), "/v1.41/containers/json?all=1", told, b.manyHosts()*gpusPerHost); err != nil {
		return err
	}
	what := fmt.Sprintf("docker ps -a, %d hosts × %d containers: with ÷ without %d GPUs a host", b.manyHosts(), perHost, gpusPerHost)
	b.ratio(what, took[1], took[0], slowGPUs)
	b.ratio(fmt.Sprintf("  with ÷ without %d queued containers", queued), took[2], took[1], slowGPUs)
	return nil
}

// behindAgents makes every host answer through an agent, which knows the host's GPUs.
func (f *mockedFleet) behindAgents() {
	for _, s := range f.hosts {
		s.agent = api.New(fleet.Config{
			Config: local.Config{
				Self: s.id, Name: s.name, Log: f.log, Engine: s.engine, Logger: slog.New(slog.DiscardHandler),
				GPUs: s.state(f.gpus), Usage: f.newMeter(s),
			},
			Version: "bench",
		}).ForNodes()
	}
}

// newMeter returns a meter for a host. It counts no hours, so it needs no directory.
func (f *mockedFleet) newMeter(s *mocked) *usage.Meter {
	return usage.NewMeter("", s.id, f.log.View, s.state(f.gpus), s.engine, slog.New(slog.DiscardHandler))
}

// gpus returns the first n GPUs of the host, as in the ledger.
func (s *mocked) gpus(n int) (gpus []sched.GPU) {
	for i := range n {
		gpus = append(gpus, sched.GPU{UUID: fmt.Sprintf("GPU-%s-0000-0000-%012x", s.id, i), Index: fmt.Sprint(i), Model: "NVIDIA TITAN Xp"})
	}
	return gpus
}

// state returns what the host's driver reports about its first n GPUs.
func (s *mocked) state(n int) func() gpu.State {
	state := gpu.State{Known: true}
	for _, g := range s.gpus(n) {
		state.GPUs = append(state.GPUs, gpu.GPU{UUID: g.UUID, Index: g.Index, Model: g.Model, Utilization: gpuBusy})
	}
	return func() gpu.State { return state }
}
