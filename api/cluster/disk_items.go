package cluster

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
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
	sees        func(owner string) bool
	volumeNames ledger.VolumeNames
	items       map[itemKey]*protocol.DiskItem
}

// listItems returns the items that the caller may see, largest first. Disks are in the order of the answers.
func (a *Cluster) listItems(c *fleet.Call, answers []fleet.Answer, disks []hostDisk) (list []protocol.DiskItem) {
	who, all := a.Who(c), itemList{sees: a.Visibility(c), items: map[itemKey]*protocol.DiskItem{}}
	ledger.ViewHistory(a.Cfg.Log, func(l *ledger.Ledger) {
		all.ledger, all.volumeNames = l, who.VolumeNames(l)
		all.addJobs()
		all.addDatasets(who, answers, disks)
		for i, one := range answers {
			users := all.addContainers(&disks[i], one.Host)
			all.addVolumes(&disks[i], one.Host, users)
			all.addImages(&disks[i], one.Host, users)
			all.addBackups(one.Host)
		}
	})
	for _, item := range all.items {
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

func noteUse(item, by *protocol.DiskItem) {
	item.InUse = item.InUse || by.InUse
	if by.LastUsed.After(item.LastUsed) {
		item.LastUsed = by.LastUsed
	}
}

// noteUsers records the containers and jobs that have a volume or an image.
func (s *itemList) noteUsers(item *protocol.DiskItem, users []*protocol.DiskItem) {
	for _, user := range users {
		noteUse(item, user)
		if s.sees(user.Owner) {
			item.NeededBy = string(user.Kind) + " " + user.Name
		}
		item.NeededBy = cmp.Or(item.NeededBy, "another user's container")
	}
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

// addContainers returns the host's containers by the names of their volumes and the IDs of their images.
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
			if p.HasArchivedCode() {
				users[p.Archive.Base] = append(users[p.Archive.Base], &part)
			}
		}
		noteUse(&part, &protocol.DiskItem{InUse: isActive(box.State), LastUsed: d.ended[box.ID]})
		size := box.SizeRw
		if logs := d.logs[box.ID]; logs > 0 {
			size = max(0, size) + logs
		}
		s.add(part, on.Name, size)
		users[box.ImageID] = append(users[box.ImageID], &part)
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
		s.noteUsers(s.add(part, on.Name, v.UsageData.Size), mounters)
	}
}

// addImages gives an image to the owner of its oldest name. A removal leaves the names that other users have given to it.
func (s *itemList) addImages(d *hostDisk, on fleet.Host, users map[string][]*protocol.DiskItem) {
	for _, image := range d.Images {
		part := protocol.DiskItem{
			Kind: protocol.ItemImage, ID: image.ID, Owner: s.ledger.OldestName(image.ID).Owner, Created: fromUnix(image.Created), Shared: max(0, image.SharedSize),
		}
		var names []string
		for _, name := range s.ledger.ImageNames(image.ID) {
			if s.ledger.Image(name).Owner == part.Owner {
				names = append(names, name)
				part.Removals = append(part.Removals, formatRemoval("/images/"+name, part.Owner, fleet.ImageIdentity(image.ID, name)))
			}
		}
		if names == nil {
			part.Removals = []string{formatRemoval("/images/"+image.ID, "", fleet.ImageIdentity(image.ID))}
			for _, tag := range image.RepoTags {
				if name, isName := ledger.ImageName(tag); isName { // in the cluster, it means another image
					names = append(names, name+"@"+on.Name)
				}
			}
		}
		part.Name = cmp.Or(strings.Join(names, " "), ledger.Short(image.ID))
		s.noteUsers(s.add(part, on.Name, max(0, image.Size-part.Shared)), users[image.ID])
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
