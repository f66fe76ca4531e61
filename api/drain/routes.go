package drain

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/fleet"
	"ddocker/api/moves"
	"ddocker/api/plans"
	"ddocker/api/status"
	"ddocker/api/volumes"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// maxTyped bounds the words for a deadline, in bytes.
	maxTyped = 64
	// sweepPatience is how long a host may take to remove an old container. A million files take minutes.
	sweepPatience = 15 * time.Minute
	// maxAsked is how many moved containers are inspected at a time.
	maxAsked = 16
)

// Drains serves and carries out evacuations.
type Drains struct {
	*fleet.Fleet
	Moves   *moves.Moves
	Volumes *volumes.Volumes
}

// Routes returns the routes of evacuations. They must stand before that of a node, which would match them.
func (a *Drains) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathEvacuation, May: fleet.Admins, Verb: a.show},
		{Method: wire.Post, Path: protocol.PathEvacuation, May: fleet.Admins, Plan: a.planOrder, Verb: a.order},
		{Method: wire.Del, Path: protocol.PathEvacuation, May: fleet.Admins, Verb: a.callOff},
	}
}

func (a *Drains) order(w http.ResponseWriter, c *fleet.Call) error {
	if c.URL.Query().Has(protocol.QueryGPU) { // ignoring it would stop the containers of all other GPUs
		return wire.Invalid(`only a whole host is emptied: drain the GPU without a move, and run "ddocker move NAME" for its container`)
	}

	by := c.URL.Query().Get("by")
	var deadline ledger.Deadline
	if by != "" {
		due, err := time.Parse(time.RFC3339, by)
		deadline = ledger.Deadline{Due: due.UTC(), Typed: cmp.Or(c.URL.Query().Get("typed"), by)}
		if err != nil && by != protocol.Never || len(deadline.Typed) > maxTyped || due.Year() > time.Now().Year()+1 {
			return wire.Invalid(`invalid time for a drain: write "never", or a date of this year or the next, like 2026-03-01T18:00:00+01:00`)
		}
	}
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}

	archived := wire.ParseBool(c.URL.Query().Get("archived"))
	drain := &ledger.Drain{Node: n.Node, By: a.Who(c).Name, Reason: c.DrainReason(), Move: &deadline, Archived: archived}
	if _, err := a.Decide(c.Context(), ledger.Command{Drain: drain}); err != nil {
		return err
	}
	return a.show(w, c)
}

// planOrder lists the running containers, which a deadline stops. The others lose nothing by a move.
func (a *Drains) planOrder(c *fleet.Call) (plan protocol.Plan, err error) {
	n, err := a.FindNode(c)
	if err != nil {
		return plan, err
	}

	running := a.listRunning(c.Context(), n.Node)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.SelectOn(n.Node, func(p *ledger.Placement) bool { return running[p.Container] }) {
			if container := plans.Container(l, p); p.AutoRemove {
				plan.Add(container.As(protocol.ChangeKept, "until its end, because with --rm a stop would delete it"))
			} else {
				plan.Add(container.As(protocol.ChangeMoved, "running now"))
			}
		}
	})
	return plan, nil
}

func (a *Drains) callOff(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context())
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	if n.Evacuation == nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	return a.DecideAndAcknowledge(w, c, ledger.Command{Drain: &ledger.Drain{Node: n.Node, By: a.Who(c).Name, Stay: true}})
}

func (a *Drains) show(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context())
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	e := protocol.Evacuation{Host: n.Name, Order: status.DescribeOrder(n.Evacuation), Silent: n.Node != a.Cfg.Self && !a.Cfg.Alive(n.Node), Containers: []protocol.Evacuee{}}
	if n.Drained != "" {
		voters := a.Cfg.Raft.Status().Voters
		a.Cfg.Log.View(func(l *ledger.Ledger) { e.Vote = describeVote(a.CopyHosts(l), n, voters) })
	}
	if n.Evacuation == nil {
		wire.Reply(w, http.StatusOK, e)
		return nil
	}
	var running map[string]bool
	mayRun := func(p *ledger.Placement) bool { return p.Displaced && !p.Rests() } // a container without limits never rests
	if a.Hosts.Answers(n.Node) && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.SelectOn(n.Node, mayRun)) > 0 }) {
		running = a.listRunning(c.Context(), n.Node)
	}
	var resumed map[int]*ledger.Placement
	var archived int
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		e.Containers, resumed = listEvacuees(l, n, running, time.Now())
		archived = l.CountDormant(n.Node) + len(findBacklog(l, n.Node))
		e.IdleVolumes = listMovingVolumes(l, n)
		e.RestorePoints = listRestorePoints(a.CopyHosts(l), n)
	})
	a.addCopies(c.Context(), &e, n)
	e.Containers = append(e.Containers, a.describeArchived(n, archived, slices.ContainsFunc(e.Containers, protocol.Evacuee.IsUnderWay))...)
	isOver := !slices.ContainsFunc(e.Containers, protocol.Evacuee.IsUnderWay)
	var asking errgroup.Group
	asking.SetLimit(maxAsked)
	for i, p := range resumed {
		if !isOver && !p.Dispatched() && p.Why == "" {
			continue // its engine is asked at the end, and not every second of a drain that takes hours
		}
		asking.Go(func() error {
			m := a.Moves.DescribeMove(c.Context(), p)
			if e.Containers[i].Why = m.Unstarted; m.Stage.IsUnderWay() || m.Watched {
				e.Containers[i].State = protocol.EvacueeMoves
			}
			return nil
		})
	}
	asking.Wait()
	slices.SortFunc(e.Containers, func(a, b protocol.Evacuee) int { return cmp.Compare(a.Name, b.Name) })
	if !slices.ContainsFunc(e.Containers, protocol.Evacuee.IsUnderWay) {
		e.Volumes, e.Backups = a.listRest(c.Context(), n.Node)
	}
	wire.Reply(w, http.StatusOK, e)
	return nil
}

// listRest returns what only a node has besides its containers.
func (a *Drains) listRest(ctx context.Context, node string) (volumes, backups []protocol.Belonging) {
	var unused struct{ Volumes []struct{ Name string } }
	if a.Hosts.Answers(node) {
		body, _ := a.Hosts.Get(ctx, node, "/volumes", url.Values{"filters": {wire.Filters{"dangling": {"true"}}.String()}})
		json.Unmarshal(body, &unused) // after an error, those of the ledger are left
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		called, isHeld := l.AdminVolumeNames(), findHeldVolumes(l, node)
		for _, o := range l.SoleObjects(node) {
			hasFiles := o.Kind == ledger.Volume && !o.Cache && o.Backing() != ledger.BackingMount
			if hasFiles && !isHeld(o) {
				volumes = append(volumes, protocol.Belonging{Name: string(called.Of(o.Name)), User: o.Owner})
			}
		}
		for _, v := range unused.Volumes {
			if l.Object(ledger.Volume, v.Name) == nil || l.IsNamesake(ledger.Volume, v.Name, node) {
				volumes = append(volumes, protocol.Belonging{Name: v.Name})
			}
		}
		for _, s := range fleet.ListCopiesOn(l, node) {
			backups = append(backups, protocol.Belonging{Name: s.Thing().Title(), User: s.Thing().Owner})
		}
	})
	return volumes, backups
}

// listEvacuees returns what is on a node, comes to it, or has left it since the order. Resumed has those that have left it
// and should run again, by their indexes. Running is as for findPhase.
func listEvacuees(l *ledger.Ledger, n *ledger.Node, running map[string]bool, now time.Time) (list []protocol.Evacuee, resumed map[int]*ledger.Placement) {
	list, resumed = []protocol.Evacuee{}, map[int]*ledger.Placement{}
	unswept := map[string]bool{}
	rearchived := map[string][]*ledger.Placement{} // by their new nodes
	for _, r := range l.Remnants(n.Node) {
		if p := l.Placement(r.Placement); p.IsDormant() && p.Node != n.Node && !unswept[p.ID] {
			rearchived[p.Node] = append(rearchived[p.Node], p)
		}
		unswept[r.Placement] = true
	}

	backlog := findBacklog(l, n.Node)
	for _, node := range l.NodeIDs() {
		for _, p := range append(slices.DeleteFunc(l.Live(node), backlog.has), rearchived[node]...) {
			one := protocol.Evacuee{Name: p.Name, User: p.Owner}
			switch m := p.Migrated; {
			case p.IsMigrating() && (p.Source() == n.Node || p.Target() == n.Node):
				if one.State = protocol.EvacueeMoves; fleet.IsCopiedAhead(p, n.Evacuation, now) {
					one.State = protocol.EvacueeRuns
				}
				if to := l.Node(p.Target()); to != nil {
					one.To = to.Name
				}
			case node == n.Node:
				one.State, one.Why = describeBlocker(l.DrainBlockerOf(p).In(n.Evacuation))
				one.Old = p.Displaced && (p.Rests() || findPhase(p, running) == phaseStopped)
			case m == nil || m.ID < n.Evacuation.ID || m.From != n.Name || m.Why != "":
				continue
			case unswept[p.ID] && now.Sub(m.At) < sweepPatience:
				one.State, one.To = protocol.EvacueeMoves, m.To
			case unswept[p.ID]:
				one.State = protocol.EvacueeStays
				one.Why = "it is on host " + m.To + ", but host " + n.Name + ` has not removed the old container yet: "journalctl -u ddocker" there says why`
			default:
				if one.State, one.To = protocol.EvacueeMoved, m.To; p.WasResumed() {
					resumed[len(list)] = p
				}
			}
			list = append(list, one)
		}
	}
	for _, t := range l.UnmanagedContainers(n.Node) {
		list = append(list, protocol.Evacuee{Name: t.Name, User: t.GivenTo, State: protocol.EvacueeStays, Why: `it was made outside the cluster (use "ddocker commit" to save it as an image that any host can run)`})
	}
	return list, resumed
}

func describeBlocker(h *ledger.DrainBlocker) (protocol.EvacueeState, string) {
	switch {
	case h == nil:
		return protocol.EvacueeNext, ""
	case h.Stays():
		return protocol.EvacueeStays, h.Why.String()
	case h.Kind == ledger.DrainBlockerFailed:
		return protocol.EvacueeRetried, h.Why.String()
	}
	return protocol.EvacueeRuns, ""
}
