package notice

import (
	"strings"
	"time"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// lastCall is how long before a drain's deadline the owners are told once more.
const lastCall = 15 * time.Minute

// listDrained returns the notices about containers that must leave a drained host, or have left it. Of the members of a
// job that have the same news, the first one speaks for all.
func listDrained(l *ledger.Ledger, r Reader, now time.Time) (list []Notice) {
	places := map[string]int{} // in list, by topic
	for _, node := range l.NodeIDs() {
		for _, p := range l.Live(node) {
			if p.DrainBlocker == nil && p.Migrated == nil || !r.Gets(p.Owner) {
				continue
			}
			for _, n := range append(tellMoved(l, p), tellBlocker(l, p, r, now)...) {
				if at, has := places[n.Topic]; !has {
					places[n.Topic], list = len(list), append(list, n)
				} else if n.At.Before(list[at].At) {
					list[at] = n
				}
			}
		}
	}
	return list
}

// tellOfHost returns a notice whose text follows the name of the container.
func tellOfHost(p *ledger.Placement, host string, event protocol.NoticeEvent, at time.Time, text Text) []Notice {
	told := tellOwner(p, event, at, say("%s %s", p.Name, text))
	if p.Job != nil && p.Job.Index > 0 {
		n := &told[0]
		n.Topic, n.Container = string(event)+"/"+host+"/"+p.Owner+"/"+p.Job.FirstName(), p.Job.Name
		n.Text = n.Text.then(". The other members of job %s on %s are drained too", p.Job.Name, host)
	}
	return told
}

// sayDrainReason returns the words that follow "drained", which are none without a reason.
func sayDrainReason(reason string) Text {
	if reason == "" {
		return say("")
	}
	return say(" (%s)", reason)
}

func tellMoved(l *ledger.Ledger, p *ledger.Placement) []Notice {
	m := p.Migrated
	if m == nil || !m.Drain || m.Why != "" {
		return nil
	}

	text := say("has moved to %s with its files, because %s has drained %s", m.To, m.By, m.From)
	// A later drain of that host may have another reason.
	if from := l.NodeNamed(m.From); from != nil && from.Evacuation != nil && from.Evacuation.ID <= m.ID {
		text = text.then("%s", sayDrainReason(from.DrainReason))
	}
	return tellOfHost(p, m.From, protocol.NoticeMoved, m.At, text)
}

func tellBlocker(l *ledger.Ledger, p *ledger.Placement, r Reader, now time.Time) []Notice {
	h := l.DrainBlockerOf(p)
	if h == nil || h.Kind == ledger.DrainBlockerCancelled || status.OfPlacement(l, p).Phase == status.Moving {
		return nil
	}
	e, host, at := l.EvacuationOf(p), l.Node(p.Node).Name, h.At
	drained := say("%s, which %s has drained%s", host, e.By, sayDrainReason(l.Node(p.Node).DrainReason))
	when := say("now")
	if left := e.Due.Sub(now); left >= time.Second {
		when = say("in %s", sayLength(left))
	}
	switch {
	case h.Stays() && !p.IsMigrating():
		text := say("stays on %s: %s", drained, h.Why.For(r.Sees))
		if !h.IsGivenUp() && !p.Rests() && !e.Due.IsZero() {
			if text = text.then(". If that changes, it will be stopped and moved"); e.Due.Sub(now) >= time.Second {
				text = text.then(", %s at the earliest", when)
			}
		}
		return tellOfHost(p, host, protocol.NoticeNotMoved, at, text)
	case h.Kind == ledger.DrainBlockerFailed, p.Rests():
		return nil
	case e.Due.IsZero():
		return tellOfHost(p, host, protocol.NoticeDrain, latest(at, e.Since),
			say("runs on %s: it will move with its files once it stops. To move it now: %s", drained, advice.Command("ddocker move "+p.Name)))
	}
	if again := e.Due.Add(-lastCall); !again.After(now) {
		at = latest(at, again)
	}
	told := tellOfHost(p, host, protocol.NoticeDrain, latest(at, e.Since),
		say("runs on %s: it will be stopped, moved and restarted %s, and what is only in memory is lost. To choose the moment: %s",
			drained, when, advice.Command("ddocker move "+p.Name)))
	told[0].Due = e.Due
	return told
}

// tellDrainedGPU tells the owner of a container that it holds a GPU which is out of service.
func tellDrainedGPU(l *ledger.Ledger, p *ledger.Placement) []Notice {
	n := l.Node(p.Node)
	d := n.DrainUnder(&p.Grant)
	if d == nil {
		return nil
	}

	text := say("%s holds %s of %s, which %s has drained%s: it keeps that GPU while it runs or restarts. To restart it on another one: %s",
		p.Name, protocol.NameGPU(n.IndexOf(d.UUID), d.UUID), n.Name, d.By, sayDrainReason(d.Reason), advice.Command("ddocker move "+p.Name))
	return tellOwner(p, protocol.NoticeGPUDrained, d.At, text)
}

// listDrainedVolumes returns the notices about volumes that a drain has moved, or cannot move.
func listDrainedVolumes(l *ledger.Ledger, r Reader) (list []Notice) {
	for _, o := range l.Objects(ledger.Volume) {
		was := o.Transferred
		hasMoved := was != nil && was.DrainedBy != "" && was.Why == "" && !o.IsLeft() // its name has gone to another volume since
		if !hasMoved && o.DrainBlocker == nil || !r.Gets(o.Owner) {
			continue
		}
		name := string(l.VolumeNames(o.Owner).Of(o.Name))
		tell := func(event protocol.NoticeEvent, at time.Time, text Text) {
			list = append(list, Notice{Topic: string(event) + "/volume/" + o.Name, Event: event, At: at, User: o.Owner, Text: say("volume %s %s", name, text)})
		}
		if hasMoved {
			tell(protocol.NoticeMoved, was.At, say("has moved to %s, because %s has drained %s", was.To, was.DrainedBy, was.From))
		}
		n, h := l.Node(o.Home), o.DrainBlocker
		isDrained := n != nil && n.Evacuation != nil && o.Transfer == nil
		if isDrained && h.Stays() && h.Evacuation == n.Evacuation.ID && h.Kind != ledger.DrainBlockerCancelled {
			tell(protocol.NoticeNotMoved, h.At, say("stays on %s, which %s has drained%s: %s",
				n.Name, n.Evacuation.By, sayDrainReason(n.DrainReason), strings.ReplaceAll(h.Why.For(r.Sees), o.Name, name)))
		}
	}
	return list
}
