package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// explainResting says where a container that holds no resources could run.
func (a *Explainer) explainResting(c *fleet.Call, x *protocol.Explanation, s *status.Status) {
	p, now, sees := s.Placement, time.Now(), a.Visibility(c)
	r, way := reservationOf(asRelocating(p)), a.findWayOut(c, p)
	isAsked := func(other *ledger.Placement) bool { return other.ID == p.ID }
	notes := a.explainInputs(c.Context(), isAsked)
	lacksSpace := a.lacksSpaceForVolumes(c.Context(), p)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		may := map[string]bool{p.Node: true}
		for _, m := range l.Peers(p) {
			may[m.Node] = true
		}
		if p.QueueEntry != nil {
			for _, h := range l.MayTakeAfterCopy(p) {
				may[h.ID] = true
			}
		}
		awaited, isDown := findAwaitedVolume(l, p, a.Hosts.Answers)
		anywhere := r
		if way.exists {
			anywhere = reservationOf(p)
			anywhere.Request.Host = ""
		}
		if x.Blocked = l.Progress(now, a.IsMachineSilent).Blocked(p); x.Blocked != nil {
			x.Says, x.Verdict = "Job "+x.Blocked.Explain(p.Job.Name)+".", protocol.VerdictNever
			return
		}
		if over := l.Gate().CheckHardLimit(p); over != nil {
			x.Says, x.Verdict = explainHardLimit(over), judgeHardLimit(over)
			return
		}
		if blocker := l.GateAt(now).Blocker(p); p.Waits() && blocker != ledger.QueueBlockerNone {
			if x.Says = "It waits for its job: "; blocker == ledger.QueueBlockerAfter {
				x.Says = "It depends on another job: it "
			}
			x.Says += a.viewJobs(l, sees).explainBlocker(p) + `. See "ddocker jobs".`
			return
		}
		for _, peer := range l.Peers(p) {
			may[peer.Node] = may[peer.Node] || p.Waits()
		}
		if x.Hosts = a.reasons(sees, l, anywhere, p, way.open(l, may), now); never(x.Hosts) {
			x.Verdict = protocol.VerdictNever
		}
		markMoves(l, x.Hosts, func(node string) bool { return may[node] && !isDown && (!p.Waits() || l.MayGetVolumes(p, node)) })
		if lacksSpace {
			delete(may, p.Node)
			markLackOfSpace(x.Hosts, s.Host)
		}
		switch {
		case lacksSpace && s.Phase != status.Queued && way.exists:
			x.Says = fmt.Sprintf(`It is not running, and the disk of host %s cannot take its volumes. Start it elsewhere with "ddocker start --move %s".`, s.Host, p.Name)
		case s.Phase != status.Queued:
			x.Says = a.explainStopped(l, s, now) + explainShared(l, &r.Request, may)
		case never(x.Hosts):
			x.Says = "It is queued, but cannot run until the hosts or the settings change."
		default:
			x.Says = explainPosition(l, p, now, sees) + explainShared(l, &r.Request, may)
		}
		if x.Says += explainLastMove(l, p); p.Waits() && p.QueueEntry.Relocation != nil && awaited == nil {
			x.Says += " It can run on any host: " + relocationWords + "."
		}
		if note := notes[p.ID]; note != "" {
			x.Says += " Its data: " + note + "."
		}
		explainNetworks(x, l, p, sees)
		if p.Gang() == nil && !isDown {
			if on := l.FindHostAgain(p, r, now, a.answering(may)); on != "" {
				x.Verdict, x.Host = protocol.VerdictNow, l.Node(on).Name
			}
			x.Change = a.change(l, r, p, may, now)
		}
	})
	if i := a.FindImpasses(c.Context(), isAsked)[p.ID]; i != nil && x.Blocked == nil {
		x.Says = "It is " + i.For(sees).String() + ". " + x.Says
	} else if x.Verdict != protocol.VerdictNow && len(x.Hosts) > 0 && c.Caller.Manages(s.Owner()) {
		x.Says += a.CallVolumes(c).InText(way.says)
	}
	a.explainUnsuited(x, &r.Request)
}

// describeWants returns what a request asks for, in words that follow "wants".
func describeWants(r *sched.Request) string {
	const shownPorts = 16
	named := slices.DeleteFunc(slices.Clone(r.Ports), func(p sched.PortRequest) bool { return p.Host == 0 })
	if len(named) > shownPorts {
		brief := *r
		brief.Ports = named[:shownPorts]
		return fmt.Sprintf("%s and %d more", &brief, len(named)-shownPorts)
	}

	if wants := r.String(); wants != new(sched.Request).String() {
		return wants
	}
	return "no particular resources"
}

// explainHardLimit returns a sentence about a container that the hard limit keeps from starting.
func explainHardLimit(over *ledger.Refusal) string {
	if over.Prospect == ledger.Later {
		return "It cannot start now: " + over.Message + "."
	}
	return "It cannot start: " + over.Message + "."
}

func judgeHardLimit(over *ledger.Refusal) protocol.Verdict {
	if over.Prospect == ledger.Later {
		return protocol.VerdictLater
	}
	return protocol.VerdictNever
}

// reservationOf returns what a placement asks for, as a new container would.
func reservationOf(p *ledger.Placement) *ledger.Reserve {
	return &ledger.Reserve{Request: p.Request, Owner: p.Owner, Account: p.Account, Replaces: p.ID, Time: p.Time, Spare: p.Spare, Apart: p.Apart, Job: p.Job}
}

// explainStopped says where a container is that is neither running nor queued, and how to start it.
func (a *Explainer) explainStopped(l *ledger.Ledger, s *status.Status, now time.Time) string {
	p, h := s.Placement, l.Host(s.Node)
	where := "It is not running, and its files are on host " + h.Name
	drained := l.Node(p.Node).DrainInWay(p.Request)
	switch {
	case s.Has(protocol.ConditionStartFailed):
		return ""
	case s.Is(ledger.Old), s.Has(protocol.ConditionForbidden):
		return where + "."
	case drained != nil && !p.IsDoneJob():
		return fmt.Sprintf(`%s. It cannot start there while %s: "ddocker start --move %s" starts it elsewhere.`, where, l.Node(p.Node).DescribeDrain(drained), p.Name)
	case !l.CouldHold(p.Node, reservationOf(p)), h.Unschedulable == "" && !l.CouldWake(p):
		return where + ", which could not take it even if it were empty."
	case !a.Hosts.Answers(p.Node):
		return where + ", which does not answer."
	case h.Unschedulable != "":
		return fmt.Sprintf(`%s, which is %s. It cannot be queued there: start it with "ddocker start %s" when the host has free resources, or add --move to start it elsewhere.`, where, h.Unschedulable, p.Name)
	case p.PresentExcess().IsStop(): // a plain start would end in the same way
		return where + "."
	case p.IsDoneJob():
		return fmt.Sprintf(`It has finished, and its files are on host %s: "ddocker jobs fetch %s PATH" copies them.`, h.Name, p.Name)
	case p.Job == nil && s.Has(protocol.ConditionOutOfMemory):
		return fmt.Sprintf(`%s. Raise its limit with "ddocker update -m SIZE --memory-swap SIZE %s", and then start it with "ddocker start --wait %[2]s".`, where, p.Name)
	case p.Job == nil:
		return fmt.Sprintf(`%s. Start it with "ddocker start --wait %s".`, where, p.Name)
	}
	if p.End != nil {
		where += fmt.Sprintf(`. "ddocker debug %s" opens a shell in a copy of it`, p.Name)
	}
	what := p.NameInQueue()
	if l.Progress(now, nil).StateOf(p) != protocol.JobFailed {
		what = "--stopped " + what
	}
	return fmt.Sprintf(`%s. To run it again, use "ddocker jobs retry %s".`, where, what)
}

// explainPosition says where a container is in the queue.
func explainPosition(l *ledger.Ledger, p *ledger.Placement, now time.Time, sees func(owner string) bool) string {
	queued := l.Queue(now)
	p = l.EntryOf(p)
	at := slices.IndexFunc(queued, func(w *ledger.Placement) bool { return w.ID == p.ID })
	more := explainReservedHosts(l, p) + explainOwnSweep(l, p, queued)
	if at <= 0 {
		return "It is next in the queue." + more
	}
	before := queued[at-1]
	return fmt.Sprintf("It is %s in the queue, after %s, which %s.", protocol.Ordinal(at+1), shownName(before, sees), l.WhyBefore(before, p, now)) + more
}

// shownName returns the name of a container, if the caller may see it.
func shownName(p *ledger.Placement, sees func(owner string) bool) string {
	if !sees(p.Owner) {
		return ledger.HiddenContainer
	}
	if p.Gang() != nil {
		return p.Job.Name
	}
	return p.Name
}

// explainNetworks adds each network of the placement that spans several hosts.
func explainNetworks(x *protocol.Explanation, l *ledger.Ledger, p *ledger.Placement, sees func(owner string) bool) {
	x.Networks = map[string][]string{}
	for _, e := range p.Endpoints {
		if o := l.Object(ledger.Network, e.Network); o != nil && sees(o.Owner) && len(l.HostsOf(o)) > 1 {
			if x.Networks[o.Name] = l.HostNamesOf(o); !ledger.IsJobNetwork(o.Name) { // see explainGang
				x.Says += fmt.Sprintf(" Its network %s spans the hosts %s.", o.Name, strings.Join(x.Networks[o.Name], ", "))
			}
		}
	}
}
