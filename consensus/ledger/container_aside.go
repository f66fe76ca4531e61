package ledger

import (
	"cmp"
	"slices"
	"strings"

	"ddocker/sched"
)

// Aside reports whether docker-compose 1 has renamed the container to make room for its
// replacement. The name then begins with the container's own short ID and an underscore.
func (p *Placement) Aside() bool {
	return p.Container != "" && strings.HasPrefix(p.Name, Short(p.Container)+"_")
}

// SetAside returns the owner's placements that are Aside and belong to the compose project or to
// none. The order is random.
func (l *Ledger) SetAside(owner, project string) (list []*Placement) {
	for _, p := range l.placements {
		if p.Owner == owner && (p.Project == "" || p.Project == project) && p.Aside() {
			list = append(list, p)
		}
	}
	return list
}

// Successor returns the placement that replaces p on its node, or nil. After an interrupted recreate there may be two, and all
// replicas must choose the same: the newer one.
func (l *Ledger) Successor(p *Placement) (successor *Placement) {
	if n := l.nodes[p.Node]; n != nil {
		for _, other := range n.held {
			if other.Replaces == p.ID && (successor == nil || byNewest(other, successor) < 0) {
				successor = other
			}
		}
	}
	return successor
}

func byNewest(p, q *Placement) int {
	return cmp.Or(q.Created.Compare(p.Created), cmp.Compare(p.ID, q.ID))
}

// InTheWay returns the containers of the reservation's owner that hold a port which the
// reservation names, the newest first.
func (l *Ledger) InTheWay(c *Reserve) (list []*Placement) {
	var named sched.Held
	some := false
	for _, w := range c.Request.Ports {
		if port := (sched.Port{Number: w.Host, Proto: w.Proto}); w.Host != 0 && w.End == 0 && l.ports.count(port) > 0 {
			named.AddSocket(sched.Socket{Number: w.Host, Proto: w.Proto, IP: w.IP})
			some = true
		}
	}
	if !some {
		return nil
	}
	for _, p := range l.placements {
		if p.Owner == c.Owner && p.Container != "" && slices.ContainsFunc(p.Grant.Ports, func(b sched.Binding) bool { return named.HasSocket(b.Socket()) }) {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, byNewest)
	return list
}

// Exclusive reports whether two placements on one host hold a core, a GPU or a port that only one
// of them can use at a time.
func (p *Placement) Exclusive(q *Placement) bool {
	var held sched.Held
	for _, b := range q.Grant.Ports {
		held.AddSocket(b.Socket())
	}
	return p.Grant.Cores.Intersects(q.Grant.Cores) ||
		slices.ContainsFunc(p.Grant.GPUs, func(gpu string) bool { return slices.Contains(q.Grant.GPUs, gpu) }) ||
		slices.ContainsFunc(p.Grant.Ports, func(b sched.Binding) bool { return held.HasSocket(b.Socket()) })
}
