package why

import (
	"cmp"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// findExclusions returns the function that applies the rules for hosts to p, or to the new container r if p is nil. Reachable
// has the nodes that have the files and volumes of p, or could get them.
func findExclusions(l *ledger.Ledger, r *ledger.Reserve, p *ledger.Placement, reachable map[string]bool) (func(*ledger.Node) (ledger.Exclusion, bool), *ledger.Refusal) {
	if p == nil {
		eligible, refusal := l.EligibilityOfNew(r)
		return eligible.Ignoring(ledger.RuleVolumes).RulesOut, refusal // findNewWayOut explains the volumes
	}
	asItIs := l.Eligibility(p, ledger.ForQueue)

	moved := *p
	moved.Request = r.Request
	ignored := ledger.RuleFiles | ledger.RuleVolumes
	if p.Waits() {
		moved.QueueEntry = new(*p.QueueEntry)
		moved.QueueEntry.Relocation = nil // so that the constraints of r count
	} else {
		ignored |= ledger.RuleAntiAffinity | ledger.RuleAddress // they do not prevent a plain start
	}
	withFiles := l.Eligibility(&moved, ledger.ForQueue).Ignoring(ignored)

	return func(n *ledger.Node) (ledger.Exclusion, bool) {
		if reachable[n.Node] {
			return withFiles.RulesOut(n)
		}
		return asItIs.RulesOut(n)
	}, nil
}

// isConfinement reports whether something on its own host keeps an existing container from another host.
func isConfinement(x ledger.Exclusion, p *ledger.Placement) bool {
	if x.Rule == ledger.RuleRequest && x.Shortage().Kind == sched.OtherHost {
		return p.Request.HostReason != "" // only the owner may read that reason
	}
	return x.Rule.Is(ledger.RuleFiles | ledger.RuleVolumes)
}

// explainConfinement returns the reason of the hosts to which an existing container's files or volumes cannot come.
func explainConfinement(l *ledger.Ledger, p *ledger.Placement) string {
	switch r := &p.Request; {
	case r.HostReason == request.NamedHostReason(r.Host):
		return r.HostReason
	case len(l.VolumesAway(p)) > 0:
		return "it cannot leave host " + l.Node(p.Node).Name
	}
	return "its files, volumes or networks are on host " + l.Node(p.Node).Name
}

// explainExclusion returns the reason of a host that a lasting rule excludes.
func explainExclusion(x ledger.Exclusion, r *sched.Request) string {
	switch shortage := x.Shortage(); shortage.Kind {
	case sched.OtherHost:
		return cmp.Or(r.HostReason, "it asks for host "+shortage.What)
	case sched.Excluded:
		return shortage.Predicate()
	}
	return x.Reason()
}

// listQueueExclusions returns the exclusions that the waiting reason of a queued container names. If other hosts are left,
// [describeLeave] tells of the volumes, and the end of the sentence of the anti-affinities.
func listQueueExclusions(l *ledger.Ledger, p *ledger.Placement, eligible []*sched.Host) (excluded []ledger.Exclusion) {
	if len(eligible) == l.NodeCount() {
		return nil
	}
	omitted := ledger.RuleVolumes | ledger.RuleAddress | ledger.RuleData
	if len(eligible) > 0 {
		omitted |= ledger.RuleAntiAffinity
	}
	for x := range l.QueueExclusions(p) {
		if !x.Rule.Is(omitted) {
			excluded = append(excluded, x)
		}
	}
	return excluded
}
