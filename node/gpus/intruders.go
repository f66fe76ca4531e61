package gpus

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// intrusion is a process on a GPU that it was not granted.
type intrusion struct {
	uuid string
	pid  int
}

// reportIntruders tells the owners of containers whose GPUs another program has used for [DoubtFor]. It takes and returns when
// each intrusion was first seen.
func (n *Inventory) reportIntruders(before map[intrusion]time.Time) map[intrusion]time.Time {
	state, now, seen := n.Cfg.Machine.GPUs(), time.Now(), map[intrusion]time.Time{}
	var impacts []ledger.Impact
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, g := range state.GPUs {
			holds := func(p *ledger.Placement) bool { return p.IsMade() && slices.Contains(p.Grant.GPUs, g.UUID) }
			isDrafted := map[string]bool{} // by account

			for _, process := range g.Processes {
				// The processes of a container that has just given the GPU back may take long to end.
				own := l.PlacementOf(process.Container)
				if process.Bystander() || own != nil && slices.Contains(own.Place().GPUs, g.UUID) {
					continue
				}
				key := intrusion{g.UUID, process.PID}
				seen[key] = cmp.Or(before[key], now)

				account, what := describeIntruder(l, n.Cfg.ID, &process)
				if now.Sub(seen[key]) < DoubtFor || isDrafted[account] {
					continue
				}
				isDrafted[account] = true
				for _, holder := range l.SelectOn(n.Cfg.ID, holds) {
					impacts = append(impacts, l.DraftReport(holder, protocol.ChangeGPUTaken, account, what, now)...)
				}
			}
		}
	})
	n.Notify(impacts)
	return seen
}

// describeIntruder returns the account that answers for a process, which may be unknown, and the process or its container in words.
func describeIntruder(l *ledger.Ledger, node string, p *gpu.Process) (account, what string) {
	if p.Container == "" {
		return p.User, fmt.Sprintf("%s (pid %d)", cmp.Or(p.Command, "a process"), p.PID)
	}
	if own := l.PlacementOf(p.Container); own != nil {
		return own.CountsFor(), "container " + own.Name
	}

	if n := l.Node(node); n != nil {
		if at := slices.IndexFunc(n.Observed.Containers, func(c ledger.UnmanagedContainer) bool { return c.ID == p.Container }); at >= 0 {
			return l.UnmanagedOwners()[p.Container], "container " + n.Observed.Containers[at].Name + " (not managed by ddocker)"
		}
	}
	return "", "the unknown container " + ledger.Short(p.Container)
}
