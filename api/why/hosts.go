package why

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// reasons says for each host what it lacks. P is nil for a new container.
func (a *Explainer) reasons(sees func(owner string) bool, l *ledger.Ledger, r *ledger.Reserve, p *ledger.Placement, may map[string]bool, now time.Time) []protocol.HostReason {
	list, asks, reserved := []protocol.HostReason{}, cmp.Or(l.EntryOf(p), r.Draft()), l.ReservedHosts()
	ahead := l.Ahead(asks.ID, now)
	rulesOut, refusal := findExclusions(l, r, p, may)
	for _, host := range l.Hosts() {
		h, closed := new(*host), host.Unschedulable
		h.Unschedulable = "" // or that is all that it lacks
		one := protocol.HostReason{Host: h.Name, Free: "-", Lacks: "-", InWay: []protocol.InWay{}}
		answers, joining := a.Hosts.Answers(h.ID), l.Node(h.ID).IsJoining()
		var whenEmpty sched.Shortage
		if p == nil && len(r.Request.Ports) > 0 {
			whenEmpty, _ = l.CouldStand(h.ID, r)
		}
		unsuited, isUnsuited := h.Unsuited(&r.Request)
		drained := l.Node(h.ID).DrainInWay(r.Request)
		x, isOut := rulesOut(l.Node(h.ID))
		mayQualify := !answers && x.Shortage().Kind == sched.Excluded // a silent host may meet the constraints when it answers again
		switch {
		case refusal != nil:
			one.Reason, one.Never = refusal.Message, true
		case p != nil && isConfinement(x, p):
			one.Reason, one.Never = explainConfinement(l, p), true
		case x.Severity == ledger.Lasting && !mayQualify:
			one.Reason, one.Never = explainExclusion(x, &r.Request), true
		case isUnsuited:
			one.Free, one.Lacks, one.Never = h.FreeFor(&r.Request), unsuited.Missing(), true
			one.Reason, one.Unsuited = "it "+unsuited.Predicate(), true
		case drained != nil:
			one.Free, one.Lacks, one.Reason = h.FreeFor(&r.Request), missing(h, &r.Request), l.Node(h.ID).DescribeDrain(drained)
		case !joining && !l.CouldHold(h.ID, r):
			one.Free, one.Lacks, one.Never = h.FreeFor(withLeastShare(&r.Request)), missing(h, &r.Request), true
			one.Reason = "it is too small, even when it is empty"
		case !answers:
			one.Reason = "it does not answer"
		case joining:
			one.Reason = "it is just joining"
		case closed != "" && (p == nil || p.Waits()): // a plain start works on an unschedulable host
			one.Reason = closed
		case isOut && x.Rule != ledger.RuleData:
			one.Reason, one.OnlyCapacity = x.Reason(), x.Severity == ledger.Queueable
		case whenEmpty.Kind == sched.NoPort:
			one.Reason = "it " + whenEmpty.Predicate()
		default:
			one.Free, one.Lacks, one.OnlyCapacity = h.FreeFor(&r.Request), missing(h, &r.Request), true
			if one.InWay, one.MoreInWay = obstacles(l, h, &r.Request, sees); one.Lacks == "-" {
				for _, before := range ahead[h.ID] {
					one.Reason = "needed by " + shownName(before, sees) + ", which is ahead in the queue"
				}
			}
			if why := findLackedGPU(h, &r.Request); why.Fault == sched.GPUDrained {
				one.Reason = "it has a GPU that is " + why.String()
			} else if len(one.InWay) == 0 && !why.IsZero() {
				one.Reason = "it has a GPU that is " + why.State() + `: see "ddocker nodes"`
			}
			if lacksGPUs(h, &r.Request) {
				one.Reason = cmp.Or(explainReserved(l, h, &r.Request, sees), one.Reason)
			}
			if at, known := l.WhenFits(&r.Request, h.ID, now); known {
				if at.Before(now) {
					at = now
				}
				one.FitsAt = &at
			}
			if isOut && one.Lacks == "-" {
				one.Reason, one.FitsAt = x.Reason(), nil
			}
			if p.Waits() && one.Lacks == "-" {
				isCancelled := p.QueueEntry.Declined && p.QueueEntry.Relocation == nil && h.ID != p.Node // then no further try comes
				if retry := l.RetryAt(p, h.ID, now); !retry.IsZero() && !isCancelled {
					one.Reason, one.FitsAt = "it is "+describeSkip(p, h.ID), &retry
				}
			}
			if first := reserved.For(h.ID, asks, &r.Request, now); first.IsEarmarked() {
				one.Reason, one.FitsAt = "reserved for "+shownName(first, sees)+", for which containers are being preempted", nil
			} else if first != nil {
				one.Reason, one.FitsAt = "reserved for "+shownName(first, sees)+", which is queued"+describeClaim(first, h.ID), nil
			}
		}
		list = append(list, one)
	}
	return list
}

// never reports whether none of the hosts will ever have capacity.
func never(hosts []protocol.HostReason) bool {
	return !slices.ContainsFunc(hosts, func(h protocol.HostReason) bool { return !h.Never })
}

// findLackedGPU returns why a GPU is unavailable that would do for the request, if the host lacks GPUs for it, and the reason
// has a state such as "busy". Otherwise the result is zero.
func findLackedGPU(h *sched.Host, r *sched.Request) sched.Unavailability {
	if !lacksGPUs(h, r) {
		return sched.Unavailability{}
	}
	for i := range h.GPUs {
		if g := &h.GPUs[i]; g.Unavailable.State() != "" && gpus.Matches(r, g) {
			return g.Unavailable
		}
	}
	return sched.Unavailability{}
}

// missing lists what the host lacks for the request, or returns "-".
func missing(h *sched.Host, r *sched.Request) string {
	var words []string
	for _, shortage := range sched.Shortages(h, r) {
		if text := shortage.Missing(); text != "" {
			words = append(words, text)
		}
	}
	return cmp.Or(strings.Join(words, ", "), "-")
}

// shownInWay is the largest number of containers that are named for one host.
const shownInWay = 3

// obstacles returns the containers on a host that hold most of what the request lacks there, and the number of the others.
func obstacles(l *ledger.Ledger, h *sched.Host, r *sched.Request, sees func(owner string) bool) (_ []protocol.InWay, more int) {
	kinds := map[sched.Kind]bool{}
	for _, shortage := range sched.Shortages(h, r) {
		kinds[shortage.Kind] = true
	}
	type holder struct {
		protocol.InWay
		weight int64
	}
	var list []holder
	placed := l.Live(h.ID)
	for _, o := range l.Node(h.ID).Observed.Containers { // made outside the cluster
		placed = append(slices.Clip(placed), &ledger.Placement{Name: o.Name, Container: o.ID, Grant: o.Grant})
	}
	for _, p := range placed {
		if p.Rests() {
			continue
		}
		g := &p.Grant
		weight := int64(0)
		for i := range h.GPUs {
			gpu := &h.GPUs[i]
			wouldDo := gpus.Matches(r, gpu) && gpu.Unavailable.Fault != sched.GPUDrained
			if kinds[sched.NoGPU] && slices.Contains(g.GPUs, gpu.UUID) && wouldDo {
				weight += int64(min(g.CountGPUs(), sched.OneGPU)) << 30
			}
		}
		if kinds[sched.NoCores] || kinds[sched.NoShared] {
			weight += int64(g.Cores.Count())*sched.Core + g.MilliCPU
		}
		if kinds[sched.NoShared] && r.Pinned() > 0 && p.ID != "" {
			weight++
		}
		if kinds[sched.NoMemory] {
			weight += g.Memory >> 20
		}
		if kinds[sched.NoPort] && slices.ContainsFunc(r.Ports, func(w sched.PortRequest) bool {
			return slices.ContainsFunc(g.Ports, func(b sched.Binding) bool { return b.Host == w.Host && b.Proto == w.Proto })
		}) {
			weight += 1 << 50
		}
		if weight == 0 {
			continue
		}
		one := holder{protocol.InWay{Name: p.Name, User: p.CountsFor(), Spare: p.Spare, ID: p.Container}, weight}
		if !sees(p.Owner) {
			one.Name, one.User = "", hidden
		}
		if end := p.EndsAt(); !end.IsZero() {
			one.Until = &end
		}
		list = append(list, one)
	}
	slices.SortStableFunc(list, func(x, y holder) int { return cmp.Compare(y.weight, x.weight) })
	out := []protocol.InWay{}
	for _, one := range list[:min(len(list), shownInWay)] {
		out = append(out, one.InWay)
	}
	return out, len(list) - len(out)
}

// markStopped says which containers are in the way only because stopped containers hold what they had.
func (a *Explainer) markStopped(c *fleet.Call, x *protocol.Explanation) {
	if ledger.See(a.Cfg.Log, (*ledger.Ledger).Rests) {
		return
	}

	var ids []string
	for _, h := range x.Hosts {
		for _, obstacle := range h.InWay {
			ids = append(ids, obstacle.ID)
		}
	}

	stopped, rule := a.gpus.ListStopped(c.Context(), ids), ""
	for _, h := range x.Hosts {
		for i := range h.InWay {
			if obstacle := &h.InWay[i]; stopped[obstacle.ID] != "" {
				obstacle.Stopped = true
				rule = ` Stopped containers keep their resources until they are removed, unless the settings say "stopped": "rest".`
			}
		}
	}
	x.Says += rule
}

// nameVolumes gives volumes the names by which the caller knows them.
func (a *Explainer) nameVolumes(c *fleet.Call, x *protocol.Explanation) {
	names := a.CallVolumes(c)
	for i := range x.Hosts {
		x.Hosts[i].Reason = names.InText(x.Hosts[i].Reason)
	}
}

// answering returns those of the nodes that answer, sorted.
func (a *Explainer) answering(may map[string]bool) (nodes []string) {
	for id := range may {
		if a.Hosts.Answers(id) {
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}
