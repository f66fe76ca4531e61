package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// logsTimeout is how long a host may take to look at the log files of its containers.
const logsTimeout = 15 * time.Second

// hostDisk is what one engine keeps. Sizes are in bytes; -1 means that the engine does not know one.
type hostDisk struct {
	LayersSize int64 // of all images, each layer once
	Images     []struct {
		ID               string
		Size, SharedSize int64
	}
	Containers []struct {
		ID     string
		Names  []string
		SizeRw int64
		Mounts []struct{ Name string }
	}
	Volumes []struct {
		Name      string
		UsageData struct{ Size int64 }
	}
	BuildCache []struct {
		Size   int64
		Shared bool // with an image
	}
	logs map[string]int64 // by container ID
}

// disksByOwner gives the bytes in the engines' answers to their owners, and adds the logs.
func (a *Cluster) disksByOwner(c *fleet.Call, answers []fleet.Answer) protocol.Disks {
	disks, missing := make([]hostDisk, len(answers)), make([]string, len(answers))
	var asking sync.WaitGroup
	for i, one := range answers {
		asking.Go(func() { disks[i], missing[i] = a.readDisk(c.Context(), one) })
	}
	asking.Wait()
	all, sees := protocol.Disks{Rows: []protocol.DiskRow{}, Logs: []protocol.LogRow{}, Missing: []protocol.MissingUsage{}}, a.Visibility(c)
	for i, one := range answers {
		if missing[i] != "" {
			all.Missing = append(all.Missing, protocol.MissingUsage{Host: one.Name, Why: missing[i]})
		}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			rows, logs := disks[i].byOwner(l, one.Host)
			all.Rows, all.Logs = append(all.Rows, rows...), append(all.Logs, logs...)
		})
	}
	all.Rows = slices.DeleteFunc(all.Rows, func(r protocol.DiskRow) bool { return !sees(r.Owner) })
	all.Logs = slices.DeleteFunc(all.Logs, func(r protocol.LogRow) bool { return !sees(r.Owner) })
	slices.SortStableFunc(all.Logs, func(x, y protocol.LogRow) int { return cmp.Compare(y.Size, x.Size) })
	return all
}

// readDisk reads an engine's answer and asks its host for the logs. Missing says what the result lacks, as
// protocol.MissingUsage does.
func (a *Cluster) readDisk(ctx context.Context, one fleet.Answer) (d hostDisk, missing string) {
	if refusal, answered := errors.AsType[*wire.StatusError](one.Err); answered {
		a.Log.Debug("engine does not report its disk usage", "host", one.Name, "err", refusal) // it may name files of any user
		return d, "could not measure its files: try again"
	}
	if one.Err != nil || json.Unmarshal(one.Body, &d) != nil {
		return hostDisk{}, "does not answer"
	}
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	body, err := a.Hosts.Do(ctx, wire.Get, one.ID, local.PathLogSizes, nil)
	if refusal, answered := errors.AsType[*wire.StatusError](err); answered && refusal.Status == http.StatusNotFound {
		return d, "runs an older ddocker, which does not count logs: upgrade it"
	}
	if err != nil || json.Unmarshal(body, &d.logs) != nil {
		a.Log.Warn("disk usage leaves out the logs of a host", "host", one.Name, "err", err)
		return d, `could not measure its logs: run "journalctl -u ddocker" on host ` + a.Cfg.Name + " to see why"
	}
	return d, ""
}

// byOwner returns a row for each owner who keeps something on the host, and one for each log.
func (d *hostDisk) byOwner(l *ledger.Ledger, on fleet.Host) (rows []protocol.DiskRow, logs []protocol.LogRow) {
	sums := map[string]*protocol.DiskRow{}
	of := func(owner string) *protocol.DiskRow {
		if sums[owner] == nil {
			sums[owner] = &protocol.DiskRow{Host: on.Name, Owner: owner}
		}
		return sums[owner]
	}
	owners, mounters := map[string]string{}, map[string]string{} // by container ID, and by name of a volume
	for _, p := range l.Placed(on.ID) {
		owners[p.Container] = p.Owner
	}
	for _, box := range d.Containers {
		owner, name := cmp.Or(owners[box.ID], l.UnmanagedOwners()[box.ID]), cmp.Or(engine.OwnName(box.Names), ledger.Short(box.ID))
		if p := l.PlacementOf(box.ID); p != nil && (p.IsMigrating() || l.HasRemnant(p.ID, on.ID)) {
			owner, name = p.Owner, p.Name
		}
		of(owner).Containers += max(0, box.SizeRw)
		if size := d.logs[box.ID]; size > 0 {
			of(owner).Logs += size
			logs = append(logs, protocol.LogRow{Host: on.Name, Owner: owner, Container: name, Size: size})
		}
		for _, m := range box.Mounts {
			mounters[m.Name] = cmp.Or(mounters[m.Name], owner)
		}
	}
	for _, v := range d.Volumes {
		if o := l.Object(ledger.Volume, v.Name); o.IsAwayFrom(on.ID) {
			if i, _ := o.Instance(on.ID); !i.Found {
				continue // engines count the link of a placeholder
			}
		}
		of(l.VolumeOwner(on.ID, v.Name, mounters[v.Name])).Volumes += max(0, v.UsageData.Size)
	}
	for _, s := range fleet.ListCopiesOn(l, on.ID) {
		of(s.Thing().Owner).Backups += l.CopyOn(s, on.ID).Bytes
	}
	for owner, size := range d.imagesByOwner(l) {
		of(owner).Images += size
	}
	for _, record := range d.BuildCache {
		if !record.Shared {
			of("").BuildCache += max(0, record.Size)
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(sums)) {
		if row := *sums[owner]; row != (protocol.DiskRow{Host: on.Name, Owner: owner}) {
			rows = append(rows, row)
		}
	}
	return rows, logs
}
