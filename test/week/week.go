package week

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/test/promises"
)

const (
	step = time.Minute
	// lookEvery is how often the leader looks while nothing happens. The real one does so every two seconds.
	lookEvery = time.Hour
	// maxRounds is how often in one step the leader may find something to do.
	maxRounds = 100
)

// Config says which week is played.
type Config struct {
	Seed   uint64
	Limits bool // {"*": {"gpus": 2, "hard_gpus": 1, "time": "72h", "idle": "2h"}}
	Days   int  // how many of its seven
	Hosts  int  // how many of its five, and at least two
	Sweep  int  // how many jobs each of the hog's two sweeps has
	Quota  int  // each user's GPU quota, if it is not 2
}

// state is what a task does.
type state uint8

const (
	absent state = iota // not made yet, or at rest
	waiting
	running
	stopping
)

// task is what has become of a request.
type task struct {
	*request
	isBackdated bool     // it comes from the backlog
	ids         []string // of its placements, by rank
	state       state
	since       time.Duration // when that state began
	nodes       []string      // where it runs or has run, by rank
	held        []sched.GPU   // its GPUs there

	started, worked time.Duration // when its present run began, and when it last did any work
	done            time.Duration // how much of a job's work
	removed         time.Duration // when a job that hangs is removed

	noticed         time.Duration // when it got its present notice; 0 without one
	kept, keptUntil time.Duration

	wait wait // the present or last one
	record
}

// lab is one week under way.
type lab struct {
	*cluster
	Config
	Result
	tasks   []*task          // those that may still do something
	backlog []*task          // see [lab.submit]
	named   map[string]*task // by placement
	// looks has the steps in which something may matter to the leader although the ledger does not change.
	looks map[time.Duration]bool

	datasets   map[string]*dataset // by name
	transfers  []transfer
	overtaking promises.Overtaking
	turns      promises.Turns
	unusedNow  [obstacles]int // see [lab.countUnused]
}

// Play plays a week. The same Config gives the same Result.
func Play(config Config) Result {
	config.Quota = cmp.Or(config.Quota, usualQuota)
	l := &lab{
		cluster: newCluster(listHosts()[:config.Hosts]), Config: config, Result: Result{Stops: map[ledger.Reason]int{}},
		named: map[string]*task{}, looks: map[time.Duration]bool{}, datasets: map[string]*dataset{},
	}
	if config.Limits {
		l.setLimits(config.Quota)
	}
	coming := drawRequests(config.Seed, config.Sweep)
	slices.SortStableFunc(coming, func(a, b *request) int { return cmp.Compare(a.submitted, b.submitted) })
	for ; l.now < time.Duration(config.Days)*day && len(l.faults) == 0; l.now += step {
		before := l.accepted
		l.endCopies()
		for _, t := range slices.Clone(l.tasks) {
			l.live(t)
		}
		for ; len(coming) > 0 && coming[0].submitted <= l.now; coming = coming[1:] {
			l.submit(coming[0])
		}
		if l.accepted != before || l.looks[l.now] || l.now%lookEvery == 0 {
			l.settle()
			l.refill()
			l.checkQueue()
			l.unusedNow = l.countUnused()
		}
		l.countOverdue()
		l.work()
	}
	for _, t := range l.tasks {
		if t.state == waiting {
			l.endWait(t)
		}
	}
	for _, t := range l.backlog {
		l.waits = append(l.waits, wait{request: t.request, took: l.now - t.submitted})
	}
	l.Capacity, l.Faults = l.now*time.Duration(config.Hosts*gpusPerHost), l.faults
	return l.Result
}

func (l *lab) isIn(spans []span) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.has(l.now) })
}

func (l *lab) works(t *task) bool {
	return t.state == running && (t.done < t.work || l.isIn(t.sessions))
}

// idle returns for how long a task that has its place has done no work.
func (l *lab) idle(t *task) time.Duration { return l.now - t.worked }

func (l *lab) idleAt(t *task) time.Duration { return max(t.worked+idle, t.kept+idle, t.keptUntil) }

func (l *lab) overAt(t *task) time.Duration {
	return max(t.started+timeLimit, t.kept+timeLimit, t.keptUntil)
}

// live does what a container and its owner do at the beginning of a step.
func (l *lab) live(t *task) {
	if l.works(t) {
		if t.noticed > 0 {
			l.looks[l.now] = true
			l.noteAnswer(t)
		}
		t.worked = l.now
	}
	if t.state == running && (l.now == l.idleAt(t) || l.now == l.overAt(t)) {
		l.looks[l.now] = true
	}
	if t.state == stopping && l.now-t.since >= min(t.ends, grace) {
		l.endStop(t)
	}
	if t.kind == notebook {
		l.liveNotebook(t)
	} else {
		l.liveJob(t)
	}
}

func (l *lab) liveJob(t *task) {
	if t.state == running && t.done >= t.work && t.removed == 0 {
		t.removed = l.now + t.hangs
		l.noteFinished(t)
	}
	if t.removed == 0 || l.now < t.removed {
		return
	}
	if t.state == waiting {
		l.endWait(t)
	}
	for _, id := range t.ids {
		l.apply(ledger.Command{Release: &ledger.Release{Placement: id}})
	}
	t.state = absent
	l.tasks = slices.DeleteFunc(l.tasks, func(other *task) bool { return other == t })
}

func (l *lab) liveNotebook(t *task) {
	present, hour := l.isIn(t.visits), l.now%day/time.Hour
	switch {
	case t.state == absent && l.isIn(t.sessions) && t.ids == nil:
		l.create(t)
	case t.state == absent && l.isIn(t.sessions):
		l.beginWait(t, "")
		l.apply(ledger.Command{Wake: &ledger.Wake{Placement: t.name, Node: l.Placement(t.name).Node, Wait: true, Fresh: t.nodes == nil}})
		l.start(t, l.describeBeforeStart(t))
	case t.state == waiting && !present: // its owner goes home
		l.endWait(t)
		l.apply(ledger.Command{Rest: &ledger.Rest{Placement: t.name, Quit: true}})
		t.state = absent
	case t.state == running && !present && t.tidy:
		l.rest(t)
	case t.state == running && t.noticed > 0 && t.answers > 0 && l.now-t.noticed == t.answers && hour >= 8 && hour < 23:
		l.noteAnswer(t)
		l.apply(ledger.Command{Keep: &ledger.Keep{Placement: t.name, For: t.keeps}})
		t.kept, t.keptUntil, t.noticed = l.now, l.now+t.keeps, 0
	}
}

// create reserves and makes a task's containers. As by [sched.Pick], hosts with smaller GPUs are tried first, and
// then those with fewer free ones.
func (l *lab) create(t *task) {
	request := &newReserve(t.name, t.owner, t.size, nil).Request
	nodes := slices.SortedStableFunc(slices.Values(l.nodes), func(a, b string) int {
		x, y := l.Host(a), l.Host(b)
		return cmp.Or(cmp.Compare(x.GPUSize(request), y.GPUSize(request)), x.FreeGPUs("")-y.FreeGPUs(""))
	})
	l.beginWait(t, "")
	for rank := range t.hosts {
		r := newReserve(t.name, t.owner, t.size, nodes)
		r.Data, r.AutoRemove = l.mount(t.data), t.kind == evaluation
		r.InUse = t.isBackdated // it only joins the queue, because the order of that time is gone
		if r.Spare = t.spare; t.hosts > 1 {
			r.Name = fmt.Sprint(t.name, "-", rank)
			r.Placement, r.Job = r.Name, &ledger.Job{Name: t.name, Index: rank + 1, Gang: &ledger.Gang{Size: t.hosts}}
		} else if t.isJob() {
			r.Job = &ledger.Job{Name: cmp.Or(t.sweep, t.name), Index: t.index}
		}
		l.apply(ledger.Command{Reserve: r})
		l.confirm(r.Placement)
		t.ids, l.named[r.Placement] = append(t.ids, r.Placement), t
	}
	l.start(t, l.describeBeforeStart(t))
}

// preemptNext applies the leader's next preemption. The plan reads the time of the ledger's last entry, which the late submit
// of a sweep's member sets back. A refusal corrects that time, so the second plan must pass.
func (l *lab) preemptNext() {
	plan := func() (ledger.Command, bool) {
		return queue.PlanPreemption(l.Ledger, l.clock(), l.facts(), l.listActivities())
	}
	if command, due := plan(); !due || l.try(command) == nil {
		return
	}
	if command, due := plan(); due {
		l.apply(command)
	}
}

// settle lets the leader and the holders act until they have nothing left to do.
func (l *lab) settle() {
	for range maxRounds {
		before := l.accepted
		if l.HasQueue() {
			l.beginCopies()
			l.dispatchNext()
		}
		if l.accepted != before {
			continue
		}
		if l.HasQueue() && l.UsesPreemption() || len(l.Leaving()) > 0 {
			l.preemptNext()
		}
		l.yield()
		if l.accepted == before {
			return
		}
	}
	l.breachf(PlansSettle, "", "the leader does not come to rest")
}

// dispatchNext carries out the leader's plan for the queue.
func (l *lab) dispatchNext() {
	for i, command := range queue.Plan(l.Ledger, l.clock(), l.facts()) {
		if command.Dispatch == nil {
			l.applyPlanned(i, command)
			continue
		}
		t := l.named[command.Dispatch.Placement]
		before := l.describeBeforeStart(t) // the dispatch ends its reservation, and changes whose turn it is
		whole := l.describeWithWholeQueue()
		l.applyPlanned(i, command)
		if !l.Placement(t.ids[0]).Rests() {
			l.turns.Start(whole, t.ids[0])
		}
		l.start(t, before)
	}
}

func (l *lab) listActivities() queue.Activities {
	seen := queue.Activities{}
	for _, node := range l.nodes {
		seen[node] = map[string]protocol.Activity{}
	}
	for _, t := range l.tasks {
		for rank := 0; t.state >= running && rank < t.hosts; rank++ {
			seen[t.nodes[rank]][l.Placement(t.ids[rank]).Container] = protocol.Activity{Idle: l.idle(t), AutoRemove: t.kind == evaluation}
		}
	}
	return seen
}

// start starts a task if it has got its place. Before is the cluster before that.
func (l *lab) start(t *task, before *promises.Cluster) {
	if t.state != waiting || l.Placement(t.ids[0]).Rests() {
		return
	}
	t.nodes, t.held = nil, nil
	for _, id := range t.ids {
		p := l.Placement(id)
		for _, g := range l.gpus[p.Node] {
			if slices.Contains(p.Grant.GPUs, g.UUID) {
				t.held = append(t.held, g)
			}
		}
		if t.nodes = append(t.nodes, p.Node); !p.IsMade() {
			l.confirm(id)
			l.apply(ledger.Command{Observe: &ledger.Observe{Node: p.Was[len(p.Was)-1].Node}}) // the old container is gone
		}
		if t.hosts > 1 {
			l.apply(ledger.Command{Ready: &ledger.Ready{Placement: id, Node: p.Node, Woke: p.Woke}})
		}
	}
	for rank, id := range t.ids {
		l.apply(ledger.Command{Begin: &ledger.Begin{Placement: id, Node: t.nodes[rank]}})
	}
	t.started, t.worked, t.kept, t.keptUntil = l.now, l.now, 0, 0
	l.checkStart(t, before)
	l.endWait(t)
	t.state = running
}

// yield is the holders' part of a preemption: they agree when all notices for a waiter are over, and send SIGTERM.
func (l *lab) yield() {
	for _, w := range l.Earmarked() {
		noticed := slices.DeleteFunc(l.LeavingFor(w.ID), (*ledger.Placement).IsStopping)
		if len(noticed) == 0 || slices.ContainsFunc(noticed, func(p *ledger.Placement) bool {
			return l.clock().Before(p.Preemption.At.Add(p.Preemption.Notice))
		}) {
			continue
		}
		for _, node := range l.nodes {
			yield := &ledger.Yield{For: w.ID, Node: node, At: ledger.NewestNotice(noticed)}
			for _, p := range noticed {
				if p.Node == node {
					yield.Victims = append(yield.Victims, ledger.Victim{Placement: p.ID, Woke: p.Woke, Reason: p.Preemption.Reason, Idle: l.idle(l.named[p.ID])})
				}
			}
			if yield.Victims == nil {
				continue
			}
			if err := l.try(ledger.Command{Yield: yield}); err != nil && !l.sharesHost(w) {
				l.breachf(PlansSettle, w.ID, "the ledger refuses %v", err)
			}
		}
	}
	var stopped []*task
	for _, t := range l.tasks {
		if t.state != running {
			continue
		}
		switch p := l.Placement(t.ids[0]); {
		case p.IsStopping():
			l.checkStop(t, p.Preemption.Reason, l.named[p.Preemption.For])
			stopped = append(stopped, t)
		case !p.IsNoticed():
			t.noticed = 0
		case t.noticed == 0:
			t.noticed = l.now
			l.looks[l.now+notice] = true
		}
	}
	for _, t := range stopped {
		t.state, t.since, t.noticed = stopping, l.now, 0
	}
}

// sharesHost reports whether a notice for another waiter runs on a host that is earmarked for w. If w needs a part of
// that capacity, the ledger stops nothing for it until that notice is over.
func (l *lab) sharesHost(w *ledger.Placement) bool {
	return slices.ContainsFunc(l.Leaving(), func(p *ledger.Placement) bool {
		return p.IsNoticed() && p.Preemption.For != w.ID && slices.Contains(w.QueueEntry.Earmarked, p.Node)
	})
}

// endStop ends a task that has got SIGTERM.
func (l *lab) endStop(t *task) {
	reason := l.Placement(t.ids[0]).Preemption.Reason
	l.looks[l.now+step] = true // the leader gives its GPUs a minute to become free
	if l.rest(t); !t.isJob() {
		return
	}
	if !t.saves && t.removed == 0 {
		lost := t.done % t.checkpoints
		t.done -= lost
		l.Lost += lost * time.Duration(t.gpus*t.hosts)
	}
	if l.beginWait(t, reason); !l.Placement(t.ids[0]).Waits() {
		l.failf("%s has made way and is not back in line", t.name)
	}
}

func (l *lab) rest(t *task) {
	for _, id := range t.ids {
		p := l.Placement(id)
		l.apply(ledger.Command{Rest: &ledger.Rest{Placement: id, Node: p.Node, Container: p.Container, Woke: p.Woke, End: &ledger.End{Code: 143, At: l.clock()}}})
	}
	t.state, t.noticed = absent, 0
}

// work lets the step pass. A shared GPU counts once.
func (l *lab) work() {
	atWork := make([]string, 0, len(l.nodes)*gpusPerHost)
	for _, t := range l.tasks {
		if !l.works(t) {
			continue
		}
		for _, g := range t.held {
			if !slices.Contains(atWork, g.UUID) {
				atWork = append(atWork, g.UUID)
			}
		}
		if t.worked = l.now + step; t.kind == notebook {
			l.InNotebooks += step
		} else {
			t.done += step
		}
	}
	l.Worked += time.Duration(len(atWork)) * step
	for o, gpus := range l.unusedNow {
		l.unused[o] += time.Duration(gpus) * step
	}
}
