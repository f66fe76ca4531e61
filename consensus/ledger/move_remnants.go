package ledger

import (
	"slices"
	"strings"
)

// Remnant is what a migration has left on a node, which must remove it: the old container, or an unfinished new one.
type Remnant struct {
	Node      string `json:"node"`
	Placement string `json:"placement"`
	Migration uint64 `json:"migration"`
	// Container is the old one. It must stay if it was started after Started: see Migration. Without Container, the
	// remnant is the placement's container of this Name that has never run and is not confirmed.
	Container string `json:"container,omitempty"`
	Started   string `json:"started,omitempty"`
	Name      string `json:"name"`
	// Volumes are the names of the volumes that go with it.
	Volumes []string `json:"volumes,omitempty"`
	// Stage is that of a backup whose files may be in the unfinished container, and nowhere else.
	Stage string `json:"stage,omitempty"`
}

// Sweep records that a node is done with a remnant. Kept says that it has left the container and its volumes, because they
// were used. Only the node sends it.
type Sweep struct {
	Node      string `json:"node"`
	Migration uint64 `json:"migration"`
	Kept      bool   `json:"kept,omitempty"`
}

// Remnants returns those of a node, oldest first.
func (l *Ledger) Remnants(node string) []Remnant {
	return except(l.remnants, func(r *Remnant) bool { return r.Node != node })
}

// HasRemnant reports whether a migration of the placement has left something on the node.
func (l *Ledger) HasRemnant(placement, node string) bool {
	return slices.ContainsFunc(l.remnants, func(r Remnant) bool { return r.Placement == placement && r.Node == node })
}

// HasRemnantOf reports whether a migration has left a volume on the node, which must still remove it.
func (l *Ledger) HasRemnantOf(volume, node string) bool {
	return slices.ContainsFunc(l.remnants, func(r Remnant) bool { return r.Node == node && slices.Contains(r.Volumes, volume) })
}

// InTransit reports whether a container of the node, with this ID and the label of this placement, belongs to a migration and
// not to a user: it is the old one from the switch on, or a new one that is not confirmed.
func (l *Ledger) InTransit(node, placement, container string, fresh bool) bool {
	p := l.Placement(placement)
	if p != nil && p.Container == container {
		return false
	}
	if p.HasReached(MigrationSwitched) && (container == p.Migration.Other.Container || fresh && p.Node == node && !p.IsMade()) {
		return true
	}
	return slices.ContainsFunc(l.remnants, func(r Remnant) bool {
		return r.Node == node && r.Placement == placement && (r.Container == container || r.Container == "" && fresh)
	})
}

// CutAside returns a container's own name, and whether the name is the one that it has while it is being replaced.
func CutAside(name, container string) (own string, aside bool) {
	return strings.CutPrefix(name, Short(container)+".")
}

// isVolumeInTransit reports whether a transfer, a migration or a remnant has the volume.
func (l *Ledger) isVolumeInTransit(name string) bool {
	if o := l.Object(Volume, name); o != nil && o.Transfer != nil {
		return true
	}
	return l.isVolumeMigrating(name) || slices.ContainsFunc(l.remnants, func(r Remnant) bool { return slices.Contains(r.Volumes, name) })
}

// addRemnant completes a remnant of the placement's migration, and records it.
func (l *Ledger) addRemnant(r Remnant, p *Placement) {
	if l.nodes[r.Node] == nil {
		return
	}
	r.Placement, r.Migration, r.Name = p.ID, p.Migration.ID, p.Name
	volumes := p.Migration.Volumes
	if r.Node == p.Target() {
		volumes = p.Migration.ArrivingVolumes()
	}
	for _, v := range volumes {
		r.Volumes = append(r.Volumes, v.Name)
	}
	l.remnants = append(slices.Clip(l.remnants), r)
}

func (l *Ledger) sweep(c *Sweep) Result {
	at := slices.IndexFunc(l.remnants, func(r Remnant) bool { return r.Node == c.Node && r.Migration == c.Migration })
	if at < 0 {
		return Result{}
	}
	r := l.remnants[at]
	l.remnants = slices.Delete(slices.Clone(l.remnants), at, at+1)
	if old := l.Placement(r.Placement); c.Kept && old != nil && old.Had(r.Container) { // its ID means it again
		p := *old
		p.Was = except(p.Was, func(was *Instance) bool { return was.ID == r.Container })
		l.unpack(p.ID)
		delete(l.containers, r.Container)
		l.replace(&p)
	}
	for _, name := range r.Volumes {
		if o := l.Object(Volume, name); o != nil && o.Home != r.Node && !c.Kept {
			l.objects[o.key()] = o.without(r.Node)
		}
	}
	return Result{}
}
