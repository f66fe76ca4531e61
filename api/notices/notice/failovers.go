package notice

import (
	"time"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// exposedTime is how long a container must be unprotected, or late for its failover, for that to be news.
const exposedTime = time.Minute

// tellFailover tells of a container's latest failover.
func tellFailover(l *ledger.Ledger, s *status.Status) []Notice {
	p := s.Placement
	f := p.LastFailover()
	if m := p.Migrated; m != nil && m.Resumed && !p.IsMigrating() && m.At.After(f.At) {
		text := say("%s stays on %s, which was back before the replacement had started. The replacement was removed, with any changes that you made to it", p.Name, m.From)
		return tellOwner(p, protocol.NoticeFailedOver, m.At, text)
	}
	if f.Restarted && !f.Started.IsZero() {
		return tellOwner(p, protocol.NoticeFailedOver, f.At, say("%s went down with %s or its Docker Engine, and was restarted there with its files", p.Name, f.From))
	}
	last := status.LastFailover(p)
	if last == nil || s.Is(ledger.Old) {
		return nil
	}
	text := say("%s has failed over to %s, because %s stopped answering", p.Name, last.To, last.From)
	switch {
	case p.Waits() && p.LastFailover().Started.IsZero():
		text = say("%s has failed over and is queued, because %s stopped answering", p.Name, last.From)
	case last.To == last.From:
		text = say("%s has failed over, because %s stopped answering, and was started there again when that host was back", p.Name, last.From)
	}
	if last.Backup.IsZero() {
		text = text.then(". It was recreated from its image")
	} else {
		text = text.then(". It was restored from a backup that was %s old, and lacks what was written after that", sayLength(last.At.Sub(last.Backup)))
	}
	if read := l.AdviseNewerCopy(p, last.Backup, last.At); read != "" {
		text = text.then(". A newer, inconsistent backup was kept: read it with %s", read)
	}
	return tellOwner(p, protocol.NoticeFailedOver, last.At, text.then(". See %s", advice.Command("ddocker why "+p.Name)))
}

// Exposure is a running container that failover does not protect.
type Exposure struct {
	Placement *ledger.Placement
	Host, Why string
	// IsStranded says that its machine has been silent for the delay.
	IsStranded bool
}

func (e Exposure) event() protocol.NoticeEvent {
	if e.IsStranded {
		return protocol.NoticeNoFailover
	}
	return protocol.NoticeUnprotected
}

// FindExposures returns the exposures of the containers whose owners get notices, by their topics.
func FindExposures(l *ledger.Ledger, view status.View, gets func(owner string) bool) map[string]Exposure {
	found := map[string]Exposure{}
	for _, p := range l.Copied() {
		if !gets(p.Owner) {
			continue
		}
		is := view.Failover(l, p)
		if is == nil || is.State != protocol.FailoverUnprotected && is.Due.IsZero() {
			continue
		}
		e := Exposure{Placement: p, Host: l.Node(p.Node).Name, Why: is.Why, IsStranded: view.Machines.Of(p.Node).For >= p.Failover}
		if e.IsStranded || is.State == protocol.FailoverUnprotected {
			found[string(e.event())+"/"+p.ID] = e
		}
	}
	return found
}

// NoteExposures takes the result of [FindExposures] for all owners. It reports whether a later run must know that.
func (t *Troubles) NoteExposures(found map[string]Exposure, now time.Time) (changed bool) {
	t.Exposures, changed = follow(t.Exposures, found, now, calmTime)
	for topic := range found {
		if e := t.Exposures[topic]; e.Told.IsZero() && now.Sub(e.Began) >= exposedTime {
			e.Told, changed = now, true
		}
	}
	return changed
}

// ListExposures returns the notices for those of the exposures that have lasted, in no order.
func (t *Troubles) ListExposures(found map[string]Exposure, now time.Time) (list []Notice) {
	for topic, one := range found {
		e, p := t.Exposures[topic], one.Placement
		if e == nil || e.Told.IsZero() || now.Sub(e.Told) > MaxAge {
			continue
		}
		text := say("%s is unprotected: it would not fail over", p.Name)
		if one.IsStranded {
			text = say("host %s is unreachable, and %s has not failed over", one.Host, p.Name)
		}
		if one.Why != "" {
			text = text.then(", because %s", one.Why)
		}
		list = append(list, tellOwner(p, one.event(), e.Told, text.then(". See %s", advice.Command("ddocker why "+p.Name)))...)
	}
	return list
}
