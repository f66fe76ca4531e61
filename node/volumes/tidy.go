package volumes

import (
	"context"
	"errors"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// stageLife is how long the files of an aborted transfer wait for the next one.
const stageLife = time.Hour

// tidy puts in order what transfers have left of a volume: its sealed files, and its stage.
func (n *Volumes) tidy(stage, volume string) error {
	if err := n.CatchUp(); err != nil {
		return err
	}
	var err error
	if volume != "" {
		err = errors.Join(n.Objects.SettleSealed(n.Life, volume), n.Cfg.Files.Tidy(n.Life, volume))
	}
	if !n.listNeededStages()[stage] {
		err = errors.Join(err, n.Cfg.Files.Drop(n.Life, stage, files.DropScratch))
	}
	return err
}

// listNeededStages returns the stages of the volumes that are moving here, or were a short time ago.
func (n *Volumes) listNeededStages() map[string]bool {
	needed := map[string]bool{}
	for _, o := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.Objects(ledger.Volume) }) {
		last := o.Transferred
		mayResume := last != nil && last.Reason != "" && last.To == n.Cfg.Name && time.Since(last.At) < stageLife
		if mayResume || o.Transfer != nil && o.Transfer.To == n.Cfg.ID {
			needed[StageName(o.Name)] = true
		}
	}
	return needed
}

// SweepVolumes finds what a crash or a failure has left of transfers, and begins to tidy it up. Stages are those of this host. The
// ledger must have been read.
func (n *Volumes) SweepVolumes(stages []string) error {
	placeholders, err := n.Cfg.Files.Placeholders(n.Life)
	var needed map[string]bool
	n.mu.Lock()
	for name, p := range placeholders {
		if p.Sealed != 0 || p.Untidy {
			n.begin(StageName(name), name, 0)
		}
	}
	for _, stage := range stages {
		if !strings.HasPrefix(stage, stagePrefix) {
			continue
		}
		if needed == nil {
			needed = n.listNeededStages()
		}
		if !needed[stage] {
			n.begin(stage, "", 0)
		}
	}
	n.mu.Unlock()
	return errors.Join(err, n.Objects.SetStrandedAside(n.Life), n.Objects.SettlePlaceholders(n.Life, placeholders))
}

// EndLoans tidies the placeholders at the agent's start. It needs no leader: plain docker could start a container on one that
// a crash has left lent.
func (n *Volumes) EndLoans(ctx context.Context) {
	for n.Cfg.Files != nil {
		placeholders, err := n.Cfg.Files.Placeholders(ctx)
		for name, p := range placeholders {
			if p.Untidy {
				err = errors.Join(err, n.Cfg.Files.Tidy(ctx, name))
			}
		}
		if err == nil || !clock.Sleep(ctx, host.RetryEvery) {
			return
		}
	}
}

// SettleAfterLeaving unseals or deletes all sealed files, for a host that has left its cluster by itself. If the host was
// removed, its replica does not know whether they have arrived, so they stay until it joins again.
func (n *Volumes) SettleAfterLeaving(ctx context.Context, left bool) {
	placeholders, err := n.Cfg.Files.Placeholders(ctx)
	for name, p := range placeholders {
		if p.Sealed != 0 && left {
			err = errors.Join(err, n.Objects.CarryOutFate(ctx, name, p.Sealed))
		}
		if now, _ := n.Cfg.Files.FindPlaceholder(ctx, name); now != nil && now.Sealed != 0 {
			n.Log.Warn(`a volume was moving away: until this host joins again, its files are in "_data.sealed-…" beside its mount point`, "volume", name)
		}
	}
	if err != nil {
		n.Log.Warn(`the files of volumes that were moving may be in "_data.sealed-…" beside their mount points`, "err", err)
	}
}

// KeepLeaving aborts the transfers from this host, which is about to leave by force. Its removal would abort them, too, but its
// replica may never show that, and the files would stay sealed.
func (n *Volumes) KeepLeaving() error {
	for _, o := range ledger.See(n.Cfg.Log, (*ledger.Ledger).Transferring) {
		if o.Transfer.From != n.Cfg.ID {
			continue
		}
		abort := &ledger.AbortTransfer{Volume: o.Name, Transfer: o.Transfer.ID, Why: "host " + n.Cfg.Name + " is leaving the cluster"}
		if _, err := n.Record(ledger.Command{AbortTransfer: abort}); ledger.ExceptRefusal(err) != nil { // refused after the switch
			return err
		}
	}
	return nil
}
