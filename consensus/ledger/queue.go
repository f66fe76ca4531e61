package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
)

// Containers for which there is no free capacity wait in the queue. The leader dispatches them, one after the other,
// as soon as they fit somewhere. New containers are placed as if those in the queue had their places
// already.

const (
	// maxAhead is how many of those in the queue are considered for each request.
	maxAhead = 64
	// longWait is how long a container must have waited until only the time counts.
	longWait = 24 * time.Hour
)

// QueueEntry is the place in the queue of a container that waits for capacity. When it is dispatched, it gets a grant,
// and keeps its QueueEntry until its holder has started it.
type QueueEntry struct {
	// Since is the leader's time when it joined the queue. Rank is the time by which it is compared
	// with others: the owner of several containers may exchange it among them.
	Since time.Time `json:"since"`
	Rank  time.Time `json:"rank"`
	// First is the log index at which an administrator put it before all others; 0 if none did.
	First uint64 `json:"first,omitempty"`
	// Chosen says that its owner has put it first, so that the owner's jobs do not pass it when they take turns.
	Chosen bool `json:"chosen,omitempty"`
	// Passed is the leader's time when another job of its account started while its sweep ran no member. Jobs that are
	// queued after that time have their turns after it.
	Passed time.Time `json:"passed,omitzero"`
	// Stays says that it has files on its host, and can only run there.
	Stays bool `json:"stays,omitempty"`
	// Away says that it cannot be dispatched, because the host that has its container does not answer, or
	// because no host with capacity can get its image.
	Away bool `json:"away,omitempty"`
	// Host is the node that is reserved for it, until the time when it should have capacity there.
	Host  string    `json:"host,omitempty"`
	Until time.Time `json:"until,omitzero"`
	// More are the other nodes that are reserved for a gang.
	More []string `json:"more,omitempty"`
	// Soft says that the container does not keep its place in the queue for these nodes. Below level 30, they are then
	// reserved only against users who want more than their quota.
	Soft bool `json:"soft,omitempty"`
	// GPUs are the UUIDs of the GPUs that are reserved for it against shares.
	GPUs []string `json:"gpus,omitempty"`
	// Earmarked are the nodes on which capacity is being freed for it, by rank: see Preempt. Freed is the leader's time
	// when a container was last stopped for it, or ended.
	Earmarked []string  `json:"earmarked,omitempty"`
	Freed     time.Time `json:"freed,omitzero"`
	// Relocation is set if it may leave with its files.
	Relocation *Relocation `json:"roam,omitempty"`
	// Follows says that its volumes that are Filled may move to the host to which it is dispatched.
	Follows bool `json:"follows,omitempty"`
	// Declined says that a user has cancelled its move, so that it gets no [AllowRelocation].
	Declined bool `json:"declined,omitempty"`
}

// ReservedNodes returns the nodes that are reserved for the container.
func (t *QueueEntry) ReservedNodes() []string {
	if t.Host == "" {
		return nil
	}
	return append([]string{t.Host}, t.More...)
}

// Try is a failed try to make a dispatched container on a host.
type Try struct {
	Node string    `json:"node"`
	At   time.Time `json:"at"`
}

// retryAfter is how long no other try is made on that host.
const retryAfter = time.Minute

// failed reports whether the placement's container could not be made on the node a short time ago.
func (p *Placement) failed(node string, now time.Time) bool {
	return slices.ContainsFunc(p.Tried, func(t Try) bool { return t.Node == node && now.Sub(t.At) < p.RetryPause() })
}

// RetryAt returns when a container in the queue, or its gang, may be dispatched to a node again on which it has failed. It is
// zero if that is so now.
func (l *Ledger) RetryAt(p *Placement, node string, now time.Time) (at time.Time) {
	for _, m := range append(l.Peers(p), p) {
		for _, t := range m.Tried {
			if end := t.At.Add(m.RetryPause()); t.Node == node && end.After(now) && end.After(at) {
				at = end
			}
		}
	}
	return at
}

// noteTry records a failed try in the copy of a placement.
func (p *Placement) noteTry(node string, at time.Time) {
	p.Tried = append(slices.DeleteFunc(slices.Clone(p.Tried), func(t Try) bool { return t.Node == node }), Try{node, at.UTC()})
	p.Tried = p.Tried[max(0, len(p.Tried)-maxWas):]
}

// WasTried reports whether the node has tried in vain to make the placement's container.
func (p *Placement) WasTried(node string) bool {
	return slices.ContainsFunc(p.Tried, func(t Try) bool { return t.Node == node })
}

// Dispatch gives a place to a container in the queue: on the first of the candidates that has capacity beside
// those that stand before it. A gang gets as many of them as it has members. Only the leader proposes it.
type Dispatch struct {
	Placement  string   `json:"placement"`
	Candidates []string `json:"candidates"`
}

// Begin takes a container out of the queue, because it runs. Only the holder sends it.
type Begin struct {
	Placement string `json:"placement"`
	Node      string `json:"node"`
	Run       uint64 `json:"run,omitempty"` // 0 for any
}

// Arrange changes what the leader knows of a container in the queue: see QueueEntry.
type Arrange struct {
	Placement string    `json:"placement"`
	Away      bool      `json:"away,omitempty"`
	Host      string    `json:"host,omitempty"`
	Until     time.Time `json:"until,omitzero"`
	More      []string  `json:"more,omitempty"`
	Soft      bool      `json:"soft,omitempty"`
	GPUs      []string  `json:"gpus,omitempty"`
}

// First puts a container before the others of its owner, or with All before everybody's.
type First struct {
	Placement string `json:"placement"`
	All       bool   `json:"all,omitempty"`
}

// Terms changes what a container's owner says about its place: see Placement.Time.
type Terms struct {
	Placement string        `json:"placement"`
	Time      time.Duration `json:"time,omitempty"`
	Spare     bool          `json:"spare,omitempty"`
}

func (l *Ledger) setTerms(c *Terms) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return refuse(Unknown, releasedWords, c.Placement)
	}
	if old.Gang() != nil {
		l.changeGang(old.Job.Name, func(p *Placement, _ *Gang) { p.Time, p.Spare = c.Time, c.Spare })
		return Result{Placement: old}
	}
	p := *old
	p.Time, p.Spare = c.Time, c.Spare
	return l.replace(&p)
}

// noteQueueEntry keeps the index of those in the queue, and those of gangs, preemption, migration, backups and crowds.
func (l *Ledger) noteQueueEntry(p *Placement) {
	if delete(l.migrating, p.ID); p.IsMigrating() {
		l.migrating[p.ID] = true
	}
	if delete(l.backedUp, p.ID); p.Copying() != nil {
		l.backedUp[p.ID] = true
	}
	var backupHosts []string
	for _, c := range p.Copying().Recorded() {
		backupHosts = append(backupHosts, c.Node)
	}
	l.copiedTo.set(p.ID, backupHosts...)
	l.noteMounts(p)
	l.notePreemption(p.ID)
	l.noteReserved(p.ID)
	l.noteExempt(p)
	l.noteSettled(p.ID)
	if l.noteMember(p); p.isInQueue() {
		l.waiting[p.ID] = true
	} else {
		delete(l.waiting, p.ID)
	}
}

// ahead is the capacity on a node beside the places that containers in the queue are about to get.
type ahead struct {
	host *sched.Host   // as if those in the queue had their places already
	took []sched.Grant // these places
	who  []*Placement  // those containers
}

// aheadOf returns the nodes on which containers in the queue before the given one fit now. An empty
// placement stands behind all.
func (l *Ledger) aheadOf(placement string, now time.Time) map[string]*ahead {
	capacities, gate, reserved, seen := map[string]*ahead{}, l.GateAt(now), l.ReservedHosts(), 0
	if !l.HasQueue() {
		return capacities
	}
	for _, w := range reserved.orderAt(now).queue() {
		if w.ID == placement || seen == maxAhead {
			break
		}
		if gate.Blocker(w) != QueueBlockerNone {
			continue
		}
		if seen++; !w.QueueEntry.Away && l.settle(w, capacities, reserved, now, func(string) bool { return true }) != "" {
			gate.pass(w)
		}
	}
	return capacities
}

// settle adds a queued container to the rooms, on the first host that may take it and has capacity. It
// returns that node, or "".
func (l *Ledger) settle(w *Placement, capacities map[string]*ahead, reserved *ReservedHosts, now time.Time, may func(node string) bool) (node string) {
	if w.Gang() != nil {
		return l.settleAll(w, capacities, reserved, now, func(_ *Placement, node string) bool { return may(node) })
	}
	eligible := l.Eligibility(w, ForQueue)
	crowd := eligible.Crowd()
	if w.StaysApart() {
		for node, at := range capacities {
			for _, before := range at.who {
				crowd.add(before, node)
			}
		}
	}
	hosts := l.smallFirst(w, eligible.queueHosts(), capacities)
	for _, h := range crowd.sort(packFirst(w, l.reservedLast(w, hosts), capacities)) {
		if w.failed(h.ID, now) {
			continue
		}
		if at := capacities[h.ID]; at != nil {
			h = at.host
		}
		r := w.next(h.ID)
		g, _, ok := sched.Allocate(l.Steer(h, w, &r), &r, l.settings.StartPort, nil)
		if !ok || !may(h.ID) || reserved.For(h.ID, w, &r, now) != nil || l.CheckHardLimit(w, h.ID, g) != nil {
			continue
		}
		l.takeAhead(capacities, h.ID, w, g)
		return h.ID
	}
	return ""
}

// takeAhead adds to the rooms the place that a queued container is about to get.
func (l *Ledger) takeAhead(capacities map[string]*ahead, node string, w *Placement, g *sched.Grant) {
	if capacities[node] == nil {
		own := *l.nodes[node].host
		own.Held = own.Held.Clone()
		capacities[node] = &ahead{host: &own}
	}
	at := capacities[node]
	at.host.Held.Add(g)
	at.took, at.who = append(at.took, *g), append(at.who, w)
}

// Next says for each container in the queue, the next one first, where it has capacity now; "" means nowhere. For a gang
// that is the host of rank 0. May reports whether a node can really take the container.
func (l *Ledger) Next(now time.Time, may func(p *Placement, node string) bool) (queue []*Placement, nodes []string) {
	capacities := map[string]*ahead{}
	queue = l.Queue(now)
	nodes = make([]string, len(queue))
	fitting := map[sched.Demand][]*sched.Host{} // many ask for the same, and rooms only get smaller
	uncopied := map[Need]bool{}                 // none of the fitting hosts has the inputs
	keptOff := map[sweepKey]bool{}              // all of the fitting hosts are reserved against an earlier member
	gate, reserved := l.GateAt(now), l.ReservedHosts()
	for i, w := range queue {
		if gate.Blocker(w) != QueueBlockerNone {
			continue
		}
		r := w.next("")
		r.Ports = nil
		inputs := l.InputsOf(w)
		need := inputs.Need(&r)
		sweep, isAlike := w.sweepKey(need.demand)
		if uncopied[need] || isAlike && keptOff[sweep] {
			continue
		}
		key := need.demand
		if _, known := fitting[key]; !known {
			fitting[key] = slices.Clone(l.hosts)
		}
		fitting[key] = slices.DeleteFunc(fitting[key], func(h *sched.Host) bool {
			if at := capacities[h.ID]; at != nil {
				h = at.host
			}
			_, fits := sched.Fit(h, &r)
			return !fits
		})
		if !slices.ContainsFunc(fitting[key], func(h *sched.Host) bool { return inputs.AreOn(h.ID) }) {
			uncopied[need] = true
			continue
		}
		// A whole sweep may wait beside the free GPUs of a reserved host, and must not search all hosts for each member.
		if !slices.ContainsFunc(fitting[key], func(h *sched.Host) bool { return reserved.For(h.ID, w, new(w.next(h.ID)), now) == nil }) {
			keptOff[sweep] = true
			continue
		}
		if w.Gang() != nil {
			nodes[i] = l.settleAll(w, capacities, reserved, now, may)
		} else {
			nodes[i] = l.settle(w, capacities, reserved, now, func(node string) bool { return may(w, node) })
		}
		if nodes[i] != "" {
			gate.pass(w)
		}
	}
	return queue, nodes
}

// sweepKey is equal for queued members of a sweep that a reservation treats alike.
type sweepKey struct {
	job    string
	demand sched.Demand
	time   time.Duration
}

// sweepKey returns false if the queue entry must be judged by itself.
func (p *Placement) sweepKey(demand sched.Demand) (sweepKey, bool) {
	if p.Job == nil || p.IsEarmarked() || p.QueueEntry.Host != "" || len(p.Request.Ports) > 0 {
		return sweepKey{}, false
	}
	return sweepKey{p.Job.Name, demand, p.Time}, true
}

// next returns what a queued container asks of the node now. On its own node it holds the ports that
// the cluster chose for it.
func (p *Placement) next(node string) sched.Request {
	r, ports := p.requestOn(node), keptPorts(p)
	if r.Ports = ports; node == p.Node {
		r.Ports = nil
		for i := range ports {
			if !p.keeps(i) {
				r.Ports = append(r.Ports, ports[i])
			}
		}
	}
	return r
}

// isKept reports whether p must not run on the node with the request r: see [ReservedHosts.For].
func (l *Ledger) isKept(node string, p *Placement, r *sched.Request, now time.Time) bool {
	return l.ReservedHosts().For(node, p, r, now) != nil
}

// inQueue returns why a request finds no free capacity on a node although the node itself has it, or nil.
func (l *Ledger) inQueue(n *Node, r *sched.Request, at *ahead) *sched.Shortage {
	if at == nil {
		return nil
	}
	if _, fits := sched.Fit(n.host, r); !fits {
		return nil
	}
	return &sched.Shortage{Host: n.Name, Kind: sched.Unschedulable, What: "needed by a queued container"}
}

// stand puts a queued reservation that finds no free capacity now. Its container is made on the first
// candidate that could hold it if it were empty.
func (l *Ledger) stand(c *Reserve, nodes []*Node, now time.Time) (on *Node, last *sched.Grant, entry *QueueEntry, overLimit *Refusal) {
	nodes = slices.SortedStableFunc(slices.Values(nodes), func(a, b *Node) int { return l.CompareDisks(a.Node, b.Node) })
	for _, n := range nodes {
		if grant, _, ok := sched.Allocate(emptied(n), &c.Request, l.settings.StartPort, l.ports.next); ok {
			if overLimit = l.checkCouldWait(c.Draft(), n.Node, grant); overLimit != nil {
				continue
			}
			return n, grant, &QueueEntry{Since: now, Rank: now}, nil
		}
	}
	return nil, nil, nil, overLimit
}

// tooSmall returns why no node could hold the reservation even if it were empty.
func (l *Ledger) tooSmall(c *Reserve, nodes []*Node, excluded []Exclusion) *sched.NoFit {
	noFit := &sched.NoFit{Request: &c.Request}
	for _, x := range excluded {
		if x.Severity != Queueable {
			noFit.Shortages = append(noFit.Shortages, x.Shortage())
		}
	}
	for _, n := range nodes {
		if shortage, ok := sched.Fit(emptied(n), &c.Request); !ok {
			noFit.Shortages = append(noFit.Shortages, shortage)
		}
	}
	return noFit
}

// CouldHold reports whether the node is large enough for the reservation, without its drained GPUs. It does not matter what the node
// holds, whether it is unschedulable, and which hosts the reservation asks for.
func (l *Ledger) CouldHold(node string, c *Reserve) bool {
	n := l.nodes[node]
	if n == nil {
		return false
	}
	_, fits := fitEmpty(n, c.Request)
	return fits
}

func fitEmpty(n *Node, r sched.Request) (sched.Shortage, bool) { return fitAnywhere(emptied(n), r) }

// fitAnywhere is [sched.Fit] without the rules for hosts. It opens h, which must be a copy.
func fitAnywhere(h *sched.Host, r sched.Request) (sched.Shortage, bool) {
	h.Unschedulable, r.Host, r.Only = "", "", nil
	return sched.Fit(h, &r)
}

// CouldStand reports whether stand would accept the reservation on the node, which must exist. A container
// in the queue already has the ports that the cluster chooses, so these must be free now.
func (l *Ledger) CouldStand(node string, c *Reserve) (sched.Shortage, bool) {
	_, shortage, ok := sched.Allocate(emptied(l.nodes[node]), &c.Request, l.settings.StartPort, l.ports.next)
	return shortage, ok
}

// emptied returns the node's host as if it held nothing, and all GPUs were open. Drains stay, because waiting does not end them.
func emptied(n *Node) *sched.Host {
	h := inService(n)
	h.Unschedulable, h.HidesHolders = n.host.Unschedulable, len(n.DrainedGPUs) > 0
	for i := range h.GPUs {
		h.GPUs[i].Unavailable = n.drainOf(&h.GPUs[i]).Unavailability()
	}
	return h
}

// inService returns the node's host as if it held nothing, and it and all its GPUs were open.
func inService(n *Node) *sched.Host {
	h := *n.host
	h.Unschedulable, h.Held = "", sched.Held{}
	h.GPUs = slices.Clone(h.GPUs)
	for i := range h.GPUs {
		h.GPUs[i].Unavailable, h.GPUs[i].Reserved = sched.Unavailability{}, 0
	}
	return &h
}

func (l *Ledger) dispatch(c *Dispatch) Result {
	p := l.Placement(c.Placement)
	if !p.isInQueue() || !p.IsMade() {
		return refuse(Unknown, "the container is not queued, or is still being created (record %s)", c.Placement)
	}

	taken := l.planTurn(p)
	done := l.placeEntry(c, p)
	if done.Refusal == nil {
		l.takeTurn(taken)
	}
	return done
}

// placeEntry gives a queue entry a place on one of the candidates of a dispatch.
func (l *Ledger) placeEntry(c *Dispatch, p *Placement) Result {
	before := l.aheadOf(p.ID, l.at)
	if refusal := l.refuseBlocked(p, before); refusal != nil {
		return Result{Refusal: refusal}
	}
	if p.Gang() != nil {
		return l.dispatchGang(c, l.Peers(p), before)
	}
	noFit := sched.NoFit{Request: &p.Request}
	for _, h := range l.MayTake(p) {
		if !slices.Contains(c.Candidates, h.ID) || p.failed(h.ID, l.at) {
			continue
		}
		n := l.nodes[h.ID]
		if r := p.next(h.ID); l.isKept(h.ID, p, &r, l.at) {
			noFit.Shortages = append(noFit.Shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: keptWords})
			continue
		}
		grant, shortage, ok := l.grantOn(n, p, before[h.ID])
		if !ok {
			noFit.Shortages = append(noFit.Shortages, shortage)
			continue
		}
		if refusal := l.CheckHardLimit(p, n.Node, grant); refusal != nil {
			return Result{Refusal: refusal}
		}
		if p.QueueEntry.Relocation != nil && n.Node != p.Node {
			return l.beginRelocation(p, n, grant)
		}
		dispatched := l.grantDispatched(p, n, grant)
		l.bringVolumes(dispatched.Placement)
		return dispatched
	}
	for x := range l.QueueExclusions(p) {
		noFit.Shortages = append(noFit.Shortages, x.Shortage())
	}
	return Result{Refusal: NoCapacity(&noFit, Later)}
}

// grantDispatched gives a waiting placement a place on the node.
func (l *Ledger) grantDispatched(p *Placement, n *Node, grant *sched.Grant) Result {
	entry := *p.QueueEntry
	entry.Host, entry.More, entry.Until, entry.Away, entry.Earmarked = "", nil, time.Time{}, false, nil
	entry.Soft, entry.GPUs = false, nil
	now := *p
	l.beginRun(&now)
	// In old logs, the length of the wait was not recorded.
	if now.QueueEntry, now.Woke = &entry, l.at.UTC(); !l.replaysBelow(14) {
		now.Waited = now.Woke.Sub(entry.Since)
	}
	if n.Node == p.Node {
		return l.awake(&now, grant)
	}
	delete(l.waiting, p.ID)
	l.relocate(&now, n, *grant)
	l.giveBlocks(l.Placement(p.ID))
	return Result{Placement: l.Placement(p.ID)}
}

// awake gives a resting placement a place on its own node.
func (l *Ledger) awake(p *Placement, grant *sched.Grant) Result {
	if p.Grant, p.Last = *grant, nil; p.QueueEntry == nil {
		p.Restart, p.End, p.Preemption = l.policyAfterGrant(p), nil, nil // otherwise its holder needs them for the start
	}
	done := l.replace(p)
	l.putNode(l.nodes[p.Node])
	return done
}

func (l *Ledger) begin(c *Begin) Result {
	old := l.Placement(c.Placement)
	if !old.Dispatched() || old.Node != c.Node || old.IsMigrating() {
		return Result{}
	}
	if c.Run != 0 && c.Run != old.Run {
		return Result{} // the container has ended since, and was dispatched again
	}
	p := *old
	p.QueueEntry, p.Restart, p.End, p.Preemption = nil, l.policyAfterGrant(old), nil, nil
	p.changeJob(func(job *Job) {
		// In old logs, starts were not counted.
		if job.Body = ""; !l.replaysBelow(22) && job.Gang == nil {
			job.Starts++
		}
	})
	l.noteRun(&p)
	l.noteSetup(&p, &p.Grant)
	return l.replace(&p)
}

func (l *Ledger) arrange(c *Arrange) Result {
	old := l.Placement(c.Placement)
	if !old.Waits() {
		return Result{}
	}
	p, entry := *old, *old.QueueEntry
	entry.Away, entry.Host, entry.More, entry.Until, entry.Soft = c.Away, c.Host, c.More, c.Until, c.Soft
	entry.GPUs = c.GPUs
	p.QueueEntry = &entry
	return l.replace(&p)
}

func byQueueRank(a, b *Placement) int {
	return cmp.Or(a.QueueEntry.Rank.Compare(b.QueueEntry.Rank), cmp.Compare(a.ID, b.ID))
}

// putFirst exchanges the ranks of an owner's containers, so that no other user loses by it.
func (l *Ledger) putFirst(c *First) Result {
	chosen := l.EntryOf(l.Placement(c.Placement))
	if !chosen.isInQueue() {
		return refuse(Unknown, "the container is not queued")
	}
	if c.All {
		p, entry := *chosen, *chosen.QueueEntry
		entry.First = l.index
		p.QueueEntry = &entry
		return l.replace(&p)
	}
	own := []*Placement{chosen}
	for id := range l.waiting {
		if p := l.Placement(id); p.Owner == chosen.Owner && p.Account == chosen.Account && p != chosen {
			own = append(own, p)
		}
	}
	slices.SortFunc(own[1:], byQueueRank)
	ranks := make([]time.Time, len(own))
	for i, p := range own {
		ranks[i] = p.QueueEntry.Rank
	}
	slices.SortFunc(ranks, time.Time.Compare)
	if len(ranks) > 1 && ranks[0].Equal(ranks[1]) {
		ranks[0] = ranks[0].Add(-time.Nanosecond)
	}
	for i, old := range own {
		p, entry := *old, *old.QueueEntry
		entry.Rank = ranks[i]
		// In old logs, an entry that was passed kept its place for its reserved host.
		if !l.replaysBelow(30) && old != chosen && entry.Host != "" {
			entry.Soft = true
		}
		// In old logs, jobs took no turns, so the choice was not recorded.
		if !l.replaysBelow(34) && old == chosen {
			entry.Chosen = true
		}
		p.QueueEntry = &entry
		l.replace(&p)
	}
	return Result{Placement: l.Placement(chosen.ID)}
}
