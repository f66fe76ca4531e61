package ledger

import (
	"slices"
)

// The copy of a lost container may be all that is left of its files. So it outlives the container's removal, in a [Lost]
// record that is not listed, until its owner starts it or removes it.

// OwnVolumesIn returns the volumes in a placement's copy that the placement's owner may read. A volume or the container
// may have gone to another user since the copy was made.
func (l *Ledger) OwnVolumesIn(p *Placement, c *Copy) []MountedVolume {
	if p.Owner == "" || l.RoleOf(p.Owner) == Admin {
		return c.Volumes
	}
	return except(c.Volumes, func(v *MountedVolume) bool {
		o := l.copiedVolume(p, c, v.Name)
		return o != nil && o.Owner != "" && o.Owner != p.Owner
	})
}

// copiedVolume returns the volume whose files a placement's copy has under a name. It may be lost or given up, and a newer
// volume may have the name. The result is nil if the ledger does not know it, like most anonymous volumes.
func (l *Ledger) copiedVolume(p *Placement, c *Copy, name string) (found *Object) {
	isMounted := l.placements[p.ID] != nil && slices.Contains(p.Volumes, name)
	if o := l.Object(Volume, name); o != nil && (o.Index < c.Index || isMounted) {
		return o
	}
	for i := range l.lostObjects {
		o := &l.lostObjects[i].Object
		if o.Kind == Volume && o.Name == name && o.Index < c.Index && (found == nil || o.Index >= found.Index) {
			found = o
		}
	}
	return found
}
