package cluster

import (
	"context"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// measureDatasets returns the bytes of a node's datasets by [ledger.Dataset.StoreName]. In a cluster without datasets, it asks nothing.
func (a *Cluster) measureDatasets(ctx context.Context, node string) (sizes map[string]int64, err error) {
	if len(ledger.See(a.Cfg.Log, (*ledger.Ledger).Datasets)) > 0 {
		err = a.readFromHost(ctx, node, local.PathDatasetSizes, &sizes)
	}
	return sizes, err
}

// addScratchSizes counts the changes in scratch mounts as files of their containers.
func (a *Cluster) addScratchSizes(ctx context.Context, node string, d *hostDisk) error {
	placements := map[int]string{} // by the index of the container
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, box := range d.Containers {
			if p := findStored(l, node, box.ID); isActive(box.State) && p.HasScratch() {
				placements[i] = p.ID
			}
		}
	})
	if len(placements) == 0 {
		return nil
	}

	var sizes map[string]int64
	err := a.readFromHost(ctx, node, local.PathScratchSizes, &sizes)
	for i, id := range placements {
		d.Containers[i].SizeRw = max(0, d.Containers[i].SizeRw) + sizes[id]
	}
	return err
}

// addDatasets adds one item for all versions of a dataset, because they share files. Disks are in the order of the answers.
func (s *itemList) addDatasets(answers []fleet.Answer, disks []hostDisk) {
	for _, d := range s.ledger.Datasets() {
		if !s.who.Reads(d.Contents()) {
			continue
		}

		key := itemKey{protocol.ItemDataset, d.Key()}
		if s.items[key] == nil {
			s.items[key] = s.describeDataset(d.Key(), d.Name)
		}
		sizes := s.items[key].Sizes
		for i, one := range answers {
			if size, isMeasured := disks[i].datasets[d.StoreName()]; isMeasured {
				sizes[one.Name] = size
			} else if d.IsOn(one.ID) {
				sizes[one.Name] = unknownSize
			}
		}
	}
}

// describeDataset returns an item without sizes. Its removal spares versions that are added later.
func (s *itemList) describeDataset(key, name string) *protocol.DiskItem {
	item := &protocol.DiskItem{Kind: protocol.ItemDataset, ID: key, Name: key, Sizes: map[string]int64{}}
	var ids []string
	for _, d := range s.ledger.Versions(key) {
		item.Owner, item.Created = d.Owner, d.Created
		item.Versions, ids = append(item.Versions, d.Number), append(ids, d.ID)
		noteUse(item, &protocol.DiskItem{LastUsed: d.Used})
		for _, p := range s.ledger.LiveMounting(d.ID) {
			if p.NeedsData() {
				user := describePlacement(p)
				user.InUse = true
				s.noteUsers(item, slices.Values([]*protocol.DiskItem{&user}))
			}
		}
	}
	query := url.Values{protocol.QueryOwner: {item.Owner}, "id": ids}
	item.Removals = []string{protocol.FillPath(protocol.PathDataset, name) + "?" + query.Encode()}
	return item
}
