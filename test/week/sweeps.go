package week

import "slices"

// The time of a plan grows with the queue, and only the next members of a sweep can start. So the other members stay
// in a backlog, from which they enter the ledger with the time of their submit.

// submit creates a request's containers, or puts a sweep's member in the backlog.
func (l *lab) submit(w *request) {
	t := &task{request: w}
	if w.sweep != "" && l.hasEnoughQueued(w) {
		l.backlog = append(l.backlog, t)
		return
	}
	if l.tasks = append(l.tasks, t); t.kind != notebook {
		l.create(t)
	}
}

// hasEnoughQueued reports whether the queued members of a request's sweep could fill two hosts. Until all hosts have the
// dataset, they must be able to fill all hosts, because the leader asks for no more copies than that.
func (l *lab) hasEnoughQueued(w *request) bool {
	lacking := 2 * gpusPerHost
	if w.data != nil && len(w.data.nodes) < len(l.nodes) {
		lacking = len(l.nodes) * gpusPerHost
	}
	for _, t := range l.tasks {
		if t.state == waiting && t.nodes == nil && t.sweep == w.sweep {
			lacking--
		}
	}
	return lacking <= 0
}

// joinSweep tells the judges that a member from the backlog stands behind the queued ones, which may have moved back meanwhile.
// It was not in the queue then, so the model knows its place only to the step.
func (l *lab) joinSweep(t *task) {
	for _, other := range slices.Backward(l.tasks) {
		if other.state == waiting && other.nodes == nil && other.sweep == t.sweep {
			l.turns.JoinAt(t.name, l.describeQueued(other).Place().Round(step))
			return
		}
	}
}

// refill replaces the members that have started.
func (l *lab) refill() {
	now, backlog := l.now, l.backlog
	l.backlog = nil
	for _, t := range backlog {
		if n := len(l.backlog); n > 0 && l.backlog[n-1].sweep == t.sweep || l.hasEnoughQueued(t.request) {
			l.backlog = append(l.backlog, t)
			continue
		}
		l.joinSweep(t)
		l.tasks, l.now = append(l.tasks, t), t.submitted
		t.isBackdated = true
		l.create(t)
		if l.now = now; t.state != waiting {
			l.failf("%s leaves the backlog, and passes the queued members of its sweep", t.name)
		}
	}
}
