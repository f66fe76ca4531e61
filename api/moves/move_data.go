package moves

import (
	"context"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// measureData returns the size of the datasets that a target fetches for the move, and the disk space that they need at least. Other
// versions may share their files, and spare copies can be evicted. The target finds out the rest before the container is stopped.
func (m *planner) measureData(node string) (size, space int64) {
	staysStopped := m.p.Rests() && !m.asked.Start && !m.asked.Wait
	if len(m.p.Data) == 0 || staysStopped {
		return 0, 0
	}
	var usable int64
	m.Cfg.Log.View(func(l *ledger.Ledger) {
		names := map[string]bool{}
		for _, mount := range l.DataToFetch(m.p.Data, node) {
			size += l.Dataset(mount.ID).Content.Bytes
			names[mount.Name] = true
		}
		for _, d := range l.DatasetsOn(node) {
			if names[d.Name] || len(d.Nodes) > ledger.DatasetCopies {
				usable += d.Content.Bytes
			}
		}
	})
	return size, max(size-usable, 0)
}

// findFetch returns the dataset that a node is fetching for a container, and its progress. The name is empty if there is none.
func (a *Moves) findFetch(ctx context.Context, p *ledger.Placement, node string) (name string, progress protocol.Fetch) {
	lacking := a.DataToFetch(p.Data, node)
	if len(lacking) == 0 {
		return "", progress
	}
	for _, f := range a.ListFetches(ctx) {
		if f.ID == lacking[0].ID && f.Host == a.Hosts.Name(node) && f.Failure == "" {
			return lacking[0].Ref().String(), f
		}
	}
	return "", progress
}

// bringToBackupHost fetches the datasets that a restore needs, while the old container is still in service.
func (a *Moves) bringToBackupHost(ctx context.Context, p *ledger.Placement, host string) error {
	node := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(host) })
	if node == nil {
		return nil // the restore is refused
	}
	if err := a.BringData(ctx, p.Data, node.Node); err != nil {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`the backup of container %s was not restored: %v; "ddocker cp --from-backup" reads its files`, p.Name, err)}
	}
	return nil
}
