package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/crash"
	"ddocker/engine"
	"ddocker/files"
)

// backUp renews this host's copy of a container, and records how that has ended.
func (n *Node) backUp(due *ledger.Placement) error {
	if err := n.readLedger(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(n.Life)
	defer cancel(nil)
	p := n.beginPass(due, cancel)
	if p == nil {
		return nil
	}
	made, err := n.copyFiles(ctx, p)
	n.backups.mu.Lock()
	n.backups.pass, n.backups.swept = nil, nil
	n.backups.mu.Unlock()
	deposit := ledger.Deposit{Placement: p.ID, Keeper: p.Backup.Keeper, Asked: p.Backup.Asked, Copy: made}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		n.Log.Warn("no new backup", "container", p.Name, "err", err)
		deposit.Why, deposit.Unfit = err.Error(), isFinal(err)
	}
	_, err = n.record(ledger.Command{Deposit: &deposit})
	return err
}

// beginPass returns the placement if its copy is still due, and notes that it is being made.
func (n *Node) beginPass(due *ledger.Placement, cancel context.CancelCauseFunc) *ledger.Placement {
	all := &n.backups
	all.mu.Lock()
	defer all.mu.Unlock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if p := l.Placement(due.ID); n.mayCopy(l, p, due) && l.IsBackupDue(p, time.Now()) {
			all.pass, all.cancel = p, cancel
		}
	})
	return all.pass
}

// copyFiles makes the stage of a backup equal to its container. Until that is done, the stage is as it was.
func (n *Node) copyFiles(ctx context.Context, p *ledger.Placement) (*ledger.Copy, error) {
	began, stage, from := time.Now(), p.Backup.Keeper.Stage, files.Source{Node: p.Node, Container: p.Container}
	described, err := n.Cfg.Files.Describe(ctx, from)
	if err != nil {
		return nil, err
	}
	has, err := engine.ReadMakeup(described.Inspection)
	if err != nil {
		return nil, err
	}
	var made *ledger.Copy
	if n.Cfg.Log.View(func(l *ledger.Ledger) { made, err = PlanCopy(l, p, &has) }); err != nil {
		return nil, err
	}
	if _, err := n.checkNoNamesakes(made.Volumes); err != nil { // the start of the copy asks again
		return nil, err
	}
	parts := partsOf(&ledger.Migration{Volumes: made.Volumes})
	size, err := n.Cfg.Files.Measure(ctx, from, parts)
	if err != nil {
		return nil, err
	}
	if err := n.Cfg.Files.CheckRoom(ctx, stage, size); err != nil {
		return nil, err
	}
	if _, err := n.Images.ProvideFrom(ctx, p, described.Image, p.Node); err != nil {
		return nil, err
	}
	n.Cfg.Crash.At(crash.BackupBegun)
	sent, err := n.Cfg.Files.Pull(ctx, files.Pull{Stage: stage, From: from, Parts: parts, Atomic: true})
	if err != nil {
		return nil, err
	}
	if _, err := n.Images.ProvideFrom(ctx, p, described.Image, p.Node); err != nil { // only a recorded copy protects its image
		return nil, err
	}
	n.Cfg.Crash.At(crash.BackupCopied)
	n.Log.Info("backup made", "container", p.Name, "bytes", size.Bytes(), "received", sent)
	made.Took, made.Bytes, made.Image = time.Since(began), size.Bytes(), described.Image
	return made, nil
}

// PlanCopy decides which volumes go into the copy of a container. One that is in the last copy stays there, even if another
// container has mounted it since.
func PlanCopy(l *ledger.Ledger, p *ledger.Placement, has *engine.Makeup) (*ledger.Copy, error) {
	switch {
	case has.AutoRemove:
		return nil, errors.New("it runs with --rm, so it goes with its files when it ends")
	case has.Joins:
		return nil, errors.New("it has the network, the processes, the volumes or a link of another container, so a copy could not start")
	}
	made, last := &ledger.Copy{Restart: has.Restart, Binds: has.Binds}, p.Backup.Copy
	for _, at := range slices.Sorted(maps.Keys(has.Volumes)) {
		v := ledger.MountedVolume{Name: has.Volumes[at], At: at}
		o, named := l.Object(ledger.Volume, v.Name), slices.Contains(p.Volumes, v.Name)
		switch {
		case named && o == nil:
			return nil, fmt.Errorf(`volume %s is missing on its host: see "ddocker doctor"`, v.Name)
		case named && (o.Cache || hasDevice(o)): // each host has its own, or mounts the same
		case named && len(l.UsersOf(o)) == 1, !named && engine.AnonymousName.MatchString(v.Name), last != nil && slices.Contains(last.Volumes, v):
			made.Volumes = append(made.Volumes, v)
		default:
			made.Shared = append(made.Shared, v)
		}
	}
	return made, nil
}

// hasDevice reports whether a volume of the local driver is mounted from elsewhere.
func hasDevice(o *ledger.Object) bool {
	var spec struct{ DriverOpts map[string]string }
	return json.Unmarshal(o.Spec, &spec) == nil && spec.DriverOpts["device"] != ""
}
