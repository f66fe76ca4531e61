package containers

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// What lists, creates and starts say about preemption.

// preemptionFigures has the standings of placements and the prospects of those in the queue, by their IDs, as a caller may see them.
// Only ddocker's own commands get them, and the failovers of containers.
type preemptionFigures struct {
	standings map[string]*protocol.Standing
	prospects map[string]*protocol.Prospect
	view      status.View
	impasses  map[string]*status.Impasse
}

// askFigures begins to ask the hosts, if the client is ddocker's own: others would not read the answer. Without
// limits and spare containers there is seldom anything to say. The returned function waits for the figures of all placements.
func (a *Containers) askFigures(c *fleet.Call) (await func() *preemptionFigures) {
	if !c.IsFromDdocker() {
		return func() *preemptionFigures { return nil }
	}
	impasses, sees := make(chan map[string]*status.Impasse, 1), a.Visibility(c)
	go func() {
		found := a.FindImpasses(c.Context(), func(p *ledger.Placement) bool { return sees(p.Owner) })
		for id, i := range found {
			found[id] = i.For(sees)
		}
		impasses <- found
	}()
	if !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.UsesPreemption() || l.HasPreemptions() }) {
		return func() *preemptionFigures { return &preemptionFigures{view: a.View(), impasses: <-impasses} }
	}
	answer := make(chan status.Runs, 1)
	go func() { answer <- a.AskRunning(c.Context(), fleet.EveryNode) }()
	return func() *preemptionFigures {
		running, all := <-answer, &preemptionFigures{prospects: map[string]*protocol.Prospect{}, view: a.View(), impasses: <-impasses}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			view := status.NewStandings(l, running, time.Now())
			all.standings = view.All()
			for id, s := range all.standings {
				all.standings[id] = status.HideStanding(s, sees)
			}
			for _, w := range l.Queue(time.Now()) {
				is := status.HideProspect(view.Prospect(w), sees)
				for _, p := range l.Entrants(w) {
					all.prospects[p.ID] = is
				}
			}
		})
		return all
	}
}

// ReadStandings asks the holders, and returns the standings of placements as the caller may see them. Each may be nil.
func (a *Containers) ReadStandings(c *fleet.Call, list ...*ledger.Placement) []*protocol.Standing {
	running, all, sees := a.AskHolders(c.Context(), list), make([]*protocol.Standing, len(list)), a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		view := status.NewStandings(l, running, time.Now())
		for i, p := range list {
			if p = l.Placement(p.ID); p != nil {
				all[i] = status.HideStanding(view.Of(p), sees)
			}
		}
	})
	return all
}

// AskHolders returns what runs on the hosts that hold these placements, or other members of their gangs.
func (a *Containers) AskHolders(ctx context.Context, list []*ledger.Placement) status.Runs {
	nodes := map[string]bool{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range list {
			for _, m := range l.Together(p) {
				nodes[m.Node] = nodes[m.Node] || !m.Rests()
			}
		}
	})
	return a.AskRunning(ctx, func(node string) bool { return nodes[node] })
}

// AsWaiter returns a reservation as far as it decides who would be preempted for it. It lacks the ports.
func AsWaiter(r *ledger.Reserve) *ledger.Placement {
	w := r.Draft()
	w.Request.Ports = nil
	return w
}

// adviseWaiting adds to the refusal of a create that others would be preempted for the container, if that is so.
func (a *Containers) adviseWaiting(ctx context.Context, r *ledger.Reserve, err error) error {
	w := AsWaiter(r)
	if !LacksCapacity(err) || !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.UsesPreemption() && l.Quotas().Covers(w) && l.Gate().CheckHardLimit(w) == nil
	}) {
		return err
	}
	running, fitsByPreemption := a.AskRunning(ctx, fleet.EveryNode), false
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		fitsByPreemption = status.NewStandings(l, running, time.Now()).FitsByPreemption(w, listOpenHosts(l, r))
	})
	if !fitsByPreemption {
		return err
	}
	return ledger.RefusalIn(err).Between("", "; if it were queued, other containers would be preempted for it")
}

// warnOfQuota returns what the owner should know about a container that has just got its place, or joined the queue, and
// also sets it as a header. It is empty if there is nothing to say.
func (a *Containers) warnOfQuota(h http.Header, p *ledger.Placement) (warning string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if now := l.Placement(p.ID); now != nil && (now.Spare || l.Settings().Limits != nil) {
			warning = describeQuota(l, now)
		}
	})
	if warning != "" {
		wire.Warn(h, warning)
	}
	return warning
}

func describeQuota(l *ledger.Ledger, p *ledger.Placement) string {
	quotas := l.Quotas()
	has, quota := quotas.HeldBeside(p), quotas.GPUs(p.CountsFor())
	overQuota := quotas.Held(p.CountsFor()) > quota
	keepsGPUs := l.NeverPreempted(p) && len(p.Grant.GPUs) > 0
	isOver := quotas.IsOverQuota(p) || (keepsGPUs && overQuota)
	switch {
	case p.Waits() && l.Gate().Blocker(p) == ledger.QueueBlockerLimit:
		return l.Gate().CheckHardLimit(p).Message
	case p.Spare && p.AutoRemove:
		return "this container will not be preempted despite --spare: with --rm, a stop would delete its files"
	case p.Spare && l.IsComposed(p):
		return "this container will not be preempted despite --spare: it is part of a compose project"
	case quotas.IsScattered(p) && !p.Spare:
		return fmt.Sprintf("%s's shares occupy more GPUs than the quota of %s: this container can be preempted, after a warning, when someone is queued for its GPU", p.CountsFor(), quota)
	case p.Waits() && l.ListConfined(p) != nil: // it waits for the host of its volume, whatever the quota
		return ""
	case p.Spare, p.Waits() && (quotas.Covers(p) || p.Gang() == nil && l.Gate().Blocker(p) != ledger.QueueBlockerNone), !p.Waits() && !isOver:
		return ""
	}
	head := fmt.Sprintf("%s's GPU quota is used up (%s of %s allocated)", p.CountsFor(), has, quota)
	switch {
	case quota == 0:
		head = p.CountsFor() + "'s GPU quota is 0"
	case has > quota:
		head = fmt.Sprintf("%s is over the GPU quota (%s allocated, quota %s)", p.CountsFor(), has, quota)
	case has < quota:
		head = fmt.Sprintf("this request takes %s over the GPU quota of %s", p.CountsFor(), quota)
	}
	subject := "this container"
	if p.Job != nil && p.Job.Index > 0 && p.Gang() == nil {
		subject = "any member of job " + p.Job.Name + " over the quota"
	}

	isPreemptible := func(other *ledger.Placement) bool { return !l.NeverPreempted(other) && quotas.IsOverQuota(other) }
	switch {
	case p.Waits() && l.NeverPreempted(p):
		return head + ": " + subject + " waits for free GPUs instead of preempting other users"
	case p.Waits(): // a gang waits also if there is free capacity
		return head + ": " + subject + " waits for free GPUs instead of preempting other users, and can be preempted once it runs"
	case l.NeverPreempted(p) && !slices.ContainsFunc(quotas.Holders(p.CountsFor()), isPreemptible):
		return head + ": this container cannot be preempted and counts against the quota first"
	case l.NeverPreempted(p):
		return head + ": this container cannot be preempted and counts against the quota first, so " + p.CountsFor() + "'s older containers can be preempted"
	}
	return head + ": " + subject + " can be preempted when someone is queued for its GPUs"
}

// warnOfCreated warns of the impasse or else the quota of a new container, whose reservation is at this index of the log.
func (a *Containers) warnOfCreated(ctx context.Context, answer *wire.Recorder, p *ledger.Placement, index uint64) []string {
	mayBeBlocked := p.Waits() && (p.Job == nil || p.Job.Index <= 1) // the first member speaks for a sweep
	if !mayBeBlocked && !p.Spare && ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Limits == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.Patience)
	defer cancel()
	a.Cfg.Log.Wait(ctx, index) // the container is made: it does without the warning
	if mayBeBlocked {
		if i := a.FindImpasses(ctx, func(w *ledger.Placement) bool { return w.ID == p.ID })[p.ID]; i != nil {
			return []string{p.Name + " is " + i.String()}
		}
	}
	if warning := a.warnOfQuota(answer.Headers, p); warning != "" {
		return []string{warning}
	}
	return nil
}
