package host

import (
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

// measureEvery is a multiple of SampleEvery, so that the agent wakes up no more often.
const measureEvery = 2 * SampleEvery

// WatchDisks closes and opens this host by its free space, until ctx ends.
func (n *Host) WatchDisks(ctx context.Context) {
	for {
		n.ReportDisks(ctx)
		if !clock.Tick(ctx, measureEvery) {
			return
		}
	}
}

// relieveEvery bounds the cost of looking for spare copies on a disk that stays short.
const relieveEvery = time.Minute

// RelieveDisks evicts spare copies from short disks until ctx ends: regularly, and at once when this host closes.
func (n *Host) RelieveDisks(ctx context.Context) {
	var due time.Time
	var wasFull bool
	for clock.Tick(ctx, SampleEvery) {
		isFull := n.IsDiskFull()
		hasClosed := isFull && !wasFull
		wasFull = isFull

		if hasClosed || !time.Now().Before(due) {
			n.Cfg.Room.Relieve(ctx)
			due = time.Now().Add(relieveEvery)
		}
	}
}

// ReliableOthers returns the other holders of a copy on which an eviction here may rely: they count, and they answer.
func (n *Host) ReliableOthers(l *ledger.Ledger, holders []string) []string {
	hosts := n.CopyHosts(l)
	return slices.DeleteFunc(slices.Clone(holders), func(node string) bool {
		return node == n.Cfg.ID || !hosts.Counts(node) || !hosts.Serves(node)
	})
}

// ReportDisks measures the disks now, and returns what they lack. If that is news, it first tells the ledger.
func (n *Host) ReportDisks(ctx context.Context) protocol.DiskShortage {
	if n.Cfg.Disks.Locate(ctx) != nil && len(n.Cfg.Disks.Read()) == 0 {
		return "" // nothing was measured, so a full host stays closed
	}
	var self *ledger.Node
	var rule disk.Rule
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		self, rule = l.Node(n.Cfg.ID), disk.Rule{Buffer: l.Settings().Buffer.Disk}
	})
	full := rule.Fullest(n.Cfg.Disks.Read(), self.DiskShortage())
	now := rule.Shortage(full.Space, self.DiskShortage())
	if self == nil || now == self.DiskShortage() {
		return now
	}
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{ReportDisk: &ledger.ReportDisk{Node: n.Cfg.ID, Shortage: now}})
	if err == nil {
		err = n.Cfg.Log.Wait(ctx, index)
	}
	switch {
	case err != nil:
		n.Log.Debug("the state of the disks is not reported yet", "err", err)
		return now
	case now == "":
		n.Log.Info("the disks have free space again")
	default:
		n.Log.Warn("this host takes no new work: a disk is full", "path", full.Path, "lacks", now, "free", full.Free)
	}
	n.Kick() // renews the ballast, and corrects the engine's list
	return now
}

// ConfirmFullDisk measures the disks now, and reports whether one is full and the ledger says so.
func (n *Host) ConfirmFullDisk(ctx context.Context) bool {
	return n.ReportDisks(ctx) != "" && n.IsDiskFull()
}

// IsDiskFull reports whether the ledger says that a disk of this host is full.
func (n *Host) IsDiskFull() bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasFullDisk(n.Cfg.ID) })
}

// IsDiskExhausted reports whether a disk is so full now that the engine may fail at any request.
func (n *Host) IsDiskExhausted() bool {
	return slices.ContainsFunc(n.Cfg.Disks.Read(), func(d disk.Disk) bool {
		return d.Total > 0 && d.Free < min(1<<20, d.Total/100) || d.TotalFiles > 0 && d.FreeFiles < 100
	})
}
