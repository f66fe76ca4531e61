package selftest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/protocol"
)

const (
	// label marks the test's image and containers, and namePrefix begins the containers' names.
	label      = "ddocker.gpu-test"
	namePrefix = "ddocker-doctor-"
	sweepRetry = 5 * time.Second
)

// Tester tests the GPUs of one host. It is safe for concurrent use.
type Tester struct {
	host    string
	engine  *engine.Engine
	read    func() gpu.State
	testing host.Mutex    // held during a test or a sweep
	ended   chan struct{} // a test has ended
}

// New returns a Tester for the host with this name. Read returns the agent's latest reading.
func New(name string, e *engine.Engine, read func() gpu.State) *Tester {
	return &Tester{host: name, engine: e, read: read, testing: make(host.Mutex, 1), ended: make(chan struct{}, 1)}
}

// Test tests the free GPUs, after any test that is running. It cleans up even if ctx ends.
func (t *Tester) Test(ctx context.Context, api http.Handler) []protocol.GPUStep {
	if t.testing.Acquire(ctx) != nil {
		return nil
	}
	defer t.testing.Release()
	// An engine may finish an import that was cancelled, so the import is awaited.
	image := sync.OnceValues(func() (string, error) { return importImage(context.WithoutCancel(ctx), t.engine) })
	r := &run{host: t.host, read: t.read, cluster: &client{api: api, host: t.host, image: image}, steps: []protocol.GPUStep{}}
	r.testHost(ctx)
	if !r.hasCreated {
		return r.steps
	}
	if err := t.sweep(context.WithoutCancel(ctx), api); err != nil {
		r.record("", protocol.StepCleanup, "", fmt.Errorf("%w; the agent keeps trying", err))
	}
	select {
	case t.ended <- struct{}{}:
	default:
	}
	return r.steps
}

// Run removes what a crash or a failed cleanup has left, until ctx ends. The API must serve an administrator.
func (t *Tester) Run(ctx context.Context, api http.Handler) {
	late := time.NewTimer(gpus.LateTrial) // the engine may still work on a request whose end the agent did not see
	defer late.Stop()
	for t.testing.Acquire(ctx) == nil {
		err := t.sweep(ctx, api)
		t.testing.Release()
		if err != nil && clock.Sleep(ctx, sweepRetry) {
			continue
		}
		select {
		case <-t.ended:
			late.Reset(gpus.LateTrial)
		case <-late.C:
		case <-ctx.Done():
			return
		}
	}
}

func (t *Tester) sweep(ctx context.Context, api http.Handler) error {
	containers, images, err := t.engine.ListLabelled(ctx, label, namePrefix)
	for _, id := range containers {
		err = errors.Join(err, (&client{api: api}).remove(ctx, id))
	}
	for _, id := range images {
		if _, failed := t.engine.RemoveImage(ctx, id, false); !engine.IsNotFound(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
