package agent

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
)

// peers returns the other members of a task's gang.
func (t *task) peers() []*task {
	if t.of.nodes == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.of.tasks), func(other *task) bool { return other == t })
}

// hangs reports whether a peer has failed during the run. The program then waits for it for ever, as a training does.
func (t *task) hangs(r *run) bool {
	return slices.ContainsFunc(t.peers(), func(peer *task) bool {
		last := peer.lastRun()
		return last != nil && last.ended != never && last.ended > r.began && last.code != 0
	})
}

// isUntouched reports whether no client has stopped or removed a member of the task's gang, and all were made.
func (t *task) isUntouched() bool {
	return !slices.ContainsFunc(t.of.tasks, func(m *task) bool { return m.made == never || m.removed != never || len(m.stops) > 0 })
}

// starves reports whether the cluster owes a gang its first round, or a retry.
func (t *task) starves() bool {
	rounds, failed := 0, false
	for _, m := range t.of.tasks {
		rounds, failed = max(rounds, len(m.runs)), failed || len(m.runs) == 0 || !m.lastRun().succeeded()
	}
	return t.isUntouched() && failed && rounds <= t.of.retries
}

// whyApart says why a run does not go with those of the task's peers, or returns "".
func (t *task) whyApart(r *run) string {
	for _, peer := range t.peers() {
		if slices.ContainsFunc(peer.runs, func(o *run) bool { return o.host == r.host && o.began <= r.began && r.began < o.ended }) {
			return "ran on the same host as " + peer.name
		}
	}
	return ""
}

// findPartial returns the gangs that hold a part of their places, although their round does not end, and members that were
// started before all were ready.
func findPartial(l *ledger.Ledger) (wrong []string) {
	for _, node := range l.NodeIDs() {
		for _, p := range l.GangsOn(node) {
			peers := l.Peers(p)
			lacks := func(m *ledger.Placement) bool { return m.Rests() && !m.HasFinished() }
			if p.Gang().Outcome == nil && (len(peers) < p.Gang().Size || slices.ContainsFunc(peers, lacks)) {
				wrong = append(wrong, fmt.Sprintf("after entry %d job %s holds a part of its places", l.Index(), p.Job.Name))
			}
			if p.Gang().Outcome == nil && !p.Dispatched() && slices.ContainsFunc(peers, func(m *ledger.Placement) bool { return !m.Gang().IsLaunched() }) {
				wrong = append(wrong, fmt.Sprintf("after entry %d %s runs before its mates are ready", l.Index(), p.Name))
			}
		}
	}
	return wrong
}

// isGangExcuse is isExcuse for the reasons that only gangs have.
func isGangExcuse(told string) bool {
	return strings.Contains(told, "was lost for a while") || strings.Contains(told, "did not answer")
}
