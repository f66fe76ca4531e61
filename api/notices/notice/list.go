package notice

import (
	"slices"
	"time"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// How long a container must have waited in the queue for its start to be news. A gang stands there while its members are made.
const (
	minWait     = 2 * time.Second
	minGangWait = time.Minute
)

// Reader stands for the people who read a list.
type Reader struct {
	// Gets reports whether they get the notices of an owner, and Sees whether they may read the names of its things.
	Gets, Sees func(owner string) bool
	// Key is the hash of the key with which the reader has connected, if any.
	Key string
}

// List returns the notices about containers and jobs, in no order. Ended are the reader's jobs that have ended or are
// blocked, with their members.
func List(l *ledger.Ledger, ended []protocol.Job, r Reader, now time.Time) (list []Notice) {
	list = slices.Concat(listDrained(l, r, now), listDrainedVolumes(l, r), listRestoredVolumes(l, r), listPointNews(l, r), listDeletions(l, r, now), listImpacts(l, r))
	list = slices.Concat(list, ListEnds(l, ended), ListExpiringLogins(l, r, now))
	hasEnded := make(map[string]bool, len(ended))
	for i := range ended {
		hasEnded[ended[i].Name] = ended[i].Blocked == nil
	}
	for _, node := range l.NodeIDs() {
		for _, p := range l.Live(node) {
			if r.Gets(p.Owner) && (p.Job == nil || !hasEnded[p.Job.Name]) {
				s := status.OfPlacement(l, p)
				list = append(list, slices.Concat(tellDispatched(l, p), tellPreempting(l, p, r, now), tellPreempted(&s, r), tellFailure(&s), tellBackupFailure(l, p, now), tellFailover(l, &s))...)
				list = append(list, tellDrainedGPU(l, p)...)
			}
		}
	}
	for _, o := range l.BackedUpVolumes() {
		if r.Gets(o.Owner) {
			list = append(list, tellBackupFailure(l, o, now)...)
		}
	}
	list = slices.Concat(list, tellDisplaced(l, r), listExcesses(l, r, hasEnded), listOverusedGPUs(l, r))
	return slices.DeleteFunc(list, func(n Notice) bool { return now.Sub(n.At) > MaxAge })
}

func tellOwner(p *ledger.Placement, event protocol.NoticeEvent, at time.Time, text Text) []Notice {
	n := Notice{Topic: string(event) + "/" + p.ID, Event: event, At: at, User: p.Owner, Container: p.NameInQueue(), Text: text}
	if p.Job != nil {
		n.Job = p.Job.Name
	}
	return []Notice{n}
}

// tellDispatched tells of a start after a wait. The first member speaks for a job, and for a sweep only with its first start.
func tellDispatched(l *ledger.Ledger, p *ledger.Placement) []Notice {
	if p.Waited < minWait || p.Gang() != nil && p.Waited < minGangWait || p.Job != nil && (p.Job.Index > 1 || p.Job.Retried > 0) {
		return nil
	}
	waited := sayLength(p.Waited)
	switch isSweep := p.Job != nil && p.Job.Index == 1 && p.Gang() == nil; {
	case isSweep && !p.Dispatched() && p.Why == "" && p.Woke.Add(-p.Waited).Equal(p.Created):
		told := tellOwner(p, protocol.NoticeDispatched, p.Woke, say("sweep %s has started after %s in the queue", p.Job.Name, waited))
		told[0].Container = p.Job.Name
		return told
	case isSweep, p.State() != ledger.StateHolding, p.Preemption != nil:
		return nil
	case p.Gang() != nil:
		return tellOwner(p, protocol.NoticeDispatched, p.Woke, say("%s has started on %d hosts after %s in the queue", p.Job.Name, p.Gang().Size, waited))
	}
	return tellOwner(p, protocol.NoticeDispatched, p.Woke, say("%s has started on %s after %s in the queue", p.Name, l.Node(p.Node).Name, waited))
}

// tellPreempting warns of a coming stop. A stop without a warning gets its notice when it is over.
func tellPreempting(l *ledger.Ledger, p *ledger.Placement, r Reader, now time.Time) []Notice {
	if !p.IsNoticed() || l.WaiterOf(p) == nil || l.Together(p)[0] != p {
		return nil
	}
	by, due := p.Preemption, l.DueAt(p.Preemption.For)
	if !by.Reason.NeedsNotice() && !due.After(now) {
		return nil
	}
	when := say("now")
	if left := due.Sub(now); left >= time.Second {
		when = say("in %s", sayLength(left))
	}
	text := say("%s %s and will be preempted for %s: it stops %s, and what is only in memory is lost", p.NameInQueue(), sayReason(by.Reason), sayWaiter(by, r), when)
	if by.Reason.NeedsNotice() {
		text = text.then(". To keep it running: %s", advice.Command("ddocker keep "+p.NameInQueue()))
	} else if by.Notice > 0 {
		text = text.then(". Your shares count with the unused parts of their GPUs: put them on fewer GPUs")
	}
	told := tellOwner(p, protocol.NoticePreempting, by.At, text)
	told[0].Due, told[0].Keep = due, by.Reason.NeedsNotice()
	return told
}

// tellPreempted tells of a stop that is over. A gang's is over when it waits in the queue again.
func tellPreempted(s *status.Status, r Reader) []Notice {
	p := s.Placement
	if !p.WasPreempted() || s.StoppedByUser {
		return nil
	}
	if speaksForGang := p.Gang() == nil || p.Rank() == 0 && p.HasQueueEntry(); !speaksForGang {
		return nil
	}
	by, at := p.Preemption, p.Preemption.At
	if p.End != nil {
		at = latest(at, p.End.At)
	} else if p.HasQueueEntry() {
		at = latest(at, p.QueueEntry.Since)
	}
	text := say("%s was preempted for %s, because it %s. Its files are kept", p.NameInQueue(), sayWaiter(by, r), sayFormerReason(by.Reason))
	if p.HasQueueEntry() {
		return tellOwner(p, protocol.NoticePreempted, at, text.then(", and it is back in the queue"))
	}
	return tellOwner(p, protocol.NoticePreempted, at, text.then(". To start it again: %s", advice.Command("ddocker start --wait "+p.Name)))
}

func sayWaiter(by *ledger.Preemption, r Reader) Text {
	switch {
	case !r.Sees(by.Owner):
		return say("another user's container")
	case by.Owner == "":
		return say("%s", by.Name)
	}
	return say("%s of %s", by.Name, by.Owner)
}

func sayReason(r ledger.Reason) Text {
	return say(map[ledger.Reason]string{
		ledger.ReasonSpare: "is spare", ledger.ReasonQuota: "is over your GPU quota", ledger.ReasonIdle: "is idle", ledger.ReasonTime: "is past its time limit",
	}[r])
}

func sayFormerReason(r ledger.Reason) Text {
	return say(map[ledger.Reason]string{
		ledger.ReasonSpare: "is spare", ledger.ReasonQuota: "was over your GPU quota", ledger.ReasonIdle: "was idle", ledger.ReasonTime: "was past its time limit",
	}[r])
}

// tellFailure tells of a container that is no job, and has ended in a way that its owner does not expect.
func tellFailure(s *status.Status) []Notice {
	p := s.Placement
	switch why := advice.Command("ddocker why " + p.Name); {
	case p.Job != nil, p.State() != ledger.StateResting, s.StoppedByUser:
	case s.Has(protocol.ConditionStartFailed):
		return tellOwner(p, protocol.NoticeFailed, p.Woke, say("%s left the queue but could not start. See %s", p.Name, why))
	case s.Has(protocol.ConditionOutOfMemory):
		return tellOwner(p, protocol.NoticeMemory, p.End.At, say("%s has run out of memory. See %s", p.Name, why))
	case s.Has(protocol.ConditionDiskFull):
		return tellOwner(p, protocol.NoticeFailed, p.End.At, say("%s has failed: %s. See %s", p.Name, s.Text(protocol.ConditionDiskFull), why))
	case s.Has(protocol.ConditionGPULost):
		return tellOwner(p, protocol.NoticeFailed, p.End.At, say("%s has lost its GPU. See %s", p.Name, why))
	}
	return nil
}
