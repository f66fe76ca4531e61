package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

// originalTimeout is how long a host that leaves waits for the holders of its copies.
const originalTimeout = 5 * time.Second

// FindLastCopies returns the stages that this host must keep when it leaves the cluster, because no new copy could replace them.
// Without force it refuses if the cluster could still start one of them.
func (n *Backups) FindLastCopies(ctx context.Context, force bool) (stages []string, err error) {
	has, err := n.Cfg.Files.Stages()
	if err == nil && len(has) > 0 {
		err = n.ReadLedger()
	}
	if err != nil {
		return nil, err
	}
	copied := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []keptCopy { return listCopies(l, n.Cfg.ID) })
	copied = slices.DeleteFunc(copied, func(c keptCopy) bool { return c.of.Backup == nil || !slices.Contains(has, c.Stage) })
	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()
	shown := make([]bool, len(copied))
	var asking sync.WaitGroup
	for i, c := range copied {
		asking.Go(func() { shown[i] = n.isShown(ctx, c.of) })
	}
	asking.Wait()
	var names, busy []string
	for i, c := range copied {
		if shown[i] && c.Copy == c.of.Backup.Sound && c.Loss != ledger.CopyMissing && c.Node == n.Cfg.ID {
			stages, busy = append(stages, c.Stage), append(busy, c.of.Name)
		}
		if shown[i] {
			continue
		}
		ref := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.CopyRef(c.of) })
		if stages = append(stages, c.Stage); c.Node == n.Cfg.ID && !slices.Contains(names, ref) {
			names = append(names, ref)
		}
	}
	if len(names) > 0 && !force {
		return nil, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`host %s has the backups of containers that no reachable host has (%s): wait for their hosts, or restore each with "ddocker start --from-backup NAME" and move it away. `+
				`With --force the backups stay in Docker's "ddocker-stages" directories on this host, and cannot be restored until the host joins again`, n.Cfg.Name, strings.Join(names, ", "))}
	}
	if len(busy) > 0 && !force {
		return nil, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`host %s has the last consistent backups of containers (%s): drain the host, and run "ddocker backup NAME now" while each container is stopped or writes nothing. `+
				`With --force these backups stay in Docker's "ddocker-stages" directories on this host`, n.Cfg.Name, strings.Join(busy, ", "))}
	}
	return stages, nil
}

// isShown reports whether the holder of a placement, which may be lost, has its container and its volumes now.
func (n *Backups) isShown(ctx context.Context, p *ledger.Placement) bool {
	if !p.IsMade() || p.IsReviving() || ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasLastCopyOfVolume(p) }) {
		return false
	}
	_, err := n.Cfg.Files.Describe(ctx, files.Source{Node: p.Node, Container: p.Container})
	return err == nil
}
