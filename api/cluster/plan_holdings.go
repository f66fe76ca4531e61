package cluster

import (
	"cmp"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// holding is something that has an owner, as the plans of administrators' commands need it.
type holding struct {
	// thing is empty for the backup of a removed volume.
	thing ledger.Belonging
	// subject describes the thing, and backup is its backup if it has restore points.
	subject protocol.Effect
	backup  *ledger.Backup
	// isRemoved says that only the backup is left.
	isRemoved bool
}

// parts returns the thing and its backup, as far as they exist.
func (h *holding) parts() (parts []protocol.Effect) {
	if !h.isRemoved {
		parts = append(parts, h.subject)
	}
	if len(h.backup.Points()) > 0 {
		parts = append(parts, h.subject.Backup())
	}
	return parts
}

// describeHoldings uses the administrators' names.
func describeHoldings(l *ledger.Ledger, things []ledger.Belonging) (list []holding) {
	names, lastCopies := l.AdminVolumeNames(), map[string]ledger.Record{}
	for _, lost := range l.LastCopies() {
		lastCopies[lost.Placement.ID] = lost
	}

	for _, b := range things {
		h := holding{thing: b}
		h.subject = protocol.Effect{Kind: protocol.ItemKind(b.Kind), ID: cmp.Or(b.Container, b.Key), Name: b.Name, Owner: b.Owner, Hosts: plans.On(b.Host)}
		if p := cmp.Or(l.Placement(b.Key), lastCopies[b.Key].Placement); p != nil && b.Kind == ledger.KindContainer {
			h.subject.Job, h.backup = plans.Container(l, p).Job, p.Backup
			h.isRemoved = b.Lost && lastCopies[b.Key].Is(ledger.Removed)
		} else if o := l.VolumeNamed(b.Key); o != nil && b.Kind == ledger.Volume {
			h.subject, h.backup = plans.Object(l, o, string(names.Of(o.Name))), o.Backup
		} else if o := l.Object(b.Kind, b.Key); o != nil {
			h.subject = plans.Object(l, o, o.Name)
		}
		list = append(list, h)
	}
	return list
}

// listRemovedVolumes returns the backups that have outlived the volumes of some owners.
func listRemovedVolumes(l *ledger.Ledger, isOf func(owner string) bool) (list []holding) {
	for _, v := range l.LastVolumeCopies() {
		if v.Is(ledger.Removed) && isOf(v.Owner) {
			subject := plans.Object(l, v.Object, string(cmp.Or(v.Formerly, v.Called())))
			list = append(list, holding{subject: subject, backup: v.Backup, isRemoved: true})
		}
	}
	return list
}

// access is a reader, and the owner of what is read.
type access struct {
	reader fleet.Caller
	owner  string
}

// sharedByOptions reports whether additional_options give a network or volume to all users' containers.
type sharedByOptions = func(*ledger.Ledger, ledger.Kind, string) bool

// compareAccess returns the parts of a holding that a user can read after a change and not before it, or the reverse.
func compareAccess(l *ledger.Ledger, h *holding, isShared sharedByOptions, before, after access) (effects []protocol.Effect) {
	for _, part := range h.parts() {
		canRead := func(at access) bool {
			switch part.Kind {
			case protocol.ItemNetwork: // it has no files
				return false
			case protocol.ItemVolume:
				return at.reader.Manages(at.owner) || isShared(l, ledger.Volume, h.thing.Key)
			case protocol.ItemImage:
				image := *l.Image(h.thing.Key)
				image.Shared = l.IsImageShared(&image) // a chown keeps that of an image without an owner
				image.Owner = at.owner
				return fleet.SeesImage(l, at.reader, &image)
			case protocol.ItemDataset:
				version := *l.Versions(h.thing.Key)[0]
				version.Owner = at.owner
				return at.reader.Reads(version.Contents())
			default:
				return at.reader.Manages(at.owner)
			}
		}

		switch could, can := canRead(before), canRead(after); {
		case can && !could:
			effects = append(effects, part.For(after.reader.Name, protocol.ChangeReadable))
		case could && !can:
			effects = append(effects, part.For(after.reader.Name, protocol.ChangeUnreadable))
		}
	}
	return effects
}
