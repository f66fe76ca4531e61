package containers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/standing"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// What lists, explanations, creates and starts say about making way.

// turnFigures has the standings of placements and the prospects of those in line, by their IDs, as a caller may see them.
type turnFigures struct {
	standings map[string]*protocol.Standing
	prospects map[string]*protocol.Prospect
}

// askFigures begins to ask the hosts, if the client is ddocker's own: others would not read the answer. Without
// limits there is seldom anything to say. The returned function waits for the figures of all placements.
func (a *Containers) askFigures(c *fleet.Call) (await func() *turnFigures) {
	if !strings.HasPrefix(c.UserAgent(), "ddocker/") || !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.Settings().Limits != nil || l.HasPreemptions()
	}) {
		return func() *turnFigures { return nil }
	}
	answer, sees := make(chan standing.Running, 1), a.Sight(c)
	go func() { answer <- a.AskRunning(c.Context(), fleet.EveryNode) }()
	return func() *turnFigures {
		running, all := <-answer, &turnFigures{prospects: map[string]*protocol.Prospect{}}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			view := standing.NewView(l, running, time.Now())
			all.standings = view.All()
			for id, s := range all.standings {
				all.standings[id] = standing.Hide(s, sees)
			}
			for _, w := range l.Line(time.Now()) {
				is := standing.HideProspect(view.Prospect(w), sees)
				for _, p := range l.Entrants(w) {
					all.prospects[p.ID] = is
				}
			}
		})
		return all
	}
}

// readStandings asks the holders, and returns the standings of placements as the caller may see them. Each may be nil.
func (a *Containers) readStandings(c *fleet.Call, list ...*ledger.Placement) []*protocol.Standing {
	running, all, sees := a.askHolders(c.Context(), list), make([]*protocol.Standing, len(list)), a.Sight(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		view := standing.NewView(l, running, time.Now())
		for i, p := range list {
			if p = l.Placement(p.ID); p != nil {
				all[i] = standing.Hide(view.Of(p), sees)
			}
		}
	})
	return all
}

// askHolders returns what runs on the hosts that hold these placements, or other members of their gangs.
func (a *Containers) askHolders(ctx context.Context, list []*ledger.Placement) standing.Running {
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

// asWaiter returns a reservation as far as it decides who would make way for it. It lacks the ports.
func asWaiter(r *ledger.Reserve) *ledger.Placement {
	w := r.Draft()
	w.Request.Ports = nil
	return w
}

// explainTurns adds to an explanation how close those in the way are to making way. If w waits, or is a reservation
// from [asWaiter], it also adds who makes way for it, or why none does.
func (a *Containers) explainTurns(c *fleet.Call, x *protocol.Explanation, w *ledger.Placement) {
	var nodes []string // those that lack only room
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range x.Hosts {
			if n := l.NodeNamed(h.Host); n != nil && len(h.InWay) > 0 {
				nodes = append(nodes, n.Node)
			}
		}
	})
	running, sees := a.AskRunning(c.Context(), func(string) bool { return len(nodes) > 0 }), a.Sight(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		view := standing.NewView(l, running, time.Now())
		for _, h := range x.Hosts {
			for i := range h.InWay {
				if p := l.PlacementOf(h.InWay[i].ID); p != nil {
					h.InWay[i].Standing = standing.Hide(view.Of(p), sees)
				}
			}
		}
		if w.ID != "" {
			if w = l.EntryOf(l.Placement(w.ID)); !w.Waits() {
				return
			}
		}
		is := view.Prospect(w)
		if x.Prospect = standing.HideProspect(is, sees); is != nil && len(is.Leaving) > 0 {
			for i := range x.Hosts {
				if n := l.NodeNamed(x.Hosts[i].Host); n != nil && slices.Contains(w.Turn.Earmarked, n.Node) {
					x.Hosts[i].Room = chooseRoom(x.Hosts[i].Room, is)
				}
			}
		} else if shares := l.Shares(); shares != nil && shares.Covers(w) && len(nodes) > 0 && !w.IsEarmarked() {
			hasWay := view.HasWay(w, slices.DeleteFunc(nodes, func(node string) bool { return w.HasFailedOn(node, time.Now()) }))
			x.Says += explainWay(l, w, hasWay && (w.ID == "" || !w.HasFailedAfterStop(time.Now())))
		}
	})
}

// chooseRoom returns when there should be room for a container in line. Room and the prospect may be nil.
func chooseRoom(room *time.Time, is *protocol.Prospect) *time.Time {
	if is == nil || len(is.Leaving) == 0 {
		return room
	}
	if at := cmp.Or(is.Ends, is.At); at.After(time.Now()) && (room == nil || at.Before(*room)) {
		return &at
	}
	return room
}

// explainWay returns a sentence about a container within its owner's share for which none is making way.
func explainWay(l *ledger.Ledger, w *ledger.Placement, hasWay bool) string {
	switch {
	case hasWay && w.ID == "":
		return " Others would make way for it."
	case hasWay:
		return " Others can make way for it, unless those before it in line need that room."
	}
	return " None makes way for it now: " + cmp.Or(findHindrance(l, w, time.Now()), "too few of those in its way have slept long enough, are over their time, spare or beyond a share") + "."
}

// findHindrance returns why fewer containers make way for this one than for others within their shares, or "".
func findHindrance(l *ledger.Ledger, w *ledger.Placement, now time.Time) string {
	if w.Waits() && w.HasFailedAfterStop(now) {
		return "its start has failed after others had made way, and it gets no more for an hour"
	}
	for _, try := range w.Tried {
		if n := l.Node(try.Node); n != nil && w.HasFailedOn(try.Node, now) {
			return "host " + n.Name + " could not get its image or make it, and is left alone for an hour"
		}
	}
	switch {
	case w.WasPreempted() && w.Preemption.Reason == ledger.ReasonAsleep:
		return "it has slept itself, so only containers that are spare or beyond a share go for it"
	case w.WasPreempted() && w.Preemption.Reason == ledger.ReasonTime:
		return "it was over its time itself, so none goes for it for that reason"
	}
	return ""
}

// noteUnaided adds to a row of the line why none makes way for an entry within its owner's share that lacks room.
func noteUnaided(l *ledger.Ledger, w *ledger.Placement, row *Waiter, now time.Time) {
	if is := row.Prospect; l.Settings().Limits == nil || w.IsEarmarked() || w.Turn.Away || is != nil && (is.Beyond || is.Spare) {
		return
	}
	more := "; none makes way for it: " + cmp.Or(findHindrance(l, w, now), "too few in its way have a reason to")
	row.Why, row.why.owner = row.Why+more, row.why.owner+more
}

// adviseWaiting adds to the refusal of a create that others would make way for the container, if that is so.
func (a *Containers) adviseWaiting(ctx context.Context, r *ledger.Reserve, err error) error {
	w := asWaiter(r)
	if !lacksRoom(err) || !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		shares := l.Shares()
		return shares != nil && shares.Covers(w) && l.Gate().CheckHardLimit(w) == nil
	}) {
		return err
	}
	running, hasWay := a.AskRunning(ctx, fleet.EveryNode), false
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		var nodes []string
		home, _, _ := l.RequiredHome(r)
		for _, h := range l.Hosts() {
			if _, may := r.Request.Admits(h); may && (home == "" || home == h.ID) && l.WhyUnjoinable(r, h.ID) == "" {
				nodes = append(nodes, h.ID)
			}
		}
		hasWay = standing.NewView(l, running, time.Now()).HasWay(w, nodes)
	})
	if !hasWay {
		return err
	}
	return ledger.RefusalIn(err).Between("", "; others would make way for it if it waited")
}

// warnOfShare returns what the owner should know about a container that has just got its place, or joined the line, and
// also sets it as a header. It is empty if there is nothing to say.
func (a *Containers) warnOfShare(h http.Header, p *ledger.Placement) (warning string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.Settings().Limits != nil && l.Placement(p.ID) != nil {
			warning = describeShare(l, l.Placement(p.ID))
		}
	})
	if warning != "" {
		h.Set(protocol.HeaderWarning, url.PathEscape(warning))
	}
	return warning
}

func describeShare(l *ledger.Ledger, p *ledger.Placement) string {
	shares := l.Shares()
	has, share := shares.HeldBeside(p), shares.Of(p.Owner).GPUs
	overQuota := share != settings.Unlimited && shares.Held(p.Owner) > share
	keepsGPUs := l.NeverMakesWay(p) && len(p.Grant.GPUs) > 0
	beyond := shares.IsBeyond(p) || (keepsGPUs && overQuota)
	switch {
	case p.Waits() && l.Gate().Bar(p) == ledger.BarLimit:
		return l.Gate().CheckHardLimit(p).Message
	case p.Spare && p.AutoRemove:
		return "this container will not make way although it is spare: with --rm its files would be lost"
	case p.Spare && l.IsComposed(p):
		return "this container will not make way although it is spare: it is a part of a compose project"
	case p.Spare, p.Waits() && (shares.Covers(p) || p.Gang() == nil && l.Gate().Bar(p) != ledger.BarNone), !p.Waits() && !beyond:
		return ""
	}
	head := fmt.Sprintf("%s has %d of %d GPUs", p.Owner, has, share)
	switch {
	case share == 0:
		head = p.Owner + " has no share of GPUs"
	case has > share:
		head = fmt.Sprintf("%s has %d GPUs and a share of %d", p.Owner, has, share)
	case has < share:
		head += " and asks for more than the rest"
	}
	subject := "this one"
	if p.Job != nil && p.Job.Index > 0 && p.Gang() == nil {
		subject = "each further member of job " + p.Job.Name
	}
	switch {
	case p.Waits() && l.NeverMakesWay(p):
		return head + ": no other user makes way for " + subject
	case p.Waits(): // a gang waits also if there is room
		return head + ": no other user makes way for " + subject + ", and once it runs it makes way when somebody waits"
	case l.NeverMakesWay(p):
		return head + ": this one is never stopped and fills that share first, so older ones may have to make way when somebody waits"
	}
	return head + ": " + subject + " makes way when somebody waits"
}

// warnOfCreated is warnOfShare for a create, whose reservation is at this index of the log.
func (a *Containers) warnOfCreated(ctx context.Context, answer *wire.Recorder, p *ledger.Placement, index uint64) []string {
	if ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Limits == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.Patience)
	defer cancel()
	a.Cfg.Log.Wait(ctx, index) // the container is made: it does without the warning
	if warning := a.warnOfShare(answer.Headers, p); warning != "" {
		return []string{warning}
	}
	return nil
}
