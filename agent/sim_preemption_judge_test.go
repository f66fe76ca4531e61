package agent

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
	"ddocker/test/promises"
)

const (
	// lookWithin is how old a holder's last look may be when its request to stop a container reaches the engine.
	lookWithin = 100 * time.Millisecond
	// quietWithin is how long a whole cluster may take until all due preemptions are done. A waiter for which a container
	// has ended in vain gets no other for a minute.
	quietWithin = 150 * time.Second
)

// judge waits until all is quiet, lets all programs end, and reports what is wrong.
func (r *rivalry) judge() {
	r.countLies()
	within := quietWithin
	if slices.ContainsFunc(r.plan.Rules, func(rules rules) bool { return rules.None }) {
		within += 2 * settings.DefaultGrace // a spare container may ignore its signal, and so may the next one
	}
	unsettled := r.await(within, r.listUnsettled)
	if revenge := r.findRevenge(); len(unsettled) == 0 && revenge > 0 {
		time.Sleep(revenge)
		unsettled = r.await(within, r.listUnsettled)
	}
	for _, wrong := range unsettled {
		r.wrong("when all is quiet, %s", wrong)
	}
	r.judgePlaces()
	r.change(r.judgeBlocked)
	r.judgeReserved()
	r.setPhase(phaseClosing)
	for _, owed := range r.await(2*jobsWithin, r.listOwed) {
		r.wrong("%s", owed)
	}
	r.setPhase(phaseQuiet)
	r.change(func() {
		r.follow()
		for _, t := range r.tenants {
			if r.placeOf(t).owes() {
				r.wrong("the host of %s is back, and has not carried out its stop", t.name)
			}
			for i, run := range t.stays {
				for _, wrong := range slices.Concat(r.judgeSignals(t, run), r.judgeRun(t, i)) {
					r.wrong("%s %s (run %d, from %v)", t.name, wrong, i+1, run.from)
				}
			}
		}
		r.judgeAudit()
		r.outcome.Created = len(r.tenants)
		for _, t := range r.tenants {
			if r.outcome.Runs += len(t.stays); r.placeOf(t).waited {
				r.outcome.Waited++
			}
			if slices.ContainsFunc(r.placeOf(t).verdicts, func(v *verdict) bool { return v.met }) {
				r.outcome.Counts["schedules in which a container made way"] = 1
			}
		}
	})
	r.judgeReplicas()
}

// findRevenge returns how soon a container that waits because it has been preempted after a notice could give one to its
// successor, or 0 if none waits so.
func (r *rivalry) findRevenge() time.Duration {
	r.lock.Lock()
	defer r.lock.Unlock()
	rules := r.plan.Rules[r.version()]
	if !slices.ContainsFunc(r.tenants, func(t *tenant) bool {
		v := r.lastVerdict(t)
		return r.placeOf(t).Waits() && v != nil && (v.reason == ledger.ReasonIdle || v.reason == ledger.ReasonTime)
	}) {
		return 0
	}
	return cmp.Or(rules.Idle, rules.Time) + 2*readEvery
}

// await returns what list still returns after a while.
func (r *rivalry) await(within time.Duration, list func() []string) []string {
	for end := time.Now().Add(within); ; time.Sleep(500 * time.Millisecond) {
		if wrong := list(); len(wrong) == 0 || time.Now().After(end) {
			return wrong
		}
	}
}

// listUnsettled returns the notices, stops and earmarks, and the waiters for which others should be preempted.
func (r *rivalry) listUnsettled() (open []string) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.follow()
	for _, t := range r.tenants {
		switch p := r.placeOf(t); {
		case p.IsNoticed(), p.IsStopping(), p.IsEarmarked():
			open = append(open, fmt.Sprintf("%s has a notice or an earmark: it is %s", t.name, describePlacement(p.Placement)))
		case p.Waits() && t == t.gang[0] && r.isNeglected(t):
			open = append(open, t.name+" waits within its share beside containers that should make way")
		}
	}
	return open
}

// isNeglected reports whether a waiter would have capacity if containers were preempted for it that may.
func (r *rivalry) isNeglected(w *tenant) bool {
	c := r.describeCluster()
	request := findWork(c.Waiting, w)
	if request == nil || !r.isWithinShare(w, nil) || !r.isReady(w) {
		return false
	}
	if c.FitsOnlyByOvertaking(request) {
		return false
	}
	mustGo := r.listWork(c, func(p *ledger.Placement) bool { return r.mustBePreempted(c, r.find(p.Name), w) })
	return r.hasClaim(c, request) || c.SeenBy(request).Fits(request, mustGo...)
}

// mustBePreempted reports whether a container must be preempted for a waiter, now or as soon as it has been idle long enough.
// One that its owner has kept need not go for idleness or time.
func (r *rivalry) mustBePreempted(c *promises.Cluster, t, w *tenant) bool {
	rules, kept, idles, over := r.plan.Rules[r.version()].inForce(), false, true, true
	for _, m := range t.gang {
		p := r.placeOf(m)
		if kept = kept || len(m.keeps) > 0 && (m.keeps[len(m.keeps)-1].to > p.since || p.Placement != nil && p.Kept != nil); !holds(p.Placement) {
			continue
		}
		if m.running() == nil || m.exempt != "" {
			return false
		}
		idles, over = idles && !m.running().working, over && r.now()-p.since >= rules.Time
	}
	var own ledger.Reason
	if p := r.placeOf(w); p.WasPreempted() {
		own = p.Preemption.Reason
	}
	return t.spare || t.owner != w.owner && w.gpus > 0 && c.IsOverQuota(findWork(c.Running, t)) || !kept && own != ledger.ReasonIdle &&
		(idles && rules.Idle > 0 || over && rules.Time > 0 && t.owner != w.owner && own != ledger.ReasonTime)
}

// judgeReserved reports containers that are gone or have another owner unasked. It removes those that hold a place for a
// start which has failed.
func (r *rivalry) judgeReserved() {
	for _, t := range r.tenants {
		var excused, unstarted bool
		r.change(func() {
			excused, unstarted = t.made == never || len(t.removals) > 0, t.job == "" && len(t.stays) == 0
			excused = excused || t.exempt == removable && (len(t.stops)+len(t.kills) > 0 || t.running() == nil && (!unstarted || slices.ContainsFunc(t.starts, span.isOpen)))
		})
		switch p := r.hosts[0].placement(t.name); {
		case t.owner == "":
		case p == nil && !excused: // judgePlaces has compared the ledger with the engines
			r.wrong("%s was acknowledged, was removed by no user, and is gone", t.name)
		case p != nil && p.Owner != t.owner:
			r.wrong("%s was %s's, and belongs to %q unasked", t.name, t.owner, p.Owner)
		case unstarted && p.State() == ledger.StateHolding:
			r.record(&t.removals, -1, "rm "+t.name, func() error {
				return r.hosts[0].docker().ContainerRemove(r.soon(), t.name, container.RemoveOptions{Force: true})
			})
		}
	}
}

// isUntouched reports whether all members of the gang were made, and no user has stopped, restarted or removed one.
func (t *tenant) isUntouched() bool {
	return !slices.ContainsFunc(t.gang, func(m *tenant) bool { return m.made == never || len(m.stops)+len(m.kills)+len(m.removals) > 0 })
}

// wasPreempted reports whether a run has ended under a verdict, or its gang's round has.
// A job that ends by itself after the verdict may run again, because an earlier agent may have signalled it.
func (r *rivalry) wasPreempted(t *tenant, i int) bool {
	next := time.Duration(never)
	if i+1 < len(t.stays) {
		next = t.stays[i+1].from
	}
	return slices.ContainsFunc(t.gang, func(m *tenant) bool {
		return slices.ContainsFunc(r.placeOf(m).verdicts, func(v *verdict) bool { return !v.calledOff && v.overlaps(t.stays[i].from, next) })
	})
}

// isDueAfter reports whether the cluster must run a container again after its first n runs, if users do nothing.
func (r *rivalry) isDueAfter(t *tenant, n int) bool {
	last := t.stays[n-1]
	if r.wasPreempted(t, n-1) || t.job == "" {
		return r.wasPreempted(t, n-1) && (t.job != "" || t.spare || slices.ContainsFunc(r.placeOf(t).verdicts, func(v *verdict) bool { return v.inVain && v.to >= last.from }))
	}
	failures := 0
	for i, run := range t.stays[:n] {
		if run.end == endFinished && run.code != 0 && !r.wasPreempted(t, i) {
			failures++
		}
	}
	return last.end != endFinished || last.code != 0 && failures <= t.retries
}

// listOwed returns the containers that must still run or end.
func (r *rivalry) listOwed() (owed []string) {
	var due []*tenant
	r.change(func() {
		r.follow()
		for _, t := range r.tenants {
			n, p := len(t.stays), r.placeOf(t)
			if t.running() != nil || p.IsStopping() || t.isUntouched() && (n == 0 && (t.job != "" || p.HasQueueEntry()) || n > 0 && r.isDueAfter(t, n)) {
				due = append(due, t)
			}
		}
	})
	for _, t := range due {
		told := ""
		for _, m := range t.gang {
			told += describePlacement(r.hosts[0].placement(m.name))
		}
		if !isExcuse(told) {
			owed = append(owed, fmt.Sprintf("%s must run again or end, and does not: it is %s", t.name, told))
		}
	}
	return owed
}

// hasRequest reports whether is reports true for one of the requests that list returns for the members of a gang.
func (t *tenant) hasRequest(list func(*tenant) []span, is func(span) bool) bool {
	return slices.ContainsFunc(t.gang, func(m *tenant) bool { return slices.ContainsFunc(list(m), is) })
}

func (t *tenant) listStarts() []span { return t.starts }

func (t *tenant) listStops() []span { return t.stops }

func (t *tenant) listEnders() []span { return slices.Concat(t.stops, t.kills, t.removals) }

// judgeRun returns what is wrong with the start and the end of a run.
func (r *rivalry) judgeRun(t *tenant, i int) (wrong []string) {
	run := t.stays[i]
	if i > 0 && !r.isDueAfter(t, i) && !t.hasRequest((*tenant).listStarts, func(s span) bool {
		return s.from < run.from && (t.job != "" || s.to > t.stays[i-1].from)
	}) {
		wrong = append(wrong, "ran more often than it was asked to")
	}
	for _, stop := range t.stops {
		if r.findDeadline(t, stop) < run.to && !t.hasRequest((*tenant).listStarts, func(s span) bool { return s.overlaps(stop.from, run.from) }) {
			wrong = append(wrong, "ran after its stop was acknowledged")
		}
	}
	expires := func(s term) bool { return s.to+s.grace == run.to }
	if !run.isOpen() && run.end == endKilled && !slices.ContainsFunc(run.terms, expires) &&
		!t.hasRequest((*tenant).listEnders, func(s span) bool { return s.overlaps(run.from, run.to) }) {
		wrong = append(wrong, "was killed without a signal and its grace")
	}
	return wrong
}

// findDeadline returns by when a user's stop must have ended the program: by its answer, or, if the machine was silent, by the
// holder's report.
func (r *rivalry) findDeadline(t *tenant, stop span) time.Duration {
	for _, owed := range r.placeOf(t).owed {
		if owed.overlaps(stop.from, stop.to) {
			return max(stop.to, owed.to)
		}
	}
	return stop.to
}

// isAskedFor reports whether a signal follows from a user's request, or from the end of a gang's round.
func (r *rivalry) isAskedFor(t *tenant, run *stay, s term) bool {
	if slices.ContainsFunc(r.placeOf(t).owed, func(owed span) bool { return owed.overlaps(s.from, s.to) }) {
		return true
	}
	// Only a container that was given up still runs after its rm has been acknowledged. Its host stops it when it returns.
	if slices.ContainsFunc(t.removals, func(rm span) bool { return rm.to <= s.from }) {
		return true
	}
	if len(t.gang) == 1 {
		isDuring := func(request span) bool { return request.overlaps(s.from, s.to) }
		isForRestart := s.grace == 0 && slices.ContainsFunc(t.kills, isDuring) // a job is stopped, and then recreated
		return s.given && (isForRestart || s.grace <= userGrace && slices.ContainsFunc(t.stops, isDuring))
	}
	asked := t.hasRequest((*tenant).listEnders, func(request span) bool { return request.from <= s.from })
	halted := slices.ContainsFunc(r.placeOf(t).halts, func(at time.Duration) bool { return at >= run.from })
	hasOwnGrace := s.grace == t.stopTimeout || t.stopTimeout == 0 && s.grace > userGrace // without a stop timeout, that of the limits
	return (asked && s.grace <= userGrace) || (halted && hasOwnGrace)
}

func TestTheJudgeAllowsAHaltedGangsMemberOnlyItsOwnStopTimeout(t *testing.T) {
	member := &tenant{stopTimeout: time.Minute}
	member.gang = []*tenant{member, {}}
	r := &rivalry{log: replay{places: map[*tenant]*place{member: {halts: []time.Duration{time.Hour}}}}}
	for grace, want := range map[time.Duration]bool{time.Minute: true, time.Second: false} {
		if got := r.isAskedFor(member, &stay{}, term{grace: grace, given: true}); got != want {
			t.Errorf("a signal with a grace of %v is allowed: %v", grace, got)
		}
	}
}

// judgeSignals returns what is wrong with the signals of a run, and counts those of the cluster.
func (r *rivalry) judgeSignals(t *tenant, run *stay) (wrong []string) {
	for _, s := range run.terms {
		verdicts := r.placeOf(t).verdicts
		at := slices.IndexFunc(verdicts, func(v *verdict) bool { return v.from <= s.from && s.to <= v.to })
		switch {
		case r.isAskedFor(t, run, s):
			continue
		case at < 0:
			wrong = append(wrong, fmt.Sprintf("got a signal at %v that no user and no entry of the log has asked for", s.to))
			continue
		}
		v := verdicts[at]
		if grace := max(v.grace, t.stopTimeout); s.grace < grace {
			wrong = append(wrong, fmt.Sprintf("had %v after SIGTERM, and its grace is %v", s.grace, grace))
		}
		if v.met || v.waiter == nil {
			continue
		}
		v.met = true
		r.count("stopped: " + string(v.reason))
		if len(t.gang) > 1 {
			r.count("stopped in a gang")
		}
		if len(v.waiter.gang) > 1 {
			r.count("stopped for a gang")
		}
		if why := r.whyOutdated(t, run, v, s); why != "" {
			wrong = append(wrong, fmt.Sprintf("got its signal at %v, although %s", s.to, why))
		}
		if !slices.ContainsFunc(run.host.preemptions(), func(e protocol.AuditEntry) bool {
			return r.isEntryOf(e, t, v) && e.Time.Sub(r.history.began) <= s.from
		}) {
			wrong = append(wrong, "was stopped, and the audit log does not say so")
		}
	}
	return wrong
}

// whyOutdated says what has spoken against a verdict when its first signal was sent, or returns "".
func (r *rivalry) whyOutdated(t *tenant, run *stay, v *verdict, s term) string {
	rules := r.plan.Rules[v.version]
	if limit, slow := map[ledger.Reason]time.Duration{ledger.ReasonIdle: rules.Idle, ledger.ReasonTime: rules.Time}[v.reason]; slow {
		for _, m := range t.gang {
			for _, k := range m.keeps {
				jumped := r.findSpell(func(s *spell) bool { return s.kind == clockJump && s.overlaps(k.from, k.to) }) != nil
				if k.from > run.from && k.from < s.from && k.to < min(v.to, run.to) && !jumped && v.stamp < k.from+max(limit, k.lasts) {
					return fmt.Sprintf("it was kept at %v", k.to)
				}
			}
		}
	}
	if len(t.gang) > 1 {
		return "" // it goes as a whole once that is decided
	}
	looked, idle := s.from-lookWithin, rules.Idle
	for version, request := range r.applied {
		if later := r.plan.Rules[version]; version > v.version && later.None && v.reason != ledger.ReasonSpare && request.to < looked {
			return "the limits were gone"
		} else if version > v.version && later.Idle > 0 {
			idle = min(idle, later.Idle)
		}
	}
	w := v.waiter
	left := func(request span) bool {
		return request.from > v.from && request.to < looked && !w.hasRequest((*tenant).listStarts, func(s span) bool { return s.to > request.from })
	}
	switch {
	case v.reason == ledger.ReasonIdle && !r.hasIdled(t, idle, looked, s.from):
		return "it did not sleep"
	case w.hasRequest((*tenant).listStops, left):
		return w.name + " was stopped and waited no more"
	case slices.ContainsFunc(w.stays, func(other *stay) bool { return other.from > v.from && other.from < looked && other.to > s.from }):
		return w.name + " ran already"
	}
	return ""
}

// isEntryOf reports whether an entry of the audit log may be that of a verdict.
func (r *rivalry) isEntryOf(e protocol.AuditEntry, t *tenant, v *verdict) bool {
	args, _ := url.ParseQuery(e.Args) // an error leaves them empty
	at := e.Time.Sub(r.history.began)
	return e.Object == t.name && at >= v.from && v.waiter != nil && args.Get("reason") == string(v.reason) && args.Get("user") == v.waiter.owner
}

// judgeAudit reports stops in the audit logs that no entry of the log has decided.
func (r *rivalry) judgeAudit() {
	for _, h := range r.hosts {
		for _, e := range h.preemptions() {
			if e.Time.Sub(r.history.began) < r.began {
				continue
			}
			if t := r.find(e.Object); t == nil || !slices.ContainsFunc(r.placeOf(t).verdicts, func(v *verdict) bool { return r.isEntryOf(e, t, v) }) {
				r.wrong("the audit log of %s has a stop that was not decided: %+v", h.name, e)
			}
		}
	}
}
