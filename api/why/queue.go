package why

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/follow"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// hidden stands for users whose containers the caller may not see.
const hidden = sched.Somebody

// Waiter is a container in the queue, before it is known who asks.
type Waiter struct {
	protocol.Waiting
	// why is Waiting.Why for readers who see only their own things.
	why waitReasons
}

// waitReasons says why a container waits: for its owner without who has unavailable GPUs, and for other users also
// without its rules.
type waitReasons struct{ owner, others string }

// listQueue lists the containers that wait for capacity, the next one first.
func (a *Explainer) listQueue(w http.ResponseWriter, c *fleet.Call) error {
	sees := a.Visibility(c)
	notes := a.explainInputs(c.Context(), func(p *ledger.Placement) bool { return sees(p.Owner) })
	wire.Reply(w, http.StatusOK, a.QueueFor(c, a.queueWith(c.Context(), notes)))
	return nil
}

// QueueFor returns the queue without the names that the caller may not see.
func (a *Explainer) QueueFor(c *fleet.Call, queue []Waiter) []protocol.Waiting {
	rows, onlyOwn, sees := make([]protocol.Waiting, len(queue)), a.OnlyOwn(c), a.Visibility(c)
	for i, w := range queue {
		switch {
		case !sees(w.User):
			w.Name, w.ID, w.User, w.Account, w.Why, w.Blocked, w.NeedsHelp = "-", "", hidden, "", w.why.others, nil, false
		case onlyOwn:
			w.Why = w.why.owner
		}
		if rows[i] = w.Waiting; onlyOwn {
			rows[i].Prospect = status.HideProspect(w.Prospect, sees)
		}
	}
	return rows
}

// Queue returns everybody's containers that wait for capacity, the next one first.
func (a *Explainer) Queue() []Waiter { return a.queueWith(context.Background(), nil) }

func (a *Explainer) queueWith(ctx context.Context, notes inputNotes) []Waiter {
	rows, impasses := []Waiter{}, a.FindImpasses(ctx, func(*ledger.Placement) bool { return true })
	seesAll := func(string) bool { return true } // QueueFor hides names
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		q := queueView{Explainer: a, ledger: l, now: time.Now(), gate: l.Gate(), reserved: l.ReservedHosts(), outlooks: map[string]outlook{}}
		q.jobs = sync.OnceValue(func() *jobsView { return a.viewJobs(l, seesAll) })
		queued, standings := l.Queue(q.now), status.NewStandings(l, nil, q.now)
		q.reserving = slices.DeleteFunc(slices.Clone(queued), func(p *ledger.Placement) bool { return p.QueueEntry.Host == "" })
		for _, p := range queued {
			row := q.explain(p, protocol.Waiting{
				Name: p.Name, ID: p.Container, User: p.Owner, Account: p.Account, Since: p.QueueEntry.Since,
				Wants: p.Request.String(), Size: new(request.CountRequested(&p.Request)), Prospect: standings.Prospect(p),
			})
			if g := p.Gang(); g != nil {
				row.Name, row.Nodes, row.Wants = p.Job.Name, g.Size, fmt.Sprintf("%d × (%s)", g.Size, row.Wants)
			}
			if i := impasses[p.ID]; i != nil && row.Blocked == nil {
				row.NeedsHelp, row.Why, row.why.owner, row.FitsAt = true, i.For(seesAll).String(), i.String(), nil
			}
			row.addNotes(notes.refine(p, status.OfPlacement(l, p).Conditions))
			row.FitsAt = chooseFitTime(row.FitsAt, row.Prospect)
			rows = append(rows, row)
		}
	})
	return rows
}

// addNotes adds a container's conditions to its reason, for those who see the container.
func (w *Waiter) addNotes(conditions []protocol.Condition) {
	isInReason := func(c protocol.Condition) bool { return c.Code == protocol.ConditionNoHost && w.Nodes == 0 } // a gang's only counts hosts
	for _, note := range protocol.ListNotes(slices.DeleteFunc(conditions, isInReason)) {
		w.Why += "; " + note
		w.why.owner += "; " + note
	}
}

// queueView has what the rows of the queue share. It is valid as long as its ledger does not change.
type queueView struct {
	*Explainer
	ledger    *ledger.Ledger
	now       time.Time
	gate      *ledger.Gate
	reserved  *ledger.ReservedHosts
	reserving []*ledger.Placement // those for which a host is reserved
	jobs      func() *jobsView
	outlooks  map[string]outlook // many ask for the same
}

// explain completes a row with the reason why its container waits.
func (q *queueView) explain(p *ledger.Placement, row protocol.Waiting) Waiter {
	l := q.ledger
	if p.Job != nil {
		row.Blocked, row.Why = q.jobs().progress.Blocked(p), q.jobs().explainBlocker(p)
	}
	if over := q.gate.CheckHardLimit(p); over != nil && row.Blocked == nil {
		row.Why = over.Message
		return Waiter{row, waitReasons{row.Why, "its owner is at the hard limit for GPUs"}}
	}
	if row.Why != "" {
		return Waiter{row, waitReasons{row.Why, "it waits for other jobs"}}
	}
	if p.Gang() != nil {
		w := q.describeWaitingGang(l, p, row, q.now)
		noteUnaided(l, p, &w, q.now)
		return w
	}
	moves := describeLeave(l, p, q.Hosts.Answers)
	if _, isDown := findAwaitedVolume(l, p, q.Hosts.Answers); isDown { // free resources would not help
		row.Why = moves
		return Waiter{row, waitReasons{moves, moves}}
	}
	complete := func(why string) string {
		if p.QueueEntry.Away || p.QueueEntry.Host != "" || len(p.QueueEntry.GPUs) > 0 {
			why = q.whyWaiting(l, p, why)
		}
		if moves != "" {
			why += "; " + moves
		}
		return why
	}
	all := q.findOutlook(p)
	row.FitsAt, row.Why = all.fitsAt, complete(all.whole)
	w := Waiter{row, waitReasons{complete(all.why.owner), complete(all.why.others)}}
	if all.lacks && moves == "" && all.isTied {
		tie := q.describeTie(p)
		w.Why, w.why.owner, w.why.others = w.Why+"; "+tie, w.why.owner+"; "+tie, w.why.others+"; it is tied to its host"
	}
	if all.lacks {
		noteUnaided(l, p, &w, q.now)
	}
	return w
}

// describeTie says why a queued container waits only for its own host, and how it can use another one.
func (q *queueView) describeTie(p *ledger.Placement) string {
	tied := "it is tied to host " + q.ledger.NodeName(p.Node)
	if why := q.ledger.WhyTied(p); why != "" {
		return tied + ", because " + why
	}
	if !p.WaitsWithFiles() {
		return fmt.Sprintf(`%s: see "ddocker why %s"`, tied, p.Name)
	}

	tied += ", which has its files"
	if p.MayRelocateUnasked() { // a job moves by itself when that is worth it
		return tied
	}
	return fmt.Sprintf(`%s: "ddocker start --wait --move %s" lets it take them to another host`, tied, p.Name)
}

// findOutlook is [Explainer.outlookOf], once for all containers that wait for the same.
func (q *queueView) findOutlook(p *ledger.Placement) outlook {
	l := q.ledger
	hosts := l.MayTakeAfterCopy(p)
	excluded := listQueueExclusions(l, p, hosts)
	key := string(wire.Raw(p.Request)) + fmt.Sprint(p.Time, p.Volumes, p.QueueEntry.Follows, excluded, l.InputsOf(p).Need(&p.Request))
	if len(hosts) == 1 {
		key += fmt.Sprint(hosts[0].ID, p.Node, p.WaitsWithFiles())
	}
	for _, w := range q.reserving {
		key += fmt.Sprint(l.Node(w.QueueEntry.Host) != nil && q.reserved.Binds(w, p, w.QueueEntry.Host, q.now))
	}
	skipsFreeHosts := len(p.Tried) > 0 || len(p.Avoids) > 0 || len(hosts) == 0
	hasOwnHosts := p.IsEarmarked() || p.QueueEntry.Relocation != nil || p.QueueEntry.Host != ""
	if skipsFreeHosts || hasOwnHosts {
		key += p.ID
	}
	if _, isKnown := q.outlooks[key]; !isKnown {
		q.outlooks[key] = q.outlookOf(l, asRelocating(p), hosts, excluded, q.reserved, q.now)
	}
	return q.outlooks[key]
}

// outlook is what can be said about all that wait for the same.
type outlook struct {
	fitsAt *time.Time
	lacks  bool   // none of the hosts has capacity
	isTied bool   // only its own host may take it, although its request allows others
	whole  string // why they wait, for readers who see everything
	why    waitReasons
}

// aboutToStart is why a container waits that lacks nothing.
const aboutToStart = "resources are free: it is about to start"

// lacksCopy is why a container waits beside free resources.
const lacksCopy = "a free host lacks its data"

// describeSkip returns what follows "HOST is" while a container waits to be tried there again: see [ledger.Ledger.RetryAt].
func describeSkip(p *ledger.Placement, node string) string {
	if node == p.Node && p.HasFailedOnFullDisk() {
		return "skipped for a while, because its disk was full during the last run"
	}
	if pause := p.RetryPause(); pause > time.Minute {
		return fmt.Sprintf("skipped for %.0f minutes, because it could not take this container and its files", pause.Minutes())
	}
	return "skipped for a minute, because it could not prepare this container"
}

// outlookOf returns when one of the hosts should have capacity for a container in the queue, and what they lack.
func (a *Explainer) outlookOf(l *ledger.Ledger, p *ledger.Placement, hosts []*sched.Host, excluded []ledger.Exclusion, reserved *ledger.ReservedHosts, now time.Time) outlook {
	all := outlook{whole: aboutToStart, why: waitReasons{aboutToStart, aboutToStart}}
	noFit := sched.NoFit{Request: new(l.CrowdOf(p).Restrict(p.Request))}
	if len(hosts)+len(excluded) == 0 {
		why := "it gets its address when compose has removed the old container"
		if len(l.VolumesAway(p)) > 0 {
			why = `it needs a volume that is on another host: see "ddocker why"`
		}
		return outlook{lacks: true, whole: why, why: waitReasons{why, why}}
	}
	inputs, awaitsCopy := l.InputsOf(p), false
	for _, h := range hosts {
		at, known := l.FitsAt(p, h.ID, now)
		if _, asked := p.Request.Admits(h); asked && a.Gone(h.ID) {
			noFit.Shortages = append(noFit.Shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "down"})
		} else if shortage, ok := sched.Fit(h, &p.Request); !ok {
			noFit.Shortages = append(noFit.Shortages, shortage)
		} else if reserved.For(h.ID, p, &p.Request, now) != nil {
			noFit.Shortages = append(noFit.Shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "reserved for another queued container"})
			continue
		} else if retry := l.RetryAt(p, h.ID, now); !retry.IsZero() {
			noFit.Shortages, at = append(noFit.Shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: describeSkip(p, h.ID)}), retry
		} else if !inputs.AreOn(h.ID) {
			awaitsCopy = true
		} else if !a.Hosts.Answers(h.ID) {
			noFit.Shortages = append(noFit.Shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "not answering"})
		}
		if known && inputs.AreOn(h.ID) && a.Hosts.Answers(h.ID) && (all.fitsAt == nil || at.Before(*all.fitsAt)) {
			all.fitsAt = &at
		}
	}
	if all.fitsAt != nil && all.fitsAt.Before(now) {
		all.fitsAt = &now // it only waits for those before it
	}
	if awaitsCopy {
		all.whole, all.why = lacksCopy, waitReasons{lacksCopy, lacksCopy}
		return all
	}
	if all.lacks = len(noFit.Shortages) >= len(hosts); !all.lacks {
		return all
	}

	for _, x := range excluded {
		noFit.Shortages = append(noFit.Shortages, x.Shortage())
	}
	all.isTied = len(hosts) == 1 && hosts[0].ID == p.Node && isKeptByFiles(l, p)
	isClosed := func(s sched.Shortage) bool { return s.Kind <= sched.Unschedulable }
	noFit.IsConfined = len(hosts) < l.NodeCount() || slices.ContainsFunc(noFit.Shortages, isClosed)
	nameless := noFit.Nameless()
	all.whole, all.why = noFit.Error(), waitReasons{nameless.Error(), nameless.WithoutRules().Error()}
	return all
}

// isKeptByFiles reports whether a queued container's files, volumes or networks exclude a host that could hold it.
func isKeptByFiles(l *ledger.Ledger, p *ledger.Placement) bool {
	eligible := l.Eligibility(p, ledger.ForQueue)
	return slices.ContainsFunc(l.Hosts(), func(h *sched.Host) bool {
		if _, isAdmitted := p.Request.Admits(h); !isAdmitted || !l.CouldHold(h.ID, reservationOf(p)) {
			return false
		}
		x, isOut := eligible.RulesOut(l.Node(h.ID))
		return isOut && x.Rule.Is(ledger.RuleFiles)
	})
}

// whyWaiting says why a container waits that cannot be dispatched, or for which a host or a GPU is reserved.
func (a *Explainer) whyWaiting(l *ledger.Ledger, p *ledger.Placement, lacks string) string {
	kept := l.Node(p.QueueEntry.Host)
	switch {
	case !a.Hosts.Answers(p.Node) && p.NeedsItsHost():
		return "host " + l.Node(p.Node).Name + ", which has its container, does not answer"
	case kept != nil:
		return "host " + kept.Name + " is reserved for it" + describeBound(l, p) + "; " + lacks
	case p.QueueEntry.Away:
		return "no host with free resources can get its image now"
	case len(p.QueueEntry.GPUs) > 0:
		return describeReserved(l, p) + "; " + lacks
	}
	return lacks
}

// explainOwnSweep returns a sentence about a sweep of the same owner that holds GPUs for which a queue entry waits, and would go on
// taking them. It returns "" if there is no such sweep.
func explainOwnSweep(l *ledger.Ledger, p *ledger.Placement, queued []*ledger.Placement) string {
	if !p.WantsGPUs() || l.Gate().Blocker(p) != ledger.QueueBlockerNone {
		return ""
	}
	goesOn := map[string]bool{} // by job
	for _, w := range queued {
		if w.Owner == p.Owner && w.Job != nil && w.Gang() == nil {
			goesOn[w.Job.Name] = true
		}
	}
	if p.Job != nil {
		delete(goesOn, p.Job.Name)
	}

	for _, h := range l.MayTake(p) {
		if _, fits := sched.Fit(h, &p.Request); fits || !l.CouldHold(h.ID, reservationOf(p)) {
			continue
		}
		for _, m := range l.Live(h.ID) {
			if m.Job == nil || !goesOn[m.Job.Name] || len(m.Grant.GPUs) == 0 {
				continue
			}
			if running := l.CountRunning(m.Job.Name); running > 1 { // the least that --parallel allows is one
				return fmt.Sprintf(` Its owner's sweep %s runs %d members on GPUs. To keep room for other work when a member ends, use "ddocker jobs update --parallel %d %[1]s".`,
					m.Job.Name, running, running-1)
			}
		}
	}
	return ""
}

// relocationWords say that a queued container may leave with its files.
const relocationWords = "it moves with its files to the first host that has free resources"

// findAwaitedVolume returns a volume that keeps a container in the queue from hosts with capacity, or nil. IsDown says that the volume's
// host does not answer, so that no host can take the container.
func findAwaitedVolume(l *ledger.Ledger, p *ledger.Placement, answers func(node string) bool) (awaited *ledger.Object, isDown bool) {
	if !p.Waits() || l.NodeCount() == 1 {
		return nil, false
	}
	for _, o := range follow.ListVolumes(l, p) {
		isWithContainer := o.Home == p.Node && p.NeedsItsHost()
		if !answers(o.Home) && !isWithContainer {
			return o, true
		}
		if o.Transfer != nil || o.WasCancelledFor(p) || awaited == nil && !p.QueueEntry.Follows {
			awaited = o
		}
	}
	return awaited, false
}

// describeLeave says which volume keeps a container in the queue from other hosts, or what moves if it is dispatched there. It
// may return "".
func describeLeave(l *ledger.Ledger, p *ledger.Placement, answers func(node string) bool) string {
	switch o, isDown := findAwaitedVolume(l, p, answers); {
	case isDown:
		return "its volume is on host " + l.NodeName(o.Home) + ", which does not answer"
	case o != nil && o.Transfer != nil:
		return "its volume is moving to host " + l.NodeName(o.Transfer.To)
	case o != nil && o.WasCancelledFor(p):
		return "its volume stays on host " + l.NodeName(o.Home) + ", because the move was cancelled"
	case o != nil:
		return "its volume is on host " + l.NodeName(o.Home)
	case p.QueueEntry.Relocation != nil:
		return relocationWords
	case p.QueueEntry.Declined:
		return "it waits only for host " + l.NodeName(p.Node) + ", because its move was cancelled"
	case p.QueueEntry.Follows:
		return "its volumes follow it to the host that takes it"
	}
	return ""
}

// asRelocating returns a container in the queue with what it asks of any host.
func asRelocating(p *ledger.Placement) *ledger.Placement {
	if !p.Waits() || p.QueueEntry.Relocation == nil {
		return p
	}
	anywhere := *p
	anywhere.Request.Host, anywhere.Request.HostReason, anywhere.Request.Only = "", "", nil
	return &anywhere
}
