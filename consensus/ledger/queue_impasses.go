package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
)

// ImpasseKind is the kind of an [Impasse].
type ImpasseKind uint8

// The kinds. With a later kind, a host is closer to taking the container.
const (
	ImpasseHardLimit ImpasseKind = iota
	ImpasseNoHost                // too few hosts would suit it, even if they were empty
	ImpasseDrained
	ImpasseAntiAffinity
	ImpasseResources   // GPUs, memory, cores or a port
	ImpasseVolumeStays // its volume moves only on request
	ImpasseVolumeInUse
)

// Impasse is why waiting cannot give a queued container a host. It is only shown: Apply and the queue never read it.
type Impasse struct {
	Kind      ImpasseKind
	Node      string         // the host that comes closest to taking the container
	Shortage  sched.Shortage // of that host
	Holders   []*Placement   // in the way; a container of the host's own Docker has no ID
	Volume    *Object
	GPU       *DrainedGPU // with ImpasseDrained, if a GPU is in the way and not the host
	CouldMove bool        // another host would do if the container took its files along
}

// Impasses judges the queue by the hosts as they will be when all containers have ended that end by themselves or can be
// preempted. In doubt, a wait is ordinary. It is valid as long as its ledger does not change. A wait for the port of a plain
// process counts as ordinary, and so does one for a volume that only an unmanaged container mounts, because the ledger cannot
// tell when those end.
type Impasses struct {
	ledger *Ledger
	now    time.Time
	gate   *Gate
	quotas *Quotas
	held   map[string]sched.GPUCount // by account
	// isSeen reports whether a container is known to be running, or to be stopped. The ledger does not know that of all.
	isSeen   func(p *Placement, running bool) bool
	verdicts map[string]*Impasse // by kind of request
}

// Impasses returns the Impasses of the present state.
func (l *Ledger) Impasses(now time.Time, isSeen func(p *Placement, running bool) bool) *Impasses {
	held, _ := l.sumHeld()
	return &Impasses{l, now, l.GateAt(now), l.Quotas(), held, isSeen, map[string]*Impasse{}}
}

// Of returns the impasse of a queue entry, or nil. Entries that ask for the same share the result.
func (s *Impasses) Of(w *Placement) *Impasse {
	blocker, r, kind := s.gate.Blocker(w), &w.Request, w.ID
	if w.IsEarmarked() || blocker == QueueBlockerAfter || blocker == QueueBlockerPeers {
		return nil
	}
	if w.Gang() == nil && !w.WaitsWithFiles() {
		kind = fmt.Sprintln(blocker, r.Demand(), r.Host, r.Only, r.Ports, w.objectKeys(), w.Avoids)
	}
	if blocker == QueueBlockerLimit || len(w.Volumes)+len(w.Avoids) > 0 || s.held[w.CountsFor()] > 0 { // the owner matters
		kind += w.Owner + "/" + w.Account
	}
	if _, isKnown := s.verdicts[kind]; !isKnown {
		found, taken := s.judgeHardLimit(w), map[string]bool{}
		for _, p := range s.ledger.Entrants(w) {
			found = cmp.Or(found, s.judgeMember(p, taken))
		}
		s.verdicts[kind] = found
	}
	return s.verdicts[kind]
}

func (s *Impasses) judgeHardLimit(w *Placement) *Impasse {
	l := s.ledger
	all := slices.DeleteFunc(l.listUnder(&l.exempt, w.CountsFor()), func(p *Placement) bool { return len(p.Grant.GPUs) == 0 && !p.IsEarmarked() })
	fitsBeside := func(holders []*Placement) bool { // the gate has refused w beside all
		held := gpuSet{}
		for _, p := range holders {
			held.merge(l.findHeldGPUs(p))
		}
		return len(holders) < len(all) && held.sum()+l.countWanted(w) <= l.findHardLimit(w)
	}
	holders := slices.DeleteFunc(slices.Clone(all), func(p *Placement) bool { return !fitsBeside(nil) || !s.holdsForGood(p) }) // none if w alone is too large
	if s.gate.CheckHardLimit(w) == nil || fitsBeside(holders) {
		return nil
	}
	return &Impasse{Kind: ImpasseHardLimit, Holders: findInWay(w, holders, fitsBeside)}
}

// findInWay returns the holders that must go for w, if possible those of its owner.
func findInWay(w *Placement, holders []*Placement, fitsBeside func([]*Placement) bool) (inWay []*Placement) {
	isOwn := map[string]int{w.Owner: 1}
	ownLast := func(a, b *Placement) int { return cmp.Or(isOwn[a.Owner]-isOwn[b.Owner], cmp.Compare(a.Name, b.Name)) }
	var staying []*Placement
	for _, p := range slices.SortedFunc(slices.Values(holders), ownLast) {
		if fitsBeside(append(staying, p)) {
			staying = append(staying, p)
		} else {
			inWay = append(inWay, p)
		}
	}
	return inWay
}

// judgeMember adds a host that waiting may open to taken, or else returns the obstacle of the host that comes closest.
func (s *Impasses) judgeMember(p *Placement, taken map[string]bool) *Impasse {
	l, bare := s.ledger, *p // without what may move later
	bare.Written, bare.Volumes = false, except(p.Volumes, func(name *string) bool {
		o := l.Object(Volume, *name)
		return o == nil || !l.NeverMoves(o) && o.Backing() == BackingDisk
	})
	isTied := l.checkMove([]*Placement{&bare}, true) != nil
	needsMove := p.WaitsWithFiles() && !p.MayRelocateUnasked() && p.QueueEntry.Relocation == nil
	eligible := l.Eligibility(p, ForQueue).AtLeast(Lasting).Ignoring(RuleFiles)
	closest, couldMove := &Impasse{Kind: ImpasseNoHost}, false
	for _, h := range slices.Concat([]*sched.Host{l.Host(p.Node)}, l.hosts) {
		switch found := s.judgeHost(p, l.nodes[h.ID], eligible); {
		case taken[h.ID], isTied && h.ID != p.Node:
		case needsMove && h.ID != p.Node:
			couldMove = couldMove || found == nil && l.WhyTied(p) == ""
		case found == nil:
			taken[h.ID] = true
			return nil
		case closest.Node == "", found.Kind > closest.Kind, found.Volume != nil && h.FreeGPUs("") > l.Host(closest.Node).FreeGPUs(""):
			closest, found.Node = found, h.ID
		}
	}
	if closest.CouldMove = couldMove; closest.Kind == ImpasseResources {
		closest.Holders = findInWay(p, closest.Holders, func(holders []*Placement) bool {
			_, fits := fitBeside(p, l.nodes[closest.Node], holders)
			return fits
		})
	}
	return closest
}

// judgeHost returns nil if waiting may get the container onto the node.
func (s *Impasses) judgeHost(p *Placement, n *Node, eligible *Eligibility) *Impasse {
	if x, isOut := eligible.RulesOut(n); isOut {
		return &Impasse{Kind: ImpasseNoHost, Shortage: x.Shortage()}
	}
	if d := n.DrainInWay(*p.RequestFor(n.Node)); d != nil {
		return &Impasse{Kind: ImpasseDrained, GPU: d}
	}
	l := s.ledger
	if shortage, fits := fitBeside(p, n, nil); !fits {
		return &Impasse{Kind: ImpasseNoHost, Shortage: shortage}
	}
	if n.Drained != "" {
		return &Impasse{Kind: ImpasseDrained}
	}
	avoided := l.SelectOn(n.Node, func(q *Placement) bool { // a stopped container counts, too
		isOut := len(p.Avoids) > 0 && len(l.crowdAmong(p, slices.Values([]*Placement{q})).broken) > 0
		return isOut && (q.State() == StateResting || s.holdsForGood(q) || s.hasNoEnd(q) && s.isSeen(q, false))
	})
	if len(avoided) > 0 {
		rule, _ := l.crowdAmong(p, slices.Values(avoided)).RulesOut(n.Node)
		return &Impasse{Kind: ImpasseAntiAffinity, Shortage: rule, Holders: avoided}
	}
	holders := l.SelectOn(n.Node, func(q *Placement) bool { return s.holdsForGood(q) || s.hasNoEnd(q) && !q.Occupies() })
	for _, c := range n.Observed.Containers {
		if l.PlacementOf(c.ID) == nil { // otherwise a move has left it behind for a moment
			holders = append(holders, &Placement{Name: c.Name, Grant: c.Grant})
		}
	}
	if shortage, fits := fitBeside(p, n, holders); !fits {
		return &Impasse{Kind: ImpasseResources, Shortage: shortage, Holders: holders}
	}
	for _, o := range l.listFilled(&Reserve{}, p.Volumes) {
		goesAlong := !o.Filled && o.Users <= 1 || p.WaitsWithFiles() && l.Travels(p, o.Name)
		if goesAlong || o.Home == n.Node || o.Transfer != nil || o.Backing() != BackingDisk {
			continue
		}
		if users := l.SelectOn(o.Home, func(q *Placement) bool { return s.hasNoEnd(q) && q.uses(o) && s.isSeen(q, true) }); len(users) > 0 {
			return &Impasse{Kind: ImpasseVolumeInUse, Volume: o, Holders: users}
		}
		if o.WasCancelledFor(p) || o.Owner != p.Owner || l.settings.FollowLimit() == 0 {
			return &Impasse{Kind: ImpasseVolumeStays, Volume: o}
		}
	}
	return nil
}

// fitBeside is [sched.Fit] for a queued container on a node that has only these holders, and only lasting faults.
func fitBeside(p *Placement, n *Node, holders []*Placement) (sched.Shortage, bool) {
	h := emptied(n)
	h.Unschedulable = ""
	for i, g := range n.host.GPUs {
		if g.Unavailable.IsLasting() {
			h.GPUs[i].Unavailable = g.Unavailable
		}
	}
	for _, q := range holders {
		if q.ID == "" {
			h.Held.AddOutside(&q.Grant)
		} else {
			h.Held.Add(&q.Grant)
		}
	}
	return sched.Fit(h, p.RequestFor(n.Node))
}

// hasNoEnd reports whether a container has its place, and nothing says that it will give it up.
func (s *Impasses) hasNoEnd(p *Placement) bool {
	return p.Job == nil && p.State() == StateHolding && p.IsMade() && !p.IsMigrating() && !p.IsStopping() && !p.EndsAt().After(s.now)
}

// holdsForGood reports whether only a user can free a container's resources. A running notebook is expected to end.
func (s *Impasses) holdsForGood(p *Placement) bool {
	l, account := s.ledger, p.CountsFor()
	isOver := s.quotas.Held(account) > s.quotas.GPUs(account)
	mayBePreempted := p.Spare || isOver || s.quotas.Of(account).Idle > 0 || !s.quotas.OverAt(p).IsZero()
	isService := l.IsComposed(p) && p.Labels[protocol.LabelOneOff] != "True" || p.Failover != 0 && !mayBePreempted
	return s.hasNoEnd(p) && (isService || l.IsBeyondHardLimit(p) || !l.Rests() && p.Occupies() && s.isSeen(p, false))
}
