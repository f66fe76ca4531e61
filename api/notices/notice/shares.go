package notice

import (
	"slices"
	"time"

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

// listOverusedGPUs tells each owner of a share once, because the driver does not say whose memory exceeds the shares.
func listOverusedGPUs(l *ledger.Ledger, r Reader) (list []Notice) {
	for _, node := range l.NodeIDs() {
		for _, gpu := range l.Node(node).Observed.GPUs {
			if gpu.OverusedSince == 0 {
				continue
			}

			isTold := map[string]bool{}
			for _, p := range l.Live(node) {
				if !slices.Contains(p.Grant.GPUs, gpu.UUID) || !r.Gets(p.Owner) || isTold[p.Owner] {
					continue
				}
				isTold[p.Owner] = true

				text := say("%s shares a GPU of host %s on which more memory is in use than the shares add up to, so programs there may run out of memory. "+
					"If yours uses managed memory (cudaMallocManaged), use less or take a larger share: see %s", p.Name, l.NodeName(node), advice.Command("ddocker nvidia-smi"))
				n := tellOwner(p, protocol.NoticeAboveShare, time.Unix(gpu.OverusedSince, 0).UTC(), text)[0]
				n.Topic = string(n.Event) + "/" + gpu.UUID + "/" + p.Owner
				list = append(list, n)
			}
		}
	}
	return list
}
