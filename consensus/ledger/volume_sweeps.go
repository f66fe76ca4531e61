package ledger

import (
	"cmp"
	"slices"

	"ddocker/sched"
)

// The members of a sweep that share a volume all run on that volume's host. So the first member chooses the host for all.

// Slots counts the members of a sweep that a host can run at once: now, and if the host held nothing else.
type Slots struct{ Free, Total int }

// Compare returns a positive number if a host with s suits the sweep better than a host with other.
func (s Slots) Compare(other Slots) int {
	return cmp.Or(cmp.Compare(s.Free, other.Free), cmp.Compare(s.Total, other.Total))
}

// CountSlots returns the slots of a node for up to this many members like p, which may be a draft.
func (l *Ledger) CountSlots(node string, p *Placement, members int) Slots {
	n, r := l.nodes[node], p.Request
	r.Ports = nil // the members may differ in these
	if p.Job.Parallel > 0 {
		members = min(members, p.Job.Parallel)
	}
	fill := func(h sched.Host) int {
		h.Held = h.Held.Clone()
		for count := range members {
			grant, _, fits := sched.Allocate(&h, &r, l.settings.StartPort, nil)
			if !fits {
				return count
			}
			h.Held.Add(grant)
		}
		return members
	}
	return Slots{Free: fill(*n.host), Total: fill(*emptied(n))}
}

// ListConfined returns the members of p's sweep, including p, that share a volume with it. It returns nil if there are no others.
func (l *Ledger) ListConfined(p *Placement) []*Placement {
	if p.Job == nil || len(p.Volumes) == 0 {
		return nil
	}
	isShared := func(name string) bool { return slices.Contains(p.Volumes, name) && !l.IsCache(name) }
	members := slices.DeleteFunc(l.Members(p.Job.Name), func(m *Placement) bool { return !slices.ContainsFunc(m.Volumes, isShared) })
	if len(members) < 2 {
		return nil
	}
	return members
}
