package create

import (
	"context"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// A host whose engine starts no containers would stay the emptiest, and so get every new one. A failed start
// proves nothing, because most are mistakes of users. It only makes the node start a trial container of its own.

// StartTrialEvery is the shortest pause between two trials in the background. An unschedulable host is tried that often.
const StartTrialEvery = 10 * time.Second

// starts is what is known of the engine's ability to start containers.
type starts struct {
	trying host.Mutex // held during a trial
	// fault is the result of the last trial that had one, or nil if there was none in this life of the agent.
	fault atomic.Pointer[string]
}

// StartsLoop makes a trial after each doubt, and again and again while the host is unschedulable, until ctx ends.
func (n *Creator) StartsLoop(ctx context.Context) {
	for {
		select {
		case <-n.Cfg.Engine.Doubts():
		case <-ctx.Done():
			return
		}
		if !n.Cfg.Engine.Doubted() && n.StartFault() == "" {
			continue // a user's container has started meanwhile, which shows as much as a trial
		}
		n.TryStarts(ctx)
		if !clock.Sleep(ctx, StartTrialEvery) {
			return
		}
	}
}

// TryStarts makes a trial, and reports whether the host starts no containers. If so, it has told the cluster that the
// host is unschedulable, or that its disk is full.
func (n *Creator) TryStarts(ctx context.Context) (closed bool) {
	if n.starts.trying.Acquire(ctx) != nil {
		return false
	}
	defer n.starts.trying.Release()
	was, began := n.StartFault(), time.Now()
	fault, err := n.Cfg.Engine.TryStart(ctx)
	if fault != "" && was == "" && time.Since(began) < StartTrialEvery { // one quick failure may be an accident
		fault, err = n.Cfg.Engine.TryStart(ctx)
	}
	// The measurements open a full host again, so it needs no more trials. An earlier fault of another kind stays.
	if fault != "" && (was == "" || engine.LacksSpace(was)) && n.ConfirmFullDisk(ctx) {
		n.starts.fault.Store(new(""))
		if was != "" {
			n.Kick()
		}
		return true
	}
	if fault = host.ShortenFault(fault); err != nil || host.SameFault(fault, was) {
		fault = was // the log gets no new entry
	}
	n.starts.fault.Store(&fault)
	switch {
	case err != nil:
		n.Log.Debug("could not test whether the Docker Engine starts containers", "err", err)
	case fault == "" && was != "":
		n.Log.Info("the Docker Engine starts containers again")
		n.GPUs.RepeatTrial()
		n.Kick() // makes the host schedulable
	case fault != was:
		n.Log.Error("this host takes no containers: its Docker Engine starts none", "why", fault)
		ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
		defer cancel()
		n.CloseToNew(ctx, host.StartsNothing+fault)
		n.Kick() // tells the cluster if that has failed
	}
	if fault != "" {
		n.Cfg.Engine.Doubt()
	}
	return fault != ""
}

// StartFault returns why the engine starts no containers, or "" if nothing is known against it. Until the first
// trial in a life of the agent, that is what the ledger says.
func (n *Creator) StartFault() string {
	if fault := n.starts.fault.Load(); fault != nil {
		return *fault
	}
	fault := ""
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			fault = host.StartFaultIn(m.Observed.Unschedulable)
		}
	})
	if fault != "" {
		n.Cfg.Engine.Doubt()
	}
	return fault
}

// UnschedulableForStarts returns why the host takes no containers as far as trials show, or "".
func (n *Creator) UnschedulableForStarts() string {
	if fault := n.StartFault(); fault != "" {
		return host.StartsNothing + fault
	}
	return ""
}
