package ledger

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// Dormant members are packed: they leave Ledger.placements, Node.held and all indexes except Ledger.uses. So a walk through these
// costs nothing for history. A lookup decodes a packed member anew each time. Whatever changes a placement unpacks it first,
// and settlePacked packs it again at the end of the entry.

// settlePacked packs the dormant members, except those of jobs that are under way or awaited. These are read at every turn of the queue.
func (l *Ledger) settlePacked() {
	var dormant []*Placement
	active := map[string]bool{}
	for _, p := range l.placements {
		switch {
		case p.IsDormant():
			dormant = append(dormant, p)
		case p.Job != nil && p.State() != StateResting:
			active[p.Job.Name] = true
			for _, d := range p.Job.After {
				active[d.Job] = true
			}
		}
	}

	for job := range active {
		l.unpackJob(job)
	}

	var due []*Placement
	for _, p := range dormant {
		p = l.trimDormant(p)
		if !active[p.Job.Name] && l.mayPack(p) {
			due = append(due, p)
		}
	}
	for _, p := range sortByID(due) { // the first becomes the model of the others
		l.pack(p)
	}
}

// mayPack leaves out the rare members that walks for compose, companions, approvals and displaced containers must find.
func (l *Ledger) mayPack(p *Placement) bool {
	isComposed := p.Project != "" || p.Labels[labelService] != "" || p.predecessor() != "" || p.Aside()
	awaitsApproval := p.Privileges.Approved != nil && len(p.Privileges.Approved) == 0
	return !isComposed && !awaitsApproval && !p.Request.FollowsCompanion() && l.DisplacedEntry(TargetOf(p)) == nil
}

func (l *Ledger) pack(p *Placement) {
	text, err := json.Marshal(p)
	if err != nil || len(text) > maxText {
		return // it works unpacked, too
	}
	l.packed.add(p, text)

	delete(l.placements, p.ID)
	delete(l.nodes[p.Node].held, p.ID)
	delete(l.names, p.Name)
	for _, id := range p.containerIDs() {
		delete(l.containers, id)
	}
	l.mounting.set(p.ID)
	l.indexMember(p)
}

func (l *Ledger) unpackJob(name string) {
	for _, m := range slices.Collect(l.packed.membersOf(name)) {
		l.unpack(m.identify().id)
	}
}

// unpack makes a placement an ordinary one, if it is packed.
func (l *Ledger) unpack(id string) {
	at, isPacked := l.packed.findID(id)
	if !isPacked {
		return
	}
	p := l.packed.take(at)

	l.placements[id], l.nodes[p.Node].held[id], l.names[p.Name] = p, p, id
	for _, container := range p.containerIDs() {
		l.containers[container] = id
	}
	l.noteMounts(p)
	l.indexMember(p)
}

// containerIDs returns the IDs of the placement's present and former containers.
func (p *Placement) containerIDs() []string {
	ids := []string{p.Container}
	for _, was := range p.Was {
		ids = append(ids, was.ID)
	}
	return ids
}

// Placement returns the placement with the ID, or nil.
func (l *Ledger) Placement(id string) *Placement {
	if p := l.placements[id]; p != nil {
		return p
	}
	if at, isPacked := l.packed.findID(id); isPacked {
		return l.packed.members[at].decode()
	}
	return nil
}

// HasPlacement reports whether [Ledger.Placement] finds one, and decodes nothing.
func (l *Ledger) HasPlacement(id string) bool {
	if l.placements[id] != nil {
		return true
	}
	_, isPacked := l.packed.findID(id)
	return isPacked
}

// PlacementOf returns the placement that has or had the container with this full ID, or nil.
func (l *Ledger) PlacementOf(container string) *Placement {
	if id, has := l.containers[container]; has {
		return l.Placement(id)
	}

	hasIt := func(p *Placement) bool { return p.Container == container || p.Had(container) }
	return cmp.Or(l.packed.decodeSome(l.packed.containers.under(idKey(container)), 1, hasIt)...)
}

// placementNamed returns the placement with the container name, or nil.
func (l *Ledger) placementNamed(name string) *Placement {
	if id, has := l.names[name]; has {
		return l.placements[id]
	}
	return cmp.Or(l.packed.list(term{termName, name})...)
}

// unpackedAnd returns the placements that are not packed, and the packed ones with a term, in no order.
func (l *Ledger) unpackedAnd(t term) []*Placement {
	return slices.AppendSeq(l.packed.list(t), maps.Values(l.placements))
}

// Same reports whether two reads of a placement have found it unchanged. Either may be nil. For a dormant placement, the
// addresses do not tell.
func (p *Placement) Same(q *Placement) bool {
	return p == q || p.IsDormant() && reflect.DeepEqual(p, q)
}
