package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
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

// factsTimeout is how long a host may take for what its engine's answer lacks, such as the sizes of logs.
const factsTimeout = 15 * time.Second

// hostDisk is what one engine keeps. Sizes are in bytes; -1 means that the engine does not know one.
type hostDisk struct {
	LayersSize int64 // of all images, each layer once
	Images     []hostImage
	Containers []struct {
		ID             string
		Names          []string
		SizeRw         int64
		Created        int64
		State, ImageID string
		Mounts         []struct{ Name string }
	}
	Volumes []struct {
		Name, CreatedAt string
		UsageData       struct{ Size int64 }
	}
	BuildCache []struct {
		Size   int64
		Shared bool // with an image
	}
	logs     map[string]int64     // by container ID
	datasets map[string]int64     // by name
	ended    map[string]time.Time // see local.PathEndTimes
}

type hostImage struct {
	ID               string
	Size, SharedSize int64
	Created          int64
	RepoTags         []string
	Labels           map[string]string
}

// disksByOwner gives the bytes in the engines' answers to their owners, and adds the logs.
func (a *Cluster) disksByOwner(c *fleet.Call, answers []fleet.Answer) protocol.Disks {
	disks, missing := make([]hostDisk, len(answers)), make([]string, len(answers))
	wantsItems := wire.ParseBool(c.URL.Query().Get(protocol.QueryItems))
	var asking sync.WaitGroup
	for i, one := range answers {
		asking.Go(func() {
			disks[i], missing[i] = a.readDisk(c.Context(), one)
			if wantsItems && one.Err == nil {
				a.readFromHost(c.Context(), one.ID, local.PathEndTimes, &disks[i].ended) // after an error the times are unknown
			}
		})
	}
	asking.Wait()

	origins := ledger.See(a.Cfg.Log, traceLayers)
	all, sees := protocol.Disks{Rows: []protocol.DiskRow{}, Logs: []protocol.LogRow{}, Missing: []protocol.MissingUsage{}}, a.Visibility(c)
	for i, one := range answers {
		if missing[i] != "" {
			all.Missing = append(all.Missing, protocol.MissingUsage{Host: one.Name, Why: missing[i]})
		}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			rows, logs := disks[i].byOwner(l, one.Host, origins)
			all.Rows, all.Logs = append(all.Rows, rows...), append(all.Logs, logs...)
		})
	}
	all.Rows = slices.DeleteFunc(all.Rows, func(r protocol.DiskRow) bool { return !sees(r.Owner) })
	all.Logs = slices.DeleteFunc(all.Logs, func(r protocol.LogRow) bool { return !sees(r.Owner) })
	slices.SortStableFunc(all.Logs, func(x, y protocol.LogRow) int { return cmp.Compare(y.Size, x.Size) })
	if wantsItems {
		all.Items = a.listItems(c, answers, disks, origins)
	}
	return all
}

// readDisk reads an engine's answer and asks its host for the logs and datasets. Missing says what the result lacks, as
// protocol.MissingUsage does.
func (a *Cluster) readDisk(ctx context.Context, one fleet.Answer) (d hostDisk, missing string) {
	if refusal, answered := errors.AsType[*wire.StatusError](one.Err); answered {
		a.Log.Debug("engine does not report its disk usage", "host", one.Name, "err", refusal) // it may name files of any user
		return d, "could not measure its files: try again"
	}
	if one.Err != nil || json.Unmarshal(one.Body, &d) != nil {
		return hostDisk{}, "does not answer"
	}
	var err error
	if d.datasets, err = a.measureDatasets(ctx, one.ID); err != nil {
		a.Log.Warn("disk usage leaves out the datasets of a host", "host", one.Name, "err", err)
		missing = "could not measure its datasets: try again"
	}
	if err := a.addScratchSizes(ctx, one.ID, &d); err != nil {
		a.Log.Warn("disk usage leaves out the scratch mounts of a host", "host", one.Name, "err", err)
		missing = "could not measure its scratch mounts: try again"
	}
	err = a.readFromHost(ctx, one.ID, local.PathLogSizes, &d.logs)
	if err != nil {
		a.Log.Warn("disk usage leaves out the logs of a host", "host", one.Name, "err", err)
		return d, `could not measure its logs: run "journalctl -u ddocker" on host ` + a.Cfg.Name + " to see why"
	}
	return d, missing
}

// readFromHost decodes a host's answer to a local route.
func (a *Cluster) readFromHost(ctx context.Context, node, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	body, err := a.Hosts.Do(ctx, wire.Get, node, path, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// findStored returns the placement for which a container of the node takes space, or nil.
func findStored(l *ledger.Ledger, node, container string) *ledger.Placement {
	p := l.PlacementOf(container)
	if p != nil && (p.Node == node && p.Container == container || p.IsMigrating() || l.HasRemnant(p.ID, node)) {
		return p
	}
	return nil
}

// isPlaceholder reports whether the files of a node's volume are on another host. Engines count the link that stands for them.
func isPlaceholder(l *ledger.Ledger, node, volume string) bool {
	o := l.Object(ledger.Volume, volume)
	if !o.IsAwayFrom(node) {
		return false
	}
	i, _ := o.Instance(node)
	return !i.Found
}

// sumPoints returns the bytes that restore points take on a node. A file that they share counts once.
func sumPoints(points []*ledger.Copy, node string) (sum int64) {
	before := &ledger.Copy{}
	for _, c := range slices.Backward(points) {
		if c.Node == node { // a point that has gone since may have written the same files, so the size is the limit
			sum += min(c.Bytes, max(0, c.Written-before.Written, c.Bytes-before.Bytes))
			before = c
		}
	}
	return sum
}

// byOwner returns a row for each owner who keeps something on the host, and one for each log.
func (d *hostDisk) byOwner(l *ledger.Ledger, on fleet.Host, origins *provenance) (rows []protocol.DiskRow, logs []protocol.LogRow) {
	sums := map[string]*protocol.DiskRow{}
	of := func(owner string) *protocol.DiskRow {
		if sums[owner] == nil {
			sums[owner] = &protocol.DiskRow{Host: on.Name, Owner: owner}
		}
		return sums[owner]
	}
	owners, mounters := l.UnmanagedOwners(), map[string]string{} // by container ID, and by name of a volume
	for _, box := range d.Containers {
		owner, name := owners[box.ID], cmp.Or(engine.OwnName(box.Names), ledger.Short(box.ID))
		if p := findStored(l, on.ID, box.ID); p != nil {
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
		if isPlaceholder(l, on.ID, v.Name) {
			continue
		}
		of(l.VolumeOwner(on.ID, v.Name, mounters[v.Name])).Volumes += max(0, v.UsageData.Size)
	}
	for _, s := range fleet.ListCopiesOn(l, on.ID) {
		of(s.Thing().Owner).Backups += sumPoints(l.PointsOf(s), on.ID)
	}
	datasets := l.DatasetsByStore()
	for name, size := range d.datasets {
		owner := "" // it is removed, or its first upload has not ended
		if newest := datasets[name]; newest != nil {
			owner = newest.Owner
		}
		of(owner).Datasets += size
	}
	for id, size := range d.divideImages(l, origins) {
		of(origins.findOwner(l, id)).Images += size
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
