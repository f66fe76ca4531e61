package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// listSpace returns the file systems of all hosts.
func (a *Cluster) listSpace(ctx context.Context) []protocol.DiskSpace {
	hosts := a.Hosts.All()
	lists := make([][]protocol.DiskSpace, len(hosts))
	var asking sync.WaitGroup
	for i, host := range hosts {
		asking.Go(func() { lists[i] = a.readSpace(ctx, host) })
	}
	asking.Wait()
	return slices.Concat(lists...)
}

// readSpace returns the file systems of a host, or one entry that says why they are missing.
func (a *Cluster) readSpace(ctx context.Context, host fleet.Host) (list []protocol.DiskSpace) {
	err := fleet.ErrSilent
	if a.Cfg.Alive(host.ID) { // its engine need not answer
		err = a.readFromHost(ctx, host.ID, local.PathDiskSpace, &list)
	}
	switch {
	case err != nil:
		list = []protocol.DiskSpace{{Missing: "does not answer"}}
	case len(list) == 0:
		list = []protocol.DiskSpace{{Missing: "cannot measure its disks"}}
	}
	isClosed := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasFullDisk(host.ID) })
	for i := range list {
		list[i].Host, list[i].Closed = host.Name, isClosed
	}
	return list
}

// warnOfDiskBuffer names the hosts that a value of buffer.disk would close.
func (a *Cluster) warnOfDiskBuffer(buffer *int64) []string {
	var closed []string
	for _, n := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Nodes) {
		if d := a.describeDisk(n); buffer != nil && d.Total > 0 && d.Free < *buffer {
			closed = append(closed, n.Name)
		}
	}
	if len(closed) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(`"buffer" asks for %s of free disk space, so these hosts take no new work: %s`, units.BytesSize(float64(*buffer)), nameFirst(closed))}
}
