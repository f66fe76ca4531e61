package queue

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// A queued container gets resources only on a host that has its inputs. This file decides which other hosts fetch them. It
// seats the entries on copies of the hosts, in the order of the queue, so no more hosts fetch than the entries could fill.

// Fetch is the copy of a [ledger.Input] to a node.
type Fetch struct {
	Node, ID string
	IsImage  bool
}

// FetchState is what the leader remembers of a Fetch. Hosts with lower states are preferred.
type FetchState int8

// The states.
const (
	fetchNeedless FetchState = iota - 3 // the host has the input
	FetchRunning
	FetchRetrying // it is running after a failure
	fetchUnasked  // the zero value
	FetchFailed   // it may be asked for again
	FetchPaused   // the leader waits before it asks again
)

func (s FetchState) isRunning() bool { return s == FetchRunning || s == FetchRetrying }
func (s FetchState) hasFailed() bool { return s == FetchRetrying || s == FetchFailed }

// target is a host that has the inputs of some entries, or can fetch them.
type target struct {
	host    *sched.Host // with the entries that are seated there
	fetches []Fetch
	state   FetchState // the worst of its fetches
	isUsed  bool       // an entry is seated there
	isFull  bool       // an entry has found no resources there
}

// fetchPlan is one look at the inputs of the queue.
type fetchPlan struct {
	Facts
	l        *ledger.Ledger
	now      time.Time
	reserved *ledger.ReservedHosts

	hosts     map[string]*sched.Host // copies, made as needed
	fitting   map[sched.Demand][]*sched.Host
	targets   map[ledger.Need][]*target
	hasSource map[string]bool // by input
	// homes has the jobs of which a member is seated, with that node if a volume confines the job to one host.
	homes map[string]string

	fetches []Fetch
	// seated has the entries that should start on free resources after a copy. Nothing is reserved for them.
	seated map[string]bool
	// unseated are the entries with inputs that find no free resources.
	unseated []*ledger.Placement
}

// PlanFetches returns the copies that hosts with free resources should make. The list may repeat a copy, and has those that
// are under way.
//
// The leader asks before it dispatches. So a host is chosen when it is an entry's turn there, even if a later entry then takes the resources.
func PlanFetches(l *ledger.Ledger, now time.Time, hosts Facts) []Fetch {
	queue, nodes := l.Next(now, func(p *ledger.Placement, node string) bool { return hosts.mayDispatch(l, p, node) })
	return hosts.planFetches(l, queue, nodes, now).fetches
}

// planFetches seats the entries on free resources. FitsOn is as Ledger.Next returns it.
func (f Facts) planFetches(l *ledger.Ledger, queue []*ledger.Placement, fitsOn []string, now time.Time) *fetchPlan {
	s := &fetchPlan{
		Facts: f, l: l, now: now, reserved: l.ReservedHosts(), hosts: map[string]*sched.Host{}, fitting: map[sched.Demand][]*sched.Host{},
		targets: map[ledger.Need][]*target{}, hasSource: map[string]bool{}, homes: map[string]string{}, seated: map[string]bool{},
	}
	if !l.QueueHasInputs() {
		return s
	}
	gate := l.GateAt(now)
	for i, w := range queue {
		inputs := l.InputsOf(w)
		switch {
		case fitsOn[i] != "":
			gate.Admit(w)
			s.take(s.copyOf(l.Host(fitsOn[i])), w)
		case len(inputs) == 0, f.isStuck(l, w), !gate.Admit(w):
		case !s.seatOnFree(w, inputs):
			s.unseated = append(s.unseated, w)
		}
	}
	return s
}

// seatOnFree reports whether an entry finds free resources, or a copy under way that no other entry counts on.
func (s *fetchPlan) seatOnFree(w *ledger.Placement, inputs ledger.Inputs) bool {
	need := inputs.Need(&w.Request)
	if _, isKnown := s.targets[need]; !isKnown {
		s.targets[need] = s.listTargets(s.listFitting(w), inputs)
	}
	isUnclaimed := func(t *target) bool { return t.state.isRunning() && !t.isUsed }
	isFree := func(t *target) bool {
		return fits(t.host, w) && s.reserved.For(t.host.ID, w, w.RequestFor(t.host.ID), s.now) == nil
	}
	chosen := s.choose(w, s.targets[need], func(t *target) bool {
		t.isFull = !fitsDemand(t.host, w)
		if t.state == fetchNeedless && w.Gang() == nil { // Next has found something else in the way
			return false
		}
		return isFree(t) || isUnclaimed(t) && fits(emptied(t.host), w)
	})
	isDoubtful := func(t *target) bool { return t.state.hasFailed() || !isFree(t) }
	s.seated[w.ID] = slices.ContainsFunc(chosen, needsFetch) && !slices.ContainsFunc(chosen, isDoubtful)
	s.seat(w, chosen)
	// The rest of a long sweep must not examine the full hosts again.
	s.targets[need] = slices.DeleteFunc(s.targets[need], func(t *target) bool { return t.isFull && !isUnclaimed(t) })
	return chosen != nil
}

func needsFetch(t *target) bool { return t.state != fetchNeedless }

// listFitting returns the hosts that have free resources for an entry, or are fetching anything.
func (s *fetchPlan) listFitting(w *ledger.Placement) []*sched.Host {
	demand := w.Request.Demand()
	if hosts, isKnown := s.fitting[demand]; isKnown {
		return hosts
	}
	isFetching := map[string]bool{}
	for f, state := range s.Fetches {
		isFetching[f.Node] = isFetching[f.Node] || state.isRunning()
	}
	var hosts []*sched.Host
	for _, h := range s.l.Hosts() {
		if isFetching[h.ID] || fitsDemand(h, w) {
			hosts = append(hosts, s.copyOf(h))
		}
	}
	s.fitting[demand] = hosts
	return hosts
}

// listTargets returns those of the hosts that have the inputs or can fetch them, best first. Large hosts need the fewest copies.
func (s *fetchPlan) listTargets(hosts []*sched.Host, inputs ledger.Inputs) (targets []*target) {
	for _, h := range hosts {
		t := target{host: h, state: fetchNeedless}
		for _, in := range inputs {
			if in.IsOn(h.ID) {
				continue
			}
			f := Fetch{Node: h.ID, ID: in.ID, IsImage: in.IsImage}
			t.fetches, t.state = append(t.fetches, f), max(t.state, s.Fetches[f])
			if !s.canFetch(&in) {
				t.state = FetchPaused
			}
		}
		if t.state != FetchPaused && s.Alive(h.ID) {
			targets = append(targets, new(t))
		}
	}
	slices.SortStableFunc(targets, func(a, b *target) int {
		return cmp.Or(cmp.Compare(a.state, b.state), len(a.fetches)-len(b.fetches), len(b.host.GPUs)-len(a.host.GPUs))
	})
	return targets
}

// canFetch reports whether a live host can send an input.
func (s *fetchPlan) canFetch(in *ledger.Input) bool {
	can, isKnown := s.hasSource[in.ID]
	switch {
	case isKnown:
	case in.IsImage:
		can = s.CanMove(s.l, in.ID)
	case in.Dataset != nil:
		can = slices.ContainsFunc(in.Dataset.Nodes, s.Alive)
	}
	s.hasSource[in.ID] = can
	return can
}

// choose returns the first target that suits each member of an entry, or nil if a member finds none.
func (s *fetchPlan) choose(w *ledger.Placement, targets []*target, suits func(*target) bool) (chosen []*target) {
	home := s.homes[nameKind(w)]
	for _, m := range s.l.Entrants(w) {
		eligible := s.l.Eligibility(m, ledger.ForQueue).Ignoring(ledger.RuleData)
		at := slices.IndexFunc(targets, func(t *target) bool {
			node := t.host.ID
			if home != "" && home != node || slices.Contains(chosen, t) || !eligible.Allows(node) || !suits(t) {
				return false
			}
			return s.mayDispatch(s.l, m, node) && s.l.RetryAt(m, node, s.now).IsZero()
		})
		if at < 0 {
			return nil
		}
		chosen = append(chosen, targets[at])
	}
	return chosen
}

// seat counts an entry on its targets, and adds their fetches to the plan.
func (s *fetchPlan) seat(w *ledger.Placement, targets []*target) {
	for _, t := range targets {
		if s.take(t.host, w); !t.isUsed {
			t.isUsed, s.fetches = true, append(s.fetches, t.fetches...)
		}
	}
}

func (s *fetchPlan) take(h *sched.Host, w *ledger.Placement) {
	if _, isKnown := s.homes[nameKind(w)]; !isKnown && isOfSweep(w) {
		if s.homes[nameKind(w)] = ""; s.l.ListConfined(w) != nil {
			s.homes[nameKind(w)] = h.ID
		}
	}
	if grant, _, ok := sched.Allocate(h, w.RequestFor(h.ID), s.l.Settings().StartPort, nil); ok {
		h.Held.Add(grant)
	}
}

func (s *fetchPlan) copyOf(h *sched.Host) *sched.Host {
	if s.hosts[h.ID] == nil {
		own := *h
		own.Held = h.Held.Clone()
		s.hosts[h.ID] = &own
	}
	return s.hosts[h.ID]
}

func emptied(h *sched.Host) *sched.Host {
	empty := *h
	empty.Held = sched.Held{}
	return &empty
}

func fits(h *sched.Host, w *ledger.Placement) bool {
	_, ok := sched.Fit(h, w.RequestFor(h.ID))
	return ok
}

// fitsDemand is fits for all entries with the same demand, which may differ in their ports.
func fitsDemand(h *sched.Host, w *ledger.Placement) bool {
	r := w.Request
	r.Host, r.Only, r.Ports = "", nil, nil
	_, ok := sched.Fit(h, &r)
	return ok
}
