package ledger

import (
	"iter"
	"slices"

	"ddocker/sched"
)

// Purpose is the reason why a host is sought. Purposes are bits, so that a filter can name several.
type Purpose uint8

// The purposes.
const (
	forCreate     Purpose = 1 << iota // a new container: see [Ledger.EligibilityOfNew]
	ForQueue                          // a queued container, which is recreated if it gets another host
	forQueuedMove                     // ForQueue for a container that would take its files along
	forRegroup                        // containers that have never run are recreated together: see [Move]
	ForMove                           // a container moves with its files
	ForBackup                         // the host stores a container's backup
	ForStandby                        // the host starts a container by a failover
	ForRestore                        // a user restores a container on the host that has its backup

	queuePurposes = ForQueue | forQueuedMove
	copyPurposes  = ForBackup | ForStandby | ForRestore
)

// Severity says what waiting can do about an [Exclusion].
type Severity uint8

// The severities, mildest first.
const (
	Queueable Severity = iota // the container can be created on the host, and be queued there
	Temporary                 // it cannot be created there now, but the reason may end by itself
	Lasting                   // waiting does not help
)

// Exclusion says why a host cannot take a container, whatever resources are free there.
type Exclusion struct {
	// Rule is zero for the rules that no caller needs to tell apart.
	Rule     Rule
	Severity Severity

	host string
	objection
}

// Shortage returns the exclusion as a part of a refusal.
func (x Exclusion) Shortage() sched.Shortage {
	if x.kind == sched.Unschedulable {
		return sched.RuledOut(x.host, x.what)
	}
	return sched.Shortage{Host: x.host, Kind: x.kind, What: x.what}
}

// Reason returns a clause in which "it" is the host, such as "it has no active RDMA port".
func (x Exclusion) Reason() string {
	if x.kind == sched.Unschedulable {
		return x.what
	}
	return "it " + x.Shortage().Predicate()
}

// Eligibility applies the [filters] to one container. It is valid as long as its ledger does not change.
type Eligibility struct {
	ledger  *Ledger
	purpose Purpose
	// placement is a draft without a node for a create, and may be lost for a failover or a restore.
	placement *Placement

	create        *Reserve // with forCreate
	home, whyHome string   // with forCreate: see [Ledger.RequiredHome]
	regroup       *Move    // with forRegroup
	move          *Migrate // with ForMove, until the move has begun

	ignored Rule
	least   Severity

	// These are computed at their first use.
	checks     []activeCheck
	isPrepared bool
	crowd      *Crowd
}

type activeCheck struct {
	*filter
	check check
}

// Eligibility returns the eligibility of hosts for an existing container.
func (l *Ledger) Eligibility(p *Placement, purpose Purpose) *Eligibility {
	if purpose == ForQueue && p.QueueEntry != nil && p.QueueEntry.Relocation != nil {
		purpose = forQueuedMove
	}
	return &Eligibility{ledger: l, purpose: purpose, placement: p}
}

// EligibilityOfNew returns the eligibility of hosts for a new container. If the container's networks and volumes are on
// different hosts, it also returns a refusal, and the eligibility disregards where they are.
func (l *Ledger) EligibilityOfNew(c *Reserve) (*Eligibility, *Refusal) {
	draft := c.Draft()
	draft.Networks, draft.Volumes, draft.Apart = c.Networks, c.Volumes, c.Apart
	home, why, refusal := l.RequiredHome(c)
	return &Eligibility{ledger: l, purpose: forCreate, placement: draft, create: c, home: home, whyHome: why}, refusal
}

// Ignoring returns the eligibility without some rules.
func (e Eligibility) Ignoring(rules Rule) *Eligibility {
	e.ignored |= rules
	e.checks, e.isPrepared = nil, false
	return &e
}

// AtLeast returns the eligibility without the rules of a milder severity.
func (e Eligibility) AtLeast(severity Severity) *Eligibility {
	e.least = severity
	e.checks, e.isPrepared = nil, false
	return &e
}

// RulesOut returns the first rule that excludes the node, which is also the most severe.
func (e *Eligibility) RulesOut(n *Node) (Exclusion, bool) {
	e.prepare()
	for _, c := range e.checks {
		if c.onArrival && n.Node == e.placement.Node {
			continue
		}
		if found := c.check(n); found != (objection{}) {
			return Exclusion{Rule: c.rule, Severity: c.severity, host: n.Name, objection: found}, true
		}
	}
	return Exclusion{}, false
}

// Allows reports whether no rule excludes the node with this ID, which must exist.
func (e *Eligibility) Allows(node string) bool {
	e.prepare()
	if len(e.checks) == 0 {
		return true
	}
	_, isOut := e.RulesOut(e.ledger.nodes[node])
	return !isOut
}

func (e *Eligibility) prepare() {
	if e.isPrepared {
		return
	}
	e.isPrepared = true
	for i := range filters {
		f := &filters[i]
		if !e.applies(f) {
			continue
		}
		if check := f.prepare(e); check != nil {
			e.checks = append(e.checks, activeCheck{f, check})
		}
	}
}

func (e *Eligibility) applies(f *filter) bool {
	switch {
	case e.isFor(f.except), f.rule&e.ignored != 0, f.severity < e.least:
		return false
	// In old logs, the filter did not exist yet, or had fewer purposes: see filters.
	case e.ledger.replaysBelow(f.since):
		return e.isFor(f.earlier)
	}
	return true
}

func (e *Eligibility) isFor(purposes Purpose) bool { return e.purpose&purposes != 0 }

// Crowd returns the container's [Crowd], by which callers rank the eligible hosts.
func (e *Eligibility) Crowd() *Crowd {
	if e.crowd == nil {
		e.crowd = e.ledger.CrowdOf(e.placement)
	}
	return e.crowd
}

// group returns the containers that go to the host together.
func (e *Eligibility) group() []*Placement {
	if e.regroup == nil {
		return []*Placement{e.placement}
	}
	var group []*Placement
	for _, id := range e.regroup.Placements {
		group = append(group, e.ledger.Placement(id))
	}
	return group
}

// MayTake returns the hosts on which a queued container may run: first those with the fewest of its [Crowd], and among
// equals the host that has its volumes, then the host that has the container. There may be none.
func (l *Ledger) MayTake(p *Placement) []*sched.Host {
	return l.Eligibility(p, ForQueue).rankedQueueHosts()
}

// MayTakeAfterCopy is [Ledger.MayTake] as if all hosts had the container's [Inputs].
func (l *Ledger) MayTakeAfterCopy(p *Placement) []*sched.Host {
	return l.Eligibility(p, ForQueue).Ignoring(RuleData).rankedQueueHosts()
}

func (e *Eligibility) rankedQueueHosts() []*sched.Host { return e.Crowd().sort(e.queueHosts()) }

// queueHosts is [Ledger.MayTake] without the order by the crowd.
func (e *Eligibility) queueHosts() []*sched.Host {
	hosts := slices.DeleteFunc(e.queueCandidates(), func(h *sched.Host) bool { return !e.Allows(h.ID) })
	return e.ledger.preferVolumes(e.placement, hosts)
}

// QueueExclusions iterates over the exclusions of the hosts for which a queued container would otherwise wait.
func (l *Ledger) QueueExclusions(p *Placement) iter.Seq[Exclusion] {
	return func(yield func(Exclusion) bool) {
		e := l.Eligibility(p, ForQueue)
		for _, h := range e.queueCandidates() {
			x, isOut := e.RulesOut(l.nodes[h.ID])
			if !isOut || x.Rule.Is(RuleFiles|RuleRequest) {
				continue
			}
			if !yield(x) {
				return
			}
		}
	}
}

// queueCandidates returns the hosts to examine for a queued container, its own first. A long queue must not examine every
// host for each container that cannot leave or names its host, so the list omits what [RuleFiles] and [RuleRequest] would exclude for that.
func (e *Eligibility) queueCandidates() []*sched.Host {
	l, p := e.ledger, e.placement
	own := l.nodes[p.Node].host
	hosts := []*sched.Host{own}
	if e.whyConfined() != "" {
		return hosts
	}
	named := ""
	if e.purpose == ForQueue {
		named = p.Request.Host
	}
	for _, h := range l.hosts {
		isMeant := named == "" || named == h.Name || named == h.ID
		if isMeant && h != own {
			hosts = append(hosts, h)
		}
	}
	return hosts
}
