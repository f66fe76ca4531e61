package runner_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestANewLifeOfTheAgentRepeatsNeitherSignalNorAudit(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		s := ledger.See(h.Replica, (*ledger.Ledger).Settings)
		s.Limits = settings.Limits{settings.Everybody: {Grace: 5 * time.Second}}
		h.W.Propose(ledger.Command{Configure: &s})
		var signals, audits atomic.Int32
		h.Twin.HandleTerm(func(enginetest.Term) { signals.Add(1) })
		restart := func() {
			h.Crash()
			h.Cfg.Preempted = func(*ledger.Placement) { audits.Add(1) }
			h.Cfg.Activities = func(context.Context, string) (map[string]protocol.Activity, error) { return nil, nil }
			h.RunBackground()
		}
		restart()
		holder, _ := waiting(h)
		h.Start(holder)
		time.Sleep(5 * time.Second)
		p := ledger.See(h.Replica, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(holder) })
		h.W.Propose(ledger.Command{Terms: &ledger.Terms{Placement: p.ID, Spare: true}})
		victims := []ledger.Victim{{Placement: p.ID, Woke: p.Woke, Reason: ledger.ReasonSpare}}
		h.W.Propose(ledger.Command{Preempt: &ledger.Preempt{For: "waiter", Nodes: []string{h.ID}, Victims: victims}})
		h.W.Within(time.Minute, "it has its signal", func() bool { return signals.Load() > 0 })
		restart()
		h.W.Within(time.Hour, "it has made way", func() bool { return h.W.Placement(p.ID).WasPreempted() })
		if signals.Load() != 1 || audits.Load() != 1 {
			t.Errorf("it has got %d signals, and the audit log %d entries", signals.Load(), audits.Load())
		}
	}, "GPU-a")
}
