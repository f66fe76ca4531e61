package drain

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/standing"
	"ddocker/api/types"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// maxTyped bounds the words for a deadline, in bytes.
const maxTyped = 64

// Drains serves and carries out evacuations.
type Drains struct {
	*fleet.Fleet
	Containers *containers.Containers
}

// Routes returns the routes of evacuations. They must stand before that of a node, which would match them.
func (a *Drains) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: types.PathEvacuation, May: fleet.Admins, Verb: a.show},
		{Method: wire.Post, Path: types.PathEvacuation, May: fleet.Admins, Verb: a.order},
		{Method: wire.Del, Path: types.PathEvacuation, May: fleet.Admins, Verb: a.callOff},
	}
}

func (a *Drains) order(w http.ResponseWriter, c *fleet.Call) {
	by := c.URL.Query().Get("by")
	var deadline ledger.Deadline
	if by != "" {
		due, err := time.Parse(time.RFC3339, by)
		deadline = ledger.Deadline{Due: due.UTC(), Typed: cmp.Or(c.URL.Query().Get("typed"), by)}
		if err != nil && by != types.Never || len(deadline.Typed) > maxTyped || due.Year() > time.Now().Year()+1 {
			wire.FailWith(w, wire.Invalid(`invalid time for a drain: write "never", or a date of this year or the next, like 2026-03-01T18:00:00+01:00`))
			return
		}
	}
	if n := a.FindNode(w, c); n != nil && a.ProposeOrReply(w, c, ledger.Command{Drain: &ledger.Drain{Node: n.Node, By: a.Who(c).Name, Move: &deadline}}) {
		a.show(w, c)
	}
}

func (a *Drains) callOff(w http.ResponseWriter, c *fleet.Call) {
	a.ReadSoon(c.Context())
	n := a.FindNode(w, c)
	if n != nil && (n.Evacuation == nil || a.ProposeOrReply(w, c, ledger.Command{Drain: &ledger.Drain{Node: n.Node, By: a.Who(c).Name, Stay: true}})) {
		w.WriteHeader(http.StatusNoContent)
	}
}

func (a *Drains) show(w http.ResponseWriter, c *fleet.Call) {
	a.ReadSoon(c.Context())
	n := a.FindNode(w, c)
	if n == nil {
		return
	}
	e := types.Evacuation{Host: n.Name, Order: standing.DescribeOrder(n.Evacuation), Silent: n.Node != a.Cfg.Self && !a.Cfg.Alive(n.Node), Containers: []types.Evacuee{}}
	if n.Evacuation != nil {
		a.Cfg.Log.View(func(l *ledger.Ledger) { e.Containers = listEvacuees(l, n, time.Now()) })
	}
	wire.Reply(w, http.StatusOK, e)
}

// listEvacuees returns what is on a node, comes to it, or has left it since the order.
func listEvacuees(l *ledger.Ledger, n *ledger.Node, now time.Time) []types.Evacuee {
	list, unswept := []types.Evacuee{}, map[string]bool{}
	for _, r := range l.Remnants(n.Node) {
		unswept[r.Placement] = true
	}
	for _, node := range l.NodeIDs() {
		for _, p := range l.Placed(node) {
			one := types.Evacuee{Name: p.Name, User: p.Owner}
			switch m := p.Migrated; {
			case p.IsMigrating() && (p.Source() == n.Node || p.Target() == n.Node):
				if one.State = types.EvacueeMoves; isEarly(p, n.Evacuation, now) {
					one.State = types.EvacueeRuns
				}
				if to := l.Node(p.Target()); to != nil {
					one.To = to.Name
				}
			case node == n.Node:
				one.State, one.Why = describeHoldup(l.HoldupOf(p).In(n.Evacuation))
			case m == nil || m.ID < n.Evacuation.ID || m.From != n.Name || m.Why != "":
				continue
			case unswept[p.ID]:
				one.State, one.To = types.EvacueeMoves, m.To
			default:
				one.State, one.To = types.EvacueeMoved, m.To
			}
			list = append(list, one)
		}
	}
	for _, t := range l.Outsiders(n.Node) {
		list = append(list, types.Evacuee{Name: t.Name, User: t.GivenTo, State: types.EvacueeStays, Why: "it was made outside the cluster"})
	}
	slices.SortFunc(list, func(a, b types.Evacuee) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

func describeHoldup(h *ledger.Holdup) (types.EvacueeState, string) {
	switch {
	case h == nil:
		return types.EvacueeNext, ""
	case h.Stays():
		return types.EvacueeStays, h.Why.String()
	case h.Kind == ledger.HoldupFailed:
		return types.EvacueeRetried, h.Why.String()
	}
	return types.EvacueeRuns, ""
}
