package outputs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

const (
	// lookPause is the least time between two looks at the ledger. While a version is pending, lookEvery is the most.
	lookPause = 200 * time.Millisecond
	lookEvery = time.Second
	// maxCollecting is how many versions a host collects at a time.
	maxCollecting = 4
	// maxTries bounds the tries while a live host does not deliver a member's files. The pauses double from a second, to four minutes in all.
	maxTries = 9
	// maxFailure bounds a failure in the ledger, in characters.
	maxFailure = 600
)

// Collector makes the versions for which this host is the best.
type Collector struct {
	*fleet.Fleet
}

// work is a task that has begun.
type work struct {
	basis  string
	cancel context.CancelFunc
	done   atomic.Bool
}

// Run works until ctx ends.
func (a *Collector) Run(ctx context.Context) {
	var working sync.WaitGroup
	defer working.Wait()
	begun := map[string]*work{}
	for looked := time.Now(); clock.Sleep(ctx, lookPause-time.Since(looked)); {
		looked = time.Now()
		maps.DeleteFunc(begun, func(_ string, w *work) bool { return w.done.Load() })
		var tasks map[string]task
		var tick <-chan time.Time
		changed := a.Cfg.Log.Changed()
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if len(l.PendingOutputs()) > 0 { // they also depend on gossip and on the time
				tick = time.After(lookEvery)
				tasks = planTasks(l, l.Progress(time.Now(), a.IsMachineSilent), a.Cfg.Self, a.Gone)
			}
		})
		for id, w := range begun {
			if tasks[id].Basis != w.basis {
				w.cancel()
			}
		}
		for _, id := range slices.Sorted(maps.Keys(tasks)) {
			if t := tasks[id]; begun[id] == nil && (len(begun) < maxCollecting || len(t.Sources) == 0) {
				ctx, cancel := context.WithCancel(ctx)
				w := &work{basis: t.Basis, cancel: cancel}
				begun[id] = w
				working.Go(func() {
					defer w.done.Store(true)
					defer cancel()
					a.carryOut(ctx, t)
				})
			}
		}
		select {
		case <-changed:
		case <-tick:
		case <-ctx.Done():
		}
	}
}

// carryOut makes or removes the version, or records why not. If the ledger does not take the result, the task is planned again.
func (a *Collector) carryOut(ctx context.Context, t task) {
	if a.Cfg.Log.Read(ctx) != nil { // without a leader, the files would be copied in vain
		return
	}
	failed := &ledger.FailOutput{Node: a.Cfg.Self, ID: t.version.ID, Basis: t.Basis, Failure: t.Failure}
	command := ledger.Command{FailOutput: failed}
	switch {
	case t.isUnwanted:
		command = ledger.Command{RemoveDataset: &ledger.RemoveDataset{IDs: []string{t.version.ID}}}
	case t.Failure == "":
		err := a.collectPatiently(ctx, t)
		if err == nil || ctx.Err() != nil {
			return
		}
		a.Log.Warn("cannot collect a job's output", "dataset", t.version.Ref(), "err", err)
		if !isFaultOfHost(err) || t.isLastHost {
			failed.Failure = fmt.Sprintf("%.*s", maxFailure, err)
			failed.NamesFiles = !errors.Is(err, errNoPath) // the output's own path is no secret
		}
	}
	if _, err := a.Decide(ctx, command); err != nil {
		a.Log.Debug("cannot record the end of a job's output", "dataset", t.version.Ref(), "err", err)
	}
}

func (a *Collector) collectPatiently(ctx context.Context, t task) error {
	for try := 0; ; try++ {
		err := a.collect(ctx, t)
		if !mayPass(err) || try+1 == maxTries || !clock.Sleep(ctx, time.Second<<try) {
			return err
		}
	}
}
