package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// explainInGang says why the member of a gang has failed or was stopped, if its own end does not tell. Otherwise it
// returns "".
func (v *jobsView) explainInGang(p *ledger.Placement, state protocol.JobState) string {
	switch o := p.Gang().Outcome; {
	case o == nil || v.lost[p] != nil:
	case state == protocol.JobWaits && o.Kind == ledger.OutcomeSilent && o.Rank == p.Rank():
		return "host " + v.ledger.Node(p.Node).Name + " did not answer, and the retry waits for it"
	case state == protocol.JobFailed && o.Kind == ledger.OutcomeSilent:
		return "host " + v.ledger.Node(p.Node).Name + " did not answer"
	case state == protocol.JobFailed && p.Why == "" && (o.Kind == ledger.OutcomeGone || p.End == nil):
		return "was lost for a while"
	case state == protocol.JobStopped && o.IsFailure():
		return "ended because of " + protocol.RankName(p.Job.Name, o.Rank)
	}
	return ""
}

// describeGang adds to a job what only a gang has.
func (v *jobsView) describeGang(job *protocol.Job, members []protocol.Member) {
	placements := v.membersOf(job.Name)
	at := slices.IndexFunc(placements, func(p *ledger.Placement) bool { return p.Gang() != nil && v.lost[p] == nil })
	g := placements[max(at, 0)].Gang()
	if g == nil {
		return
	}
	job.Nodes = g.Size
	for i, p := range placements {
		if p.Gang() != nil && (p.Gang().Bound || !p.Rests()) {
			job.Hosts = append(job.Hosts, members[i].Host)
		}
	}
	if o := g.Outcome; o.IsFailure() {
		job.FailedFirst = protocol.RankName(job.Name, o.Rank)
		job.Note = "" // if that member was removed, describeAbsent says so
		if at := slices.IndexFunc(members, func(m protocol.Member) bool { return m.Index == o.Rank+1 }); at >= 0 {
			m := members[at]
			job.FailedFirst, job.Note = m.Name, fmt.Sprintf("%s failed first, on %s", m.Name, m.Host)
			if m.Why != "" {
				job.Note += ": " + m.Why
			}
		}
	}
}

// explainPeers says why a gang is not whole.
func (v *jobsView) explainPeers(p *ledger.Placement) string {
	peers := v.ledger.Peers(p)
	if len(peers) == 0 {
		return "its members are gone"
	}
	if rank := ledger.MissingRank(peers); rank >= 0 {
		return fmt.Sprintf("lacks %s: the same submit with --name %s adds it", protocol.RankName(p.Job.Name, rank), p.Job.Name)
	}
	if ledger.HasRound(peers) {
		return "its other members are ending"
	}
	return "its members are being made"
}

// explainCapacity says how far a whole gang that waits is from its places.
func (a *Explainer) explainCapacity(l *ledger.Ledger, p *ledger.Placement, now time.Time) string {
	capacity, size := l.CountFitting(p, now, a.Hosts.Answers), p.Gang().Size
	host := "host"
	if len(l.MayTakeAfterCopy(p)) < l.NodeCount() {
		host = "eligible host"
	}

	needs := fmt.Sprintf("it needs %d %ss", size, host)
	switch {
	case capacity == size:
		return aboutToStart
	case p.Gang().Bound:
		needs = "it needs the hosts that have its files, " + joinHosts(l, l.Peers(p))
	case size == 1:
		needs = "it needs 1 " + host
	}
	has := map[int]string{0: "none has", 1: "1 has"}[capacity]
	if has == "" {
		has = fmt.Sprint(capacity, " have")
	}
	if l.FitsAfterCopy(p) {
		has += " its data and"
	}
	return needs + ", and " + has + " enough free resources"
}

func joinHosts(l *ledger.Ledger, members []*ledger.Placement) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = l.Node(m.Node).Name
	}
	return strings.Join(names, ", ")
}

// describeWaitingGang completes the row of a whole gang in the queue.
func (a *Explainer) describeWaitingGang(l *ledger.Ledger, p *ledger.Placement, row protocol.Waiting, now time.Time) Waiter {
	row.Why = a.explainCapacity(l, p, now)
	var fitTimes []time.Time
	eligible, full := map[string]bool{}, map[string]bool{}
	for _, m := range l.Peers(p) {
		for _, h := range l.MayTake(m) {
			eligible[h.ID] = true
		}
		for x := range l.QueueExclusions(m) {
			if x.Rule == ledger.RuleDisk {
				full[x.Shortage().Host] = true
			}
		}
	}
	for _, h := range l.Hosts() {
		if full[h.Name] {
			row.Why += "; the disk of " + h.Name + " is full"
		}
		at, known := l.FitsAt(p, h.ID, now)
		if retry := l.RetryAt(p, h.ID, now); retry.After(at) {
			at, row.Why = retry, row.Why+"; "+h.Name+" is "+describeSkip(p, h.ID)
		}
		if known && eligible[h.ID] && a.Hosts.Answers(h.ID) {
			fitTimes = append(fitTimes, at)
		}
	}
	if slices.SortFunc(fitTimes, time.Time.Compare); len(fitTimes) >= p.Gang().Size {
		row.FitsAt = new(slices.MaxFunc([]time.Time{fitTimes[p.Gang().Size-1], now}, time.Time.Compare))
	}
	var kept []string
	for _, node := range p.QueueEntry.ReservedNodes() {
		kept = append(kept, l.NodeName(node))
	}
	if slices.Sort(kept); len(kept) > 0 {
		row.Why += "; reserved for it" + describeBound(l, p) + ": " + strings.Join(kept, ", ")
	}
	for _, m := range l.Peers(p) {
		if !a.Hosts.Answers(m.Node) && m.NeedsItsHost() {
			row.Why = "host " + l.NodeName(m.Node) + ", which has one of its members, does not answer"
		}
	}
	return Waiter{row, waitReasons{row.Why, row.Why}}
}

// explainGang returns more sentences about the gang of a placement, or "" if it has none.
func (a *Explainer) explainGang(c *fleet.Call, p *ledger.Placement) (says string) {
	if p.Gang() == nil {
		return ""
	}
	reader := a.readerOf(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if p = l.Placement(p.ID); p.Gang() == nil {
			return
		}
		job, _ := a.viewJobsAs(l, reader).describe(p.Job.Name)
		says = fmt.Sprintf(" It is rank %d of job %s", p.Rank(), job.Name)
		switch {
		case p.Waits() && l.Gate().Blocker(p) == ledger.QueueBlockerNone:
			says += ": " + a.describeWaitingGang(l, l.EntryOf(p), protocol.Waiting{}, time.Now()).Why
		case len(job.Hosts) > 0:
			says += ", which spans the hosts " + strings.Join(job.Hosts, ", ")
		}
		if says += "."; job.FailedFirst != "" {
			says += " " + job.Note + "."
		}
		if p.Dispatched() && !p.Gang().IsLaunched() {
			says += " It starts when all members have their image and reach each other."
		}
	})
	return says
}
