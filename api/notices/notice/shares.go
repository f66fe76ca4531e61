package notice

import (
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// listExcesses tells of containers that are above their share, or were stopped for that. The first one speaks for a job.
func listExcesses(l *ledger.Ledger, r Reader, hasEnded map[string]bool) (list []Notice) {
	for _, e := range l.Outgrown() {
		if r.Gets(e.Owner) {
			list = append(list, Notice{Topic: "share/" + e.Container, Event: protocol.NoticeOutgrown, At: e.At, User: e.Owner, Container: e.Name, Text: sayExcess(&e, e.Name, nil)})
		}
	}
	first := map[string]Notice{} // by topic
	for _, node := range l.NodeIDs() {
		for _, p := range l.SelectOn(node, func(p *ledger.Placement) bool { return p.PresentExcess() != nil && r.Gets(p.Owner) }) {
			event := protocol.NoticeAboveShare
			if p.Excess.IsStop() {
				event = protocol.NoticeOutgrown
			}
			n := tellOwner(p, event, p.Excess.At, sayExcess(p.Excess, p.Name, p))[0]
			if n.Job != "" {
				n.Topic = string(event) + "/" + n.Job
			}
			if other, has := first[n.Topic]; !hasEnded[n.Job] && (!has || n.At.Before(other.At)) {
				first[n.Topic] = n
			}
		}
	}
	for _, n := range first {
		list = append(list, n)
	}
	return list
}

// sayExcess describes an excess. P is nil if the container is gone.
func sayExcess(e *ledger.Excess, name string, p *ledger.Placement) Text {
	words, typed := e.Remedy(p)
	format := "%s uses %s, and will be stopped if another container runs on that GPU, or waits for it while the owner is beyond the hard limit: %s %s"
	if p == nil {
		format = "%s was stopped and removed (--rm), because it used %s: %s %s"
	} else if e.IsStop() {
		format = "%s was stopped, because it used %s: %s %s"
	}
	return say(format, name, e.Describe(), say(words), advice.Command(typed))
}
