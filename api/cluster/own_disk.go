package cluster

import (
	"context"
	"encoding/json"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/survey"
	"ddocker/protocol"
)

// SumByOwner gives what fills a disk of this host to its owners, as "system df" does. The result is not nil.
func (a *Cluster) SumByOwner(found survey.Content) []protocol.DiskRow {
	answer, d := found.Images, hostDisk{logs: map[string]int64{}}
	for _, c := range found.Containers {
		box := &container.Summary{ID: c.ID, SizeRw: c.Size}
		for _, name := range c.Volumes {
			box.Mounts = append(box.Mounts, container.MountPoint{Name: name})
		}
		answer.Containers, d.logs[c.ID] = append(answer.Containers, box), c.Logs
	}
	for _, v := range found.Volumes {
		answer.Volumes = append(answer.Volumes, &volume.Volume{Name: v.Name, UsageData: &volume.UsageData{Size: v.Size}})
	}
	json.Unmarshal(wire.Raw(answer), &d) // hostDisk is a part of that type
	if found.HasBackups {                // datasets are beside them
		d.datasets, _ = a.measureDatasets(context.Background(), a.Cfg.Self) // after an error they count as other files
	}
	sums := []protocol.DiskRow{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, image := range d.Images { // with containerd's store, the engine has other IDs than the cluster
			for _, tag := range image.RepoTags {
				if found, unknown := l.FindImage(tag + "@" + a.Cfg.Name); unknown == nil {
					d.Images[i].ID = found.ID
				}
			}
		}
		rows, _ := d.byOwner(l, fleet.Host{ID: a.Cfg.Self, Name: a.Cfg.Name}, traceLayers(l))
		for _, row := range rows {
			if !found.HasBackups {
				row.Backups = 0
			}
			sums = append(sums, row)
		}
	})
	return sums
}
