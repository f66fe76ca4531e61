package ledger

import (
	"cmp"
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// Rest frees what a placement held, because its container has ended. The placement keeps its name
// and the ports that the cluster chose. Only the holder sends it.
type Rest struct {
	Placement string `json:"placement"`
	// Node is the holder, and Container the container that has ended. If the placement has others by
	// now, the command changes nothing.
	Node      string `json:"node"`
	Container string `json:"container"`
	// Restart is the container's restart policy: see Placement.Restart.
	Restart string `json:"restart,omitempty"`
	// Why says why the container could not be started after it was dispatched from the queue. It then
	// leaves the queue, or stays in it with Again. If it was dispatched to another host and was not made
	// there, it belongs to its former host again. With Quit, Why may also say why it could not be started if it were dispatched.
	Why   string `json:"why,omitempty"`
	Again bool   `json:"again,omitempty"`
	// Quit takes a container out of the queue that still waits. Any node may propose that.
	Quit bool `json:"quit,omitempty"`
	// Stop, with Quit, is a [Stop] below level 17.
	Stop bool `json:"stop,omitempty"`
	// End is how the run has ended. It is nil if the container has not run on this place.
	End *End `json:"end,omitempty"`
	// Run is the run that is over. If the placement has begun another one, the command changes nothing. Woke names a run
	// without a number; in stored entries it may be missing unless there is an End or a gang.
	Run  uint64    `json:"run,omitempty"`
	Woke time.Time `json:"woke,omitzero"`
}

// isLate reports whether the command means another container or an earlier run than the placement has.
func (c *Rest) isLate(p *Placement) bool {
	switch {
	case p.Node != c.Node, p.Container != c.Container:
		return true
	case c.Run != 0 && c.End != nil && p.Dispatched():
		return true // the container has ended for a move, whose restart keeps the number of the run
	case c.Run == 0 && c.End == nil && c.Woke.IsZero():
		return false // the command names no run
	}
	return !p.isRun(c.Run, c.Woke)
}

// Wake grants a resting placement its place on its host again, because its container is about to
// start: the same cores and GPUs if they are free, otherwise others. If the placement has kept its place, it only
// ends Placement.Stopped. Only the holder sends it.
type Wake struct {
	Placement string `json:"placement"`
	Node      string `json:"node"` // the holder
	// Wait puts the container in the queue. Any node may propose that. Fresh says that the container has
	// never run, so that it may be made on another host.
	Wait  bool `json:"wait,omitempty"`
	Fresh bool `json:"fresh,omitempty"`
	// Runs says that the container runs already. Then the queue does not matter any more.
	Runs bool `json:"runs,omitempty"`
	// Start, with Wait, is as in Placement.
	Start ClientStart `json:"start,omitempty"`
	// Relocation, with Wait, is as in QueueEntry.
	Relocation *Relocation `json:"roam,omitempty"`
}

// maxWas is how many earlier containers of a placement are remembered.
const maxWas = 16

// Rests reports whether containers rest that have ended: see Rest. If not, they hold everything until
// they are removed.
func (l *Ledger) Rests() bool {
	// In old logs, a stopped container held everything.
	return !l.replaysBelow(8) && l.settings.Stopped == settings.StoppedRests
}

// MayRest reports whether a placement, which may be nil, gives back what it holds when its container has ended.
func (l *Ledger) MayRest(p *Placement) bool {
	if p.State() != StateHolding || !p.IsMade() || p.IsFrozen() {
		return false
	}
	holdsOnlyData := len(p.Data) > 0 && !p.Occupies() // the setting "stopped" is about resources
	return p.Job != nil || p.IsStopping() || holdsOnlyData || l.Rests() && p.Occupies()
}

// Occupies reports whether the placement holds something that another container may need.
func (p *Placement) Occupies() bool {
	g := &p.Grant
	return !g.IsUnpinned() || g.MilliCPU > 0 || g.Memory > 0 || len(g.GPUs) > 0 ||
		slices.ContainsFunc(p.Request.Ports, func(w sched.PortRequest) bool { return w.Host != 0 && w.End == 0 })
}

// Place returns the grant that the placement holds, or had before it rested.
func (p *Placement) Place() *sched.Grant {
	if p.Rests() {
		return p.Last
	}
	return &p.Grant
}

// addTo adds what the placement holds.
func (p *Placement) addTo(h *sched.Held) {
	if !p.Rests() {
		h.Add(&p.Grant)
		return
	}
	for _, b := range p.Grant.Ports {
		h.AddSocket(b.Socket())
	}
}

func (l *Ledger) rest(c *Rest) Result {
	old := l.Placement(c.Placement)
	// In old logs, a lost container kept its queue entry.
	if c.Quit && old == nil && !l.replaysBelow(12) {
		l.changeLost(c.Placement, func(p *LostEntry) { p.Placement.QueueEntry, p.Placement.Stopped = nil, p.Placement.Stopped || c.Stop })
	}
	if l.restMigrating(old, c) {
		return Result{}
	}
	if c.Quit && c.Stop && old.Gang() != nil {
		return l.halt(&Halt{Placement: old.ID, Kind: OutcomeStopped})
	}
	// In old logs, a failed start neither brought victims back, nor counted as a turn.
	failed := !l.replaysBelow(14) && c.Why != "" && !c.Again
	if failed && (old == nil || c.Quit && old.Waits()) {
		l.returnVictims(c.Placement)
	}
	if c.Quit && old.Waits() {
		p := *old
		if failed { // it has had its turn
			p.Woke, p.End = l.at.UTC(), nil
		}
		p.QueueEntry, p.Why, p.Stopped = nil, c.Why, p.Stopped || c.Stop
		return l.replace(&p)
	}
	if c.Stop && (old.Dispatched() || old.State() == StateHolding && l.MayRequeue(old) || old.WasPreempted() && old.Job == nil) {
		p := *old
		p.Stopped = true
		l.replace(&p)
	}
	if old == nil || c.Quit || c.isLate(old) {
		return Result{}
	}
	if c.End != nil && old.LacksEnd() {
		p := *old
		if p.End = c.End; p.WasPreempted() {
			l.endPreempted(&p)
		}
		l.setSettling(&p, 0)
		l.endJob(&p)
		return l.replace(&p)
	}
	if old.Rests() {
		if old.Restart != "" || c.Restart == "" {
			return Result{}
		}
		p := *old // it was made with this policy, and has never held a place
		p.Restart = c.Restart
		return l.replace(&p)
	}
	if c.Container == "" && !old.Dispatched() {
		return Result{} // a reservation cannot rest
	}
	if failed || l.hasFoundNoCommand(old, c.End) {
		l.returnVictims(old.ID)
	}
	if l.mayReturn(old) {
		return l.sendBack(old, c)
	}
	p := old.resting()
	p.Restart, p.Why, p.End = l.policyAfterRest(old, c), c.Why, l.BlameDisk(old, c.End, l.at)
	if !c.Again || p.Stopped {
		p.QueueEntry = nil
	}
	if old.IsStopping() {
		l.endPreempted(p)
	}
	if p.Job != nil && p.End != nil {
		l.endJob(p)
	}
	l.leaveFullDisk(p)
	l.publish(old)
	done := l.replace(p)
	l.putNode(l.nodes[p.Node])
	return done
}

// resting returns a copy of the placement that holds only the ports that the cluster chose.
func (p *Placement) resting() *Placement {
	now, last := *p, p.Grant
	now.Last, now.Grant = &last, sched.Grant{Ports: chosenPorts(&p.Request, &last, true)}
	now.Preemption, now.Kept = p.Preemption.endRun(), nil
	return &now
}

// former returns the container that the placement had before it was dispatched to its present node.
func (p *Placement) former() Instance {
	if len(p.Was) == 0 {
		return Instance{}
	}
	return p.Was[len(p.Was)-1]
}

// mayReturn reports whether the placement was dispatched to another host, is not made there yet, and still
// has its former host to return to.
func (l *Ledger) mayReturn(p *Placement) bool {
	return p.Dispatched() && p.Presence() == PresenceMoving && !p.IsMigrating() && l.nodes[p.former().Node] != nil
}

// sendBack makes a placement belong to the host again from which it was dispatched, where its container
// still is.
func (l *Ledger) sendBack(old *Placement, c *Rest) Result {
	l.publish(old)
	p, was := old.resting(), old.former()
	// In old logs, the copy of a container that was never confirmed stayed on its host.
	if !l.replaysBelow(11) && !l.GaveUp(old.ID, old.Node) {
		l.expired = newest(append(l.expired, old.ID+"@"+old.Node))
	}
	if c.Again {
		p.noteTry(old.Node, l.at)
	}
	if !c.Again || p.Stopped {
		p.QueueEntry = nil
	}
	l.uses.add(old, -1)
	from := l.nodes[old.Node]
	delete(from.held, old.ID)
	l.putNode(from)
	p.Node, p.Container, p.Was, p.Why = was.Node, was.ID, slices.Clone(p.Was[:len(p.Was)-1]), c.Why
	to := *l.nodes[was.Node]
	to.Observed.Containers = slices.DeleteFunc(slices.Clone(to.Observed.Containers), func(o UnmanagedContainer) bool { return o.ID == was.ID })
	l.revise(&to)
	l.putNode(&to)
	p.Endpoints = l.keptEndpoints(p)
	l.giveBlocks(p)
	l.addPlacement(l.nodes[was.Node], p)
	l.moveHomes(p, old.Node)
	return Result{Placement: p}
}

// keeps reports whether a resting placement has kept the port of this request.
func (p *Placement) keeps(i int) bool { return slices.Contains(p.Grant.Ports, p.Last.Ports[i]) }

// chosenPorts returns those ports of a grant that the cluster chose, with or without ranges.
func chosenPorts(r *sched.Request, g *sched.Grant, ranges bool) (ports []sched.Binding) {
	for i, w := range r.Ports {
		if w.Host == 0 || w.End != 0 && ranges {
			ports = append(ports, g.Ports[i])
		}
	}
	return ports
}

func (l *Ledger) wake(c *Wake) Result {
	old := l.Placement(c.Placement)
	if old == nil || old.Node != c.Node {
		return refuse(Unknown, goneWords, c.Placement)
	}
	old, refusal := l.wakeMigrating(old, c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	// In old logs, a start did not take a stop back.
	if !l.replaysBelow(14) && l.MayUndoStop(old) && !c.Wait && !c.Runs {
		p := *old
		p.Stopped = false
		l.beginRun(&p)
		return l.replace(&p)
	}
	if !old.Rests() {
		return Result{Placement: old}
	}
	if old.Waits() && c.Wait {
		if c.Relocation != nil && old.Gang() == nil {
			l.changeQueueEntry(old.ID, func(t *QueueEntry) { t.Relocation = c.Relocation })
		}
		return Result{Placement: l.Placement(old.ID)}
	}
	if refusal := l.CheckDataExists(old); refusal != nil && !c.Runs {
		return Result{Refusal: refusal}
	}
	if old.Gang() != nil && (c.Wait || !c.Runs) {
		return l.wakeGang(old, c)
	}
	if old.Waits() && !c.Runs {
		return refuse(Full, `container %s is queued, and starts by itself when resources are free: see "ddocker queue"`, old.Name)
	}
	grant, shortage, ok := l.regain(old, l.at)
	if c.Runs {
		grant, shortage, ok = l.Regain(old)
	}
	p := *old
	l.beginRun(&p)
	if p.Why, p.Start, p.Clients = "", c.Start, 0; p.Gang() == nil {
		p.Stopped, p.Preemption = false, nil
		p.changeJob((*Job).beginAgain)
	}
	if refusal := l.checkCouldWait(old, old.Node, old.Last); c.Wait && refusal != nil {
		return Result{Refusal: refusal}
	}
	mayLeave := c.Relocation != nil || c.Fresh && old.WasResized() // the new size may fit only other hosts
	// In old logs, a container on a drained host could not join the queue.
	if c.Wait && (mayLeave || l.CouldWake(old) || ok && !l.replaysBelow(12)) { // also on a drained host: its holder starts it only if it has a queue entry
		p.QueueEntry = &QueueEntry{Since: l.at.UTC(), Rank: l.at.UTC(), Stays: !c.Fresh, Relocation: c.Relocation}
		return l.replace(&p)
	}
	if !ok {
		return Result{Refusal: l.cannotWake(old, shortage)}
	}
	if refusal := cmp.Or(l.refuseBlocked(old, nil), l.CheckHardLimit(old, old.Node, grant)); refusal != nil && !c.Runs {
		return Result{Refusal: refusal}
	}
	p.changeJob(func(job *Job) { job.Body = "" })
	l.noteRun(&p)
	p.Woke, p.QueueEntry, p.Start = l.at.UTC(), nil, ""
	l.noteSetup(&p, grant)
	p.Waited = 0
	return l.awake(&p, grant)
}

// CheckJoin returns why a [Wake] would refuse a resting placement a place in the queue, or nil.
func (l *Ledger) CheckJoin(p *Placement) *Refusal {
	if refusal := l.CheckDataExists(p); refusal != nil {
		return refusal
	}
	if p.Gang() != nil {
		return l.checkGangJoin(p)
	}
	if _, shortage, fits := l.Regain(p); !fits && !l.CouldWake(p) && !p.WasResized() {
		return l.cannotWake(p, shortage)
	}
	return l.checkCouldWait(p, p.Node, p.Last)
}

// cannotWake returns the refusal of a start for which the container's host lacks something.
func (l *Ledger) cannotWake(p *Placement, shortage sched.Shortage) *Refusal {
	r := Refuse(Full, Sentencef("container %s cannot start on host %s, which has its files: it needs %s, and %s",
		p.Name, l.NodeName(p.Node), &p.Request, NameUnowned(shortage.String(), shortage.Nameless().String())))
	if shortage.Kind == sched.Unsuited {
		r = r.Between("", "; "+p.Request.WayOut(shortage))
	}
	if r.Prospect = Unfit; l.CouldWake(p) {
		r.Prospect = Later
	}
	return r
}

// CouldWake reports whether the host could take a resting container if it were empty.
func (l *Ledger) CouldWake(p *Placement) bool {
	r := p.next(p.Node)
	_, fits := sched.Fit(emptied(l.nodes[p.Node]), &r)
	return fits
}

// regain returns what a resting placement gets on its host now, behind those in the queue.
func (l *Ledger) regain(p *Placement, now time.Time) (*sched.Grant, sched.Shortage, bool) {
	n := l.nodes[p.Node]
	if r := p.next(p.Node); l.isKept(p.Node, p, &r, now) {
		return nil, sched.Shortage{Host: n.Name, Kind: sched.Unschedulable, What: keptWords}, false
	}
	before := l.aheadOf(p.ID, now)[p.Node]
	grant, shortage, ok := l.grantOn(n, p, before)
	if r := p.next(p.Node); !ok {
		if why := l.inQueue(n, &r, before); why != nil {
			shortage = *why
		}
	}
	return grant, shortage, ok
}

// Regain returns what a resting placement would be granted on its host if the queue were empty. It is for a
// container that runs on its GPUs, or is about to, so what its image requires of them does not count.
func (l *Ledger) Regain(p *Placement) (*sched.Grant, sched.Shortage, bool) {
	runs := *p
	runs.Request.Requires = nil
	if p.Request.Share() > 0 { // it must not be packed onto another GPU
		pinned := runs
		pinned.Request = p.askForLast(runs.Request)
		if grant, shortage, ok := l.grantOn(l.nodes[p.Node].withoutReservations(), &pinned, nil); ok {
			return grant, shortage, true
		}
	}
	return l.grantOn(l.nodes[p.Node], &runs, nil)
}

// grantOn returns what a resting placement would be granted on a node, beside the places in before.
// On its own node it gets what it had, if that is free.
func (l *Ledger) grantOn(n *Node, p *Placement, before *ahead) (*sched.Grant, sched.Shortage, bool) {
	r := p.requestOn(n.Node)
	r.Ports = keptPorts(p)
	if shortage, ok := l.forwardersOf(p)[n.Node]; ok {
		return nil, shortage, false
	}
	host := l.without(n, p.ID)
	if before != nil {
		for i := range before.took {
			host.Held.Add(&before.took[i])
		}
	}
	var nextPort func(proto string, from int) int
	if p.hasReleasedPorts() {
		nextPort = l.ports.next
	}
	host = l.Steer(host, p, &r)
	if n.Node != p.Node {
		host.Unschedulable = n.host.Unschedulable
		return sched.Allocate(host, &r, l.settings.StartPort, nextPort)
	}
	same := p.askForLast(r)
	if host.Slack(&same) == sched.NoSlack && host.Slack(&r) != sched.NoSlack {
		same = r // a share joins others rather than take a free GPU
	}
	if p.Last.Cores.Count() > 0 && p.Last.Cores.Count() == r.Pinned() {
		same.Cores = p.Last.Cores
	}
	if grant, shortage, ok := sched.Allocate(host, &same, l.settings.StartPort, nextPort); ok {
		return grant, shortage, true
	}
	same.Cores = r.Cores // other cores cost nothing, other GPUs may cost a new container
	// In old logs, the same GPUs were granted only with the same cores.
	if grant, shortage, ok := sched.Allocate(host, &same, l.settings.StartPort, nextPort); ok && !l.replaysBelow(9) {
		return grant, shortage, true
	}
	return sched.Allocate(host, &r, l.settings.StartPort, nextPort)
}

// keptPorts returns the ports that the placement asks for, with the numbers that it was granted:
// users may know them.
func keptPorts(p *Placement) []sched.PortRequest {
	ports := slices.Clone(p.Request.Ports)
	for i := range ports {
		if ports[i].End != 0 && p.Rests() && !p.keeps(i) {
			continue // it never had a port of this range
		}
		if p.hasReleasedPorts() && p.Rests() && !p.keeps(i) {
			continue
		}
		ports[i].Host, ports[i].End = p.Place().Ports[i].Host, 0
	}
	return ports
}

// limitResting changes the limits of a placement that rests. They count when it wakes.
func (l *Ledger) limitResting(p *Placement) Result {
	last := *p.Last
	last.Memory, last.MilliCPU = p.Request.Memory, 0
	switch n := p.Request.Pinned(); {
	case p.Request.Cores.Count() > 0:
		last.Cores = p.Request.Cores
	case n > 0:
		last.Cores = last.Cores.First(min(n, last.Cores.Count()))
	default:
		last.Cores, last.MilliCPU = sched.CPUSet{}, p.Request.MilliCPU
	}
	p.Last = &last
	done := l.replace(p)
	l.putNode(l.nodes[p.Node])
	return done
}

// spare adds a placement to what a new container should leave alone on its node: besides what is
// held, the cores, memory and GPUs that resting placements had. There is no such sum while none
// rests. Archived members do not count.
func (n *Node) spare(p *Placement) {
	mayReturn := p.Rests() && p.Archive == nil
	if n.spared == nil && mayReturn {
		held := n.host.Held.Clone() // has p already
		n.spared = &held
	} else if n.spared != nil {
		p.addTo(n.spared)
	}
	if mayReturn {
		last := *p.Last
		last.Ports = nil
		n.spared.Add(&last)
	}
}

// sparing returns the node's host as if resting placements still held their places, or nil if none
// rests there. Their places are given away last.
func (n *Node) sparing() *sched.Host {
	if n.spared == nil {
		return nil
	}
	h := *n.host
	h.Held = *n.spared
	return &h
}

// Sparing returns the hosts of the list as if resting placements still held their places. It
// returns nil if none rests on any of them.
func (l *Ledger) Sparing(hosts []*sched.Host) []*sched.Host {
	if !slices.ContainsFunc(hosts, func(h *sched.Host) bool { return l.nodes[h.ID].spared != nil }) {
		return nil
	}
	list := slices.Clone(hosts)
	for i, h := range list {
		if spared := l.nodes[h.ID].sparing(); spared != nil && h == l.nodes[h.ID].host {
			list[i] = spared
		}
	}
	return list
}
