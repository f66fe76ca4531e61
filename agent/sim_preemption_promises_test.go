package agent

import (
	"cmp"
	"math"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/test/promises"
)

// This file describes each state of the log to the judges of package promises.

// reactWithin is what a request may wait beyond notice and grace: for the leader's next look, and for the release of the GPUs.
const reactWithin = 4 * time.Second

func describeHost(h *sched.Host) promises.Host {
	host := promises.Host{Name: h.ID, Cores: int64(h.Cores.Count()-h.Buffer.Cores) * sched.Core, Memory: h.Memory - h.Buffer.Memory}
	for _, g := range h.GPUs {
		if g.Unavailable.Why == "" || h.Held.HasGPU(g.UUID) {
			host.GPUs = append(host.GPUs, promises.GPU{ID: g.UUID, Model: g.Model, Memory: gpuMemory, Overhead: gpuMemory - shareableMemory})
		}
	}
	return host
}

// describeCluster returns the present state of the replay. The victims are just being decided on.
func (r *rivalry) describeCluster(victims ...*tenant) *promises.Cluster {
	return omitBlocked(r.describeWithWholeQueue(victims...))
}

// omitBlocked returns a cluster without the requests that the hard limit keeps from all GPUs.
func omitBlocked(whole *promises.Cluster) *promises.Cluster {
	c := *whole
	c.Waiting = slices.DeleteFunc(slices.Clone(c.Waiting), func(w *promises.Work) bool { return w.OnGPUs != nil && len(w.OnGPUs) == 0 })
	return &c
}

// describeWithWholeQueue is describeCluster with those requests.
func (r *rivalry) describeWithWholeQueue(victims ...*tenant) *promises.Cluster {
	c := &promises.Cluster{Now: r.log.stamp}
	if len(r.tenants) == 0 || r.version() < 0 || r.version() >= len(r.plan.Rules) {
		return c // the schedule has not begun
	}
	if rules := r.plan.Rules[r.version()]; !rules.None {
		c.Limits = map[string]promises.Limit{}
		for _, user := range simUsers() {
			c.Limits[user] = promises.Limit{Quota: rules.shareOf(user), Hard: cmp.Or(rules.Hard, math.Inf(1))}
		}
	}
	var granted []string
	for _, t := range r.tenants {
		switch p := r.placeOf(t); {
		case holds(p.Placement):
			w := r.describeRunning(t)
			w.Leaving = p.IsStopping() && !slices.Contains(victims, t)
			c.Running, granted = append(c.Running, w), append(granted, w.Held...)
		case p.Waits() && !p.IsMigrating() && t == t.gang[0]:
			c.Waiting = append(c.Waiting, r.describeWaiting(t))
		}
	}
	for _, h := range r.log.book.Hosts() {
		host := describeHost(h)
		isUnmanaged := func(g promises.GPU) bool { return h.Held.HasGPU(g.ID) && !slices.Contains(granted, g.ID) }
		host.GPUs = slices.DeleteFunc(host.GPUs, isUnmanaged)
		c.Hosts = append(c.Hosts, host)
	}
	for _, w := range c.Waiting {
		w.OnGPUs = c.ListWithinHardLimit(w)
	}
	return c
}

func (r *rivalry) describeWork(t *tenant) *promises.Work {
	asked := r.placeOf(t).Request // its owner may have changed the size
	w := &promises.Work{
		Name: t.name, Account: t.owner, Job: t.job != "", JobName: t.job, Spare: t.spare, NeverPreempted: t.exempt != "",
		Request: promises.Request{Cores: asked.MilliCPU, Memory: asked.Memory, GPUs: t.gpus, Model: t.model, Share: int64(t.share) << 30},
	}
	if len(t.gang) > 1 {
		w.Gang = t.job
	} else if w.Job {
		w.Sweeps = t.name != protocol.MemberName(t.job, 1)
	}
	return w
}

func (r *rivalry) describeRunning(t *tenant) *promises.Work {
	w, p := r.describeWork(t), r.placeOf(t)
	w.Host, w.Held, w.Since = p.Node, p.Grant.GPUs, p.since
	w.Lasting = t.exempt == composed || t.job == "" && !t.spare && r.plan.Rules[r.version()].None
	return w
}

func (r *rivalry) describeWaiting(t *tenant) *promises.Work {
	w, entry := r.describeWork(t), r.placeOf(t).QueueEntry
	ticket := r.placeOf(t).ticket
	w.Nodes, w.Since, w.Preempted = len(t.gang), ticket.since, ticket.isPreempted
	r.log.turns.Recall(w)

	w.Reserved, w.Behind = entry.ReservedNodes(), entry.Soft
	w.Vacated, w.Draining = entry.Earmarked, entry.GPUs
	for _, m := range t.gang {
		if p := r.placeOf(m); p.Placement != nil && (entry.Stays || t.host != "") {
			w.OnHosts = append(w.OnHosts, p.Node)
		}
	}
	if entry.Relocation != nil && w.OnHosts != nil { // it may leave with its files
		w.OnHosts = append(w.OnHosts, entry.Relocation.Nodes...)
	}
	if t.index != "" {
		w.OnGPUs = []string{"GPU-" + t.host + "-" + t.index}
	}
	return w
}

// listWork returns the running containers of a cluster for whose placements is reports true.
func (r *rivalry) listWork(c *promises.Cluster, is func(*ledger.Placement) bool) []*promises.Work {
	return slices.DeleteFunc(slices.Clone(c.Running), func(w *promises.Work) bool { return !is(r.placeOf(r.find(w.Name)).Placement) })
}

func findWork(list []*promises.Work, t *tenant) *promises.Work {
	if at := slices.IndexFunc(list, func(w *promises.Work) bool { return w.Name == t.name }); at >= 0 {
		return list[at]
	}
	return nil
}

// isReady reports whether a waiter lacks only resources: all its members are created, and no start has failed.
func (r *rivalry) isReady(w *tenant) bool {
	return !slices.ContainsFunc(w.gang, func(m *tenant) bool {
		p := r.placeOf(m)
		return !p.Waits() || !p.IsMade() || p.Why != "" || len(p.Tried) > 0
	})
}

// wasDisturbed reports whether a fault may have acted between a time and the last entry.
func (r *rivalry) wasDisturbed(since time.Duration) bool {
	return r.findSpell(func(s *spell) bool { return s.kind != blind && s.overlaps(since-gossipLag, r.log.at) }) != nil
}

// mayStop reports whether quotas justify the stop of t, one of the victims for the waiter w.
func (r *rivalry) mayStop(t, w *tenant, victims []*tenant) bool {
	c := r.describeCluster(victims...)
	victim := findWork(c.Running, t)
	if !c.IsOverQuota(victim) {
		r.count("stops of an older container of a user over quota")
	}
	return c.MayStop(victim, r.describeWaiting(w), r.listWork(c, (*ledger.Placement).IsStopping))
}

// hasClaim reports whether room must be made for a waiter because of its quota, or is being made.
func (r *rivalry) hasClaim(c *promises.Cluster, w *promises.Work) bool {
	if !r.isReady(r.find(w.Name)) {
		return false
	}
	victims := c.FindVictims(w)
	return victims != nil && !slices.ContainsFunc(victims, func(v *promises.Work) bool { // only what runs is preempted
		return !slices.ContainsFunc(r.find(v.Name).stays, func(run *stay) bool { return run.to > trueTime(v.Since) })
	})
}

// judgeClaims reports the waiters that have had a claim for longer than notice and grace, and records who has one now.
// That time does not run during a fault, or for gossipLag after it.
func (r *rivalry) judgeClaims(c *promises.Cluster) {
	var within time.Duration
	for version, drawn := range r.plan.Rules {
		if drawn.None && version > r.version() {
			break // its long grace excuses nothing yet
		}
		rules := drawn.inForce()
		within = max(within, rules.Notice+max(rules.Grace, longStopTimeout)+reactWithin)
	}
	for _, t := range r.tenants {
		since, hadClaim := r.log.claims[t]
		if hadClaim && r.log.at-since > within && !r.wasDisturbed(r.log.at-within) {
			r.wrong("%s is within its quota and could have had room since %v, but still waits at %v", t.name, since, r.log.at)
			r.log.claims[t] = never
		}
		switch w := findWork(c.Waiting, t); {
		case w != nil && hadClaim && len(w.Vacated) > 0:
		case w == nil || !r.hasClaim(c, w):
			delete(r.log.claims, t)
		case !hadClaim:
			r.log.claims[t] = r.log.at
			r.count("requests with a claim to their quota")
		}
	}
}

// judgePromises judges an entry that has granted resources to some containers, or to none.
func (r *rivalry) judgePromises(index uint64, before *promises.Cluster, granted []*tenant, entry []byte) {
	// A start may pass the first request during a fault and for gossipLag after it, or if the start of that request has failed.
	if first := before.First(); first != nil && (runsAlready(entry) || !r.isReady(r.find(first.Name)) || r.wasDisturbed(r.log.at)) {
		before.Waiting = nil
	}
	for _, t := range granted {
		started := r.describeRunning(t)
		if before.ExceedsHardLimit(started) {
			r.wrong("entry %d starts %s, which is never preempted, on more GPUs than the hard limit of %s", index, t.name, t.owner)
		}
		if err := r.log.overtaking.Start(before, started); err != nil {
			r.wrong("entry %d: %v", index, err)
		}
	}
	after := r.describeCluster()
	if err := r.log.overtaking.Check(after); err != nil {
		r.wrong("entry %d: %v", index, err)
		r.log.overtaking = promises.Overtaking{}
	}
	if first := after.First(); first != nil && first.GPUs > 0 && slices.ContainsFunc(after.Waiting, func(w *promises.Work) bool { return w.GPUs == 0 && after.Fits(w) }) {
		r.count("entries of the log with cores or memory left to a GPU request")
	}
	r.judgeClaims(after)
}

// addArrivingJobs adds the members that hold a place on the host to which their files travel, and returns them. Without this, their
// GPUs would count as those of unmanaged containers.
func (r *rivalry) addArrivingJobs(c *promises.Cluster) (arriving []*promises.Work) {
	for _, t := range r.tenants {
		p := r.placeOf(t)
		if !p.Waits() || p.Job == nil || !p.IsMigrating() || !p.Migration.Other.Holds {
			continue
		}
		w := r.describeWork(t)
		w.Host, w.Held = p.Migration.Other.Node, p.Migration.Other.Place.GPUs
		arriving = append(arriving, w)

		host := &c.Hosts[slices.IndexFunc(c.Hosts, func(h promises.Host) bool { return h.Name == w.Host })]
		for _, h := range r.log.book.Hosts() {
			for _, g := range describeHost(h).GPUs {
				if slices.Contains(w.Held, g.ID) && !slices.Contains(host.GPUs, g) {
					host.GPUs = append(host.GPUs, g)
				}
			}
		}
	}

	c.Running = append(c.Running, arriving...)
	return arriving
}

// judgeBlocked reports the waiters that only the end of a service or an unmanaged container would help, unless they are
// blocked with its name. It also reports blocked waiters that the end of some jobs would help.
func (r *rivalry) judgeBlocked() {
	r.follow()
	c := r.describeCluster()
	isSeen := func(p *ledger.Placement, running bool) bool { return (r.find(p.Name).running() != nil) == running }
	impasses := r.log.book.Impasses(time.Now(), isSeen)
	jobs := r.listWork(c, func(p *ledger.Placement) bool { return p.Job != nil })
	mayEnd := r.listWork(c, func(p *ledger.Placement) bool { return r.find(p.Name).exempt != composed || isSeen(p, false) })
	arriving := r.addArrivingJobs(c)
	jobs, mayEnd = append(jobs, arriving...), append(mayEnd, arriving...)
	for _, w := range c.Waiting {
		t := r.find(w.Name)
		if !r.isReady(t) {
			continue
		}
		if w.Job && w.Nodes == 1 && t.host == "" {
			w.OnHosts = nil // it will move with its files
		}
		later := *w
		later.OnGPUs = r.describeWaiting(t).OnGPUs // the containers that fill its hard limit may end, too
		switch impasse := impasses.Of(r.placeOf(t).Placement); {
		case impasse != nil && c.Fits(w, jobs...):
			r.wrong("%s is shown as blocked, although it waits only for jobs", t.name)
		case c.Fits(&later, mayEnd...):
		case impasse == nil || len(impasse.Holders) == 0:
			r.wrong("the wait of %s has no end, and no container is named as the cause", t.name)
		default:
			r.count("waits that are blocked with a name")
		}
	}
}
