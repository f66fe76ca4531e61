package backups

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

// A host that leaves asks about maxAsked of its copies at a time, and waits originalTimeout for each holder.
const (
	maxAsked        = 32
	originalTimeout = 5 * time.Second
)

// WarnOfLeave says where this host's restore points stay when it leaves the cluster, or returns "" if it has none.
func (n *Backups) WarnOfLeave() string {
	var dirs []string
	for _, stranded := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.StrandedBackup { return l.PointsToEvacuate(n.Cfg.ID) }) {
		if dir := n.examine(stranded.Points[0].Stage).Dir; dir != "" {
			dirs = append(dirs, filepath.Dir(dir))
		}
	}
	if len(dirs) == 0 {
		return ""
	}

	slices.Sort(dirs)
	return fmt.Sprintf(`the restore points on %s stay in %s, and their owners get a notice. They cannot be read until the host joins again: `+
		`to keep them in the cluster, run "ddocker node drain %[1]s --move" before the host leaves`, n.Cfg.Name, strings.Join(slices.Compact(dirs), " and "))
}

// PrepareLeave brings the labels of this host's restore points up to date. Without force it refuses if a point is the last copy of its
// container or volume.
func (n *Backups) PrepareLeave(ctx context.Context, force bool) error {
	if err := n.sweep(); err != nil {
		n.Log.Warn("expired restore points may stay on this host", "err", err)
	}
	if force {
		return nil
	}

	has, err := n.Cfg.Files.Stages()
	if err == nil && len(has) > 0 {
		err = n.ReadLedger()
	}
	if err != nil {
		return err
	}
	copied := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []keptCopy { return listCopies(l, n.Cfg.ID) })
	copied = slices.DeleteFunc(copied, func(c keptCopy) bool { return laneOf(c.of) == laneBare || !slices.Contains(has, c.Stage) })
	shown := make([]bool, len(copied))
	var asking sync.WaitGroup
	var next atomic.Int64
	for range maxAsked {
		asking.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(copied); i = int(next.Add(1)) - 1 {
				shown[i] = n.isShown(ctx, copied[i].of)
			}
		})
	}
	asking.Wait()
	names, busy := map[ledger.Kind][]string{}, map[ledger.Kind][]string{}
	for i, c := range copied {
		is := c.of.Thing()
		if shown[i] && c.Copy == c.of.Copying().LastConsistent && c.Loss != ledger.CopyMissing && c.Node == n.Cfg.ID {
			busy[is.Kind] = append(busy[is.Kind], is.Name)
		}
		if shown[i] {
			continue
		}
		if p, ok := c.of.(*ledger.Placement); ok {
			is.Name = ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.CopyRef(p) })
		}
		if c.Node == n.Cfg.ID && !slices.Contains(names[is.Kind], is.Name) {
			names[is.Kind] = append(names[is.Kind], is.Name)
		}
	}
	for _, of := range []struct {
		kind          ledger.Kind
		restore, idle string
	}{
		{ledger.KindContainer, "ddocker start --from-backup", "each container is stopped or writes nothing"},
		{ledger.Volume, "ddocker volume restore", "no container writes to the volume"},
	} {
		if len(names[of.kind]) > 0 {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`host %s has the backups of %ss that no reachable host has (%s): wait for their hosts, or restore each with "%s NAME" and move it away. `+
					`With --force the backups stay in Docker's "ddocker-stages" directories on this host, and cannot be restored until the host joins again`,
				n.Cfg.Name, of.kind, strings.Join(names[of.kind], ", "), of.restore)}
		}
		if len(busy[of.kind]) > 0 {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`host %s has the last consistent backups of %ss (%s): drain the host, and run "%s NAME now" while %s. `+
					`With --force these backups stay in Docker's "ddocker-stages" directories on this host`,
				n.Cfg.Name, of.kind, strings.Join(busy[of.kind], ", "), ledger.BackupCommand(of.kind), of.idle)}
		}
	}
	return nil
}

// isShown reports whether the holder of a subject, which may be lost, has all its files now.
func (n *Backups) isShown(ctx context.Context, s ledger.Subject) bool {
	if !n.Cfg.Peers.Alive(s.Holder()) { // each of its many copies would wait
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()
	if o, ok := s.(*ledger.Object); ok {
		if now := n.Objects.Object(ledger.Volume, o.Name); now == nil || now.Index != o.Index {
			return false
		}
		facts, err := n.Cfg.Files.ExamineVolume(ctx, o.Home, o.Name, -1)
		return err == nil && o.Backup.IsOf(o.Home, facts.Identity)
	}
	p := s.(*ledger.Placement)
	if !p.IsMade() || p.IsRestoring() || ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasLastCopyOfVolume(p) }) {
		return false
	}
	_, err := n.Cfg.Files.Describe(ctx, files.Source{Node: p.Node, Container: p.Container})
	return err == nil
}
