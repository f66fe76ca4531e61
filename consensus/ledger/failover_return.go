package ledger

import (
	"slices"

	"ddocker/sched"
)

// A machine may be back before another host runs its container. The container that has the files then goes on.

// restartInterrupted dispatches a container that has gone down with its machine, if it could have failed over. P is the copy that
// replaces old. It keeps its grant, and its run, so that a stop that is under way counts.
func (l *Ledger) restartInterrupted(old, p *Placement) {
	if l.BlockerOfState(old) != FailoverBlockerNone || old.State() != StateHolding || old.IsStopping() || l.at.Before(old.failsOverFrom()) {
		return
	}
	now, host := l.at.UTC(), l.NodeName(p.Node)
	p.dispatchInPlace(now)
	p.Failovers = p.withFailover(Failover{At: now, From: host, To: host, Restarted: true})
}

// MayResumeOn reports whether the node has the old container of a placement's failover, and may still take the placement back.
func (l *Ledger) MayResumeOn(p *Placement, node string) bool {
	return len(p.Failovers) > 0 && slices.ContainsFunc(l.displaced, func(d Displaced) bool {
		return d.Former != nil && d.Placement == p.ID && d.Node == node
	})
}

// mayResume reports whether the successor of a displaced container has never been started, and no user has stopped, moved or
// changed it. The old container's ports and its host must be free for it, too.
func (l *Ledger) mayResume(d *Displaced) bool {
	old, now, n := d.Former, l.Placement(d.Placement), l.nodes[d.Node]
	switch {
	case old == nil, n == nil, !now.FailsOver():
		return false
	case !now.Rests(), now.Seen.Setup != "", now.End != nil, now.Stopped:
		return false
	case now.IsMigrating(), now.Migrated == nil, now.Migrated.From != d.Host:
		return false
	case now.Name != old.Name, now.Backup != nil, !slices.Equal(now.Networks, old.Networks):
		return false
	case now.Request.MilliCPU != old.Request.MilliCPU, now.Request.Memory != old.Request.Memory, now.Written && !old.Written:
		return false
	}
	var held sched.Held
	for _, other := range n.held {
		other.addTo(&held)
	}
	_, isAvoided := l.CrowdOf(now).RulesOut(n.Node)
	return !isAvoided && !slices.ContainsFunc(old.Grant.Ports, func(b sched.Binding) bool { return held.HasSocket(b.Socket()) })
}

// resume takes a failover back: the displaced container is the placement's again, and its successor is a remnant. If that is not
// possible, it never will be, because the node goes on to retire the container.
func (l *Ledger) resume(d Displaced, node string) {
	if l.changeDisplaced(d.Container, func(d *Displaced) { d.Former = nil }); node != d.Node || !l.mayResume(&d) {
		return
	}
	now, p := l.Placement(d.Placement), *d.Former
	p.Owner, p.Account, p.Given, p.Privileges = now.Owner, now.Account, now.Given, now.Privileges
	p.Time, p.Spare, p.Muted = now.Time, now.Spare, now.Muted
	p.Run, p.Endpoints, p.Bare, p.Preemption = now.Run, now.Endpoints, nil, nil
	p.Failovers = except(p.Failovers, func(f *Failover) bool { return *f == p.LastFailover() })
	p.Migrated = new(*now.Migrated)
	p.Migrated.At, p.Migrated.Resumed, p.Migrated.Why = l.at.UTC(), true, "host "+d.Host+" was back before the new container had started"
	l.remnants = append(slices.Clip(l.remnants), Remnant{Node: now.Node, Placement: p.ID, Migration: l.index, Container: now.Container, Name: p.Name})
	l.displaced = except(l.displaced, func(other *Displaced) bool { return other.Container == d.Container })
	l.takeGiven(d.Container)
	l.unpack(now.ID)
	for _, was := range now.Was {
		delete(l.containers, was.ID)
	}
	l.lift(now)
	l.settleDown(&p, now.Node)
}
