package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// unknownSize is what engines and [protocol.DiskItem] have for a size that was not measured.
const unknownSize = -1

type itemKey struct {
	kind protocol.ItemKind
	id   string
}

// itemList gathers the items of all hosts for one caller.
type itemList struct {
	ledger      *ledger.Ledger
	who         fleet.Caller
	sees        func(owner string) bool
	volumeNames ledger.VolumeNames
	items       map[itemKey]*protocol.DiskItem
	imageUsers  sets[string, *protocol.DiskItem] // containers and jobs, by the IDs of their images
	// needers and sharers have the phrases for the fields NeededBy and SharedWith.
	needers, sharers sets[*protocol.DiskItem, string]
}

// sets has a set for each key.
type sets[K, V comparable] map[K]map[V]bool

func (s *sets[K, V]) add(key K, value V) {
	if *s == nil {
		*s = sets[K, V]{}
	}
	if (*s)[key] == nil {
		(*s)[key] = map[V]bool{}
	}
	(*s)[key][value] = true
}

// listItems returns the items that the caller may see, largest first. Disks are in the order of the answers.
func (a *Cluster) listItems(c *fleet.Call, answers []fleet.Answer, disks []hostDisk, p *provenance) (list []protocol.DiskItem) {
	who := a.Who(c)
	all := itemList{who: who, sees: a.Visibility(c), items: map[itemKey]*protocol.DiskItem{}}
	ledger.ViewHistory(a.Cfg.Log, func(l *ledger.Ledger) {
		all.ledger, all.volumeNames = l, who.VolumeNames(l)
		all.addJobs()
		all.addDatasets(answers, disks)
		for i, one := range answers {
			all.addVolumes(&disks[i], one.Host, all.addContainers(&disks[i], one.Host))
			all.addBackups(one.Host)
		}
		all.addImages(answers, disks, p)
		maps.DeleteFunc(all.items, func(_ itemKey, item *protocol.DiskItem) bool {
			return item.Kind == protocol.ItemImage && !all.readsImage(item.ID, item.Owner)
		})
	})

	for _, item := range all.items {
		item.NeededBy = cmp.Or(item.NeededBy, nameFirst(slices.Collect(maps.Keys(all.needers[item]))))
		if item.NeededBy == "" {
			item.SharedWith = nameFirst(slices.Collect(maps.Keys(all.sharers[item])))
		}
		if item.InUse || item.NeededBy != "" || !who.Manages(item.Owner) {
			item.Removals = nil
		}
		if all.sees(item.Owner) {
			list = append(list, *item)
		}
	}
	slices.SortFunc(list, func(x, y protocol.DiskItem) int {
		return cmp.Or(cmp.Compare(y.Total(), x.Total()), cmp.Compare(x.Name, y.Name), cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.ID, y.ID))
	})
	return list
}

// add counts bytes on a host for an item, and returns the list's entry. The first part of an item describes it.
func (s *itemList) add(part protocol.DiskItem, host string, size int64) *protocol.DiskItem {
	key := itemKey{part.Kind, part.ID}
	if s.items[key] == nil {
		part.Sizes = map[string]int64{}
		s.items[key] = &part
	}
	item := s.items[key]
	if known := item.Sizes[host]; known > 0 {
		size = known + max(0, size)
	}
	item.Sizes[host] = size
	noteUse(item, &part)
	return item
}

// noteUse counts the use of by as a use of the item. Engines do not record when a volume or an image was last used, so that
// time comes from the containers that still exist.
func noteUse(item, by *protocol.DiskItem) {
	item.InUse = item.InUse || by.InUse
	if by.LastUsed.After(item.LastUsed) {
		item.LastUsed = by.LastUsed
	}
}

// noteUsers records the containers and jobs that have a volume or an image.
func (s *itemList) noteUsers(item *protocol.DiskItem, users iter.Seq[*protocol.DiskItem]) {
	for user := range users {
		noteUse(item, user)
		s.needers.add(item, s.nameUser(user))
	}
}

func (s *itemList) nameUser(user *protocol.DiskItem) string {
	if !s.sees(user.Owner) {
		return "another user's container"
	}
	return string(user.Kind) + " " + user.Name
}

// formatRemoval returns an entry of [protocol.DiskItem.Removals].
func formatRemoval(path, owner, identity string) string {
	query := url.Values{protocol.QueryOwner: {owner}, protocol.QueryIdentity: {identity}}
	return (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}

// describePlacement returns the item of a placement's container, or its part of a job.
func describePlacement(p *ledger.Placement) protocol.DiskItem {
	item := protocol.DiskItem{
		Kind: protocol.ItemContainer, ID: p.Container, Name: p.Name, Owner: p.Owner, Created: p.Created,
		InUse:    p.HasQueueEntry() || p.IsMigrating(),
		Removals: []string{formatRemoval("/containers/"+cmp.Or(p.Container, p.Name), p.Owner, fleet.ContainerIdentity(p))},
	}
	if end := cmp.Or(p.End, p.EndBeforeMove()); end != nil {
		item.LastUsed = end.At
	}
	if p.Job != nil {
		item.Kind, item.ID, item.Name = protocol.ItemJob, p.Owner+"/"+p.Job.Name, p.Job.Name
	}
	return item
}

// addJobs goes by the ledger, so that a job includes its members on hosts that do not answer.
func (s *itemList) addJobs() {
	progress, awaiting := s.ledger.Progress(time.Now(), nil), s.ledger.Awaiting()
	for name, members := range s.ledger.Jobs() {
		for _, p := range members {
			member, state := describePlacement(p), progress.StateOf(p)
			job := s.add(member, s.ledger.NodeName(p.Node), unknownSize)
			for _, id := range p.ListImages() {
				s.imageUsers.add(id, job)
			}
			job.InUse = job.InUse || state == protocol.JobWaits || state == protocol.JobRuns
			if job.Removals[0] != member.Removals[0] { // the first member has brought its own
				job.Removals = append(job.Removals, member.Removals...)
			}
			if later := awaiting[ledger.JobKey{Name: name, Owner: p.Owner}]; len(later) > 0 {
				job.NeededBy = "job " + later[0]
			}
		}
	}
}

// addContainers returns the host's containers by the names of their volumes.
func (s *itemList) addContainers(d *hostDisk, on fleet.Host) map[string][]*protocol.DiskItem {
	users, owners := map[string][]*protocol.DiskItem{}, s.ledger.UnmanagedOwners()
	for _, box := range d.Containers {
		part := protocol.DiskItem{
			Kind: protocol.ItemContainer, ID: on.Name + "/" + box.ID, Name: cmp.Or(engine.OwnName(box.Names), ledger.Short(box.ID)),
			Owner: owners[box.ID], Created: fromUnix(box.Created),
		}
		part.Removals = []string{formatRemoval("/containers/"+part.ID, part.Owner, fleet.UnmanagedIdentity)}
		if p := findStored(s.ledger, on.ID, box.ID); p != nil {
			part = describePlacement(p)
		}
		noteUse(&part, &protocol.DiskItem{InUse: isActive(box.State), LastUsed: d.ended[box.ID]})
		size := box.SizeRw
		if logs := d.logs[box.ID]; logs > 0 {
			size = max(0, size) + logs
		}
		s.imageUsers.add(box.ImageID, s.add(part, on.Name, size))
		for _, m := range box.Mounts {
			users[m.Name] = append(users[m.Name], &part)
		}
	}
	return users
}

func (s *itemList) addVolumes(d *hostDisk, on fleet.Host, users map[string][]*protocol.DiskItem) {
	for _, v := range d.Volumes {
		if isPlaceholder(s.ledger, on.ID, v.Name) {
			continue
		}
		mounters, mounter := users[v.Name], ""
		for _, user := range mounters {
			mounter = cmp.Or(mounter, user.Owner)
		}
		part := protocol.DiskItem{Kind: protocol.ItemVolume, ID: on.Name + "/" + v.Name, Name: v.Name, Owner: s.ledger.VolumeOwner(on.ID, v.Name, mounter)}
		part.Created, _ = time.Parse(time.RFC3339, v.CreatedAt) // some drivers have none
		part.Removals = []string{formatRemoval("/volumes/"+part.ID, part.Owner, fleet.UnmanagedIdentity)}
		if o := s.ledger.Object(ledger.Volume, v.Name); o != nil && !s.ledger.IsNamesake(ledger.Volume, v.Name, on.ID) {
			part.ID, part.Name, part.Owner = o.Identity(), string(s.volumeNames.Of(o.Name)), o.Owner
			part.Created, part.InUse = cmp.Or(o.Created, part.Created), o.Transfer != nil
			part.Removals = []string{formatRemoval("/volumes/"+part.Name, o.Owner, o.Identity())}
		}
		s.noteUsers(s.add(part, on.Name, v.UsageData.Size), slices.Values(mounters))
	}
}

// addBackups refers to backups by IDs, because a newer container or volume may have the name.
func (s *itemList) addBackups(on fleet.Host) {
	for _, subject := range fleet.ListCopiesOn(s.ledger, on.ID) {
		kept := s.ledger.CopyOn(subject, on.ID)
		part := protocol.DiskItem{Owner: subject.Thing().Owner, Created: kept.At, LastUsed: kept.At, InUse: subject.IsRestoring()}
		path := protocol.PathBackup
		switch of := subject.(type) {
		case *ledger.Placement:
			part.Kind, part.ID, part.Name = protocol.ItemBackup, of.Container, s.ledger.CopyRef(of)
			if part.Name != of.Name {
				part.Name += " (was " + of.Name + ")"
			}
		case *ledger.Object:
			path = protocol.PathVolumeBackup
			part.Kind, part.ID, part.Name = protocol.ItemVolumeBackup, cmp.Or(of.Backup.Copy, kept).ID(), string(s.volumeNames.Of(of.Name))
			if s.ledger.VolumeNamed(of.Name).Identity() != of.Identity() { // the volume is removed
				part.Name = fmt.Sprintf("%s (was %s)", ledger.Short(part.ID), cmp.Or(of.Formerly, of.Called()))
			}
		}
		part.Removals = []string{formatRemoval(protocol.FillPath(path, part.ID), part.Owner, "")}
		s.add(part, on.Name, sumPoints(s.ledger.PointsOf(subject), on.ID))
	}
}

// fromUnix returns an engine's time. Reproducible builds have 0, which says nothing.
func fromUnix(seconds int64) time.Time {
	if seconds <= 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}
