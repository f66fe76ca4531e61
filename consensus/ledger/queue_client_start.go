package ledger

// ClientStart says whether a client's start is still to come for a container that has joined the queue. Docker's
// clients create or attach first, and start afterwards. The cluster may have started the container by then, or a
// user may have taken it out of the queue. Such a start must not run it again.
type ClientStart string

// The values of ClientStart. It is empty if nothing is known of a client.
const (
	StartDue     ClientStart = "due"
	StartArrived ClientStart = "arrived"
)

// TakeStart records that a start has arrived. The result has a placement only if that start was due.
type TakeStart struct {
	Placement string `json:"placement"`
}

func (l *Ledger) takeStart(c *TakeStart) Result {
	old := l.Placement(c.Placement)
	if !old.IsStartDue() {
		return Result{}
	}
	p := *old
	p.Start = StartArrived
	if p.Clients > 0 && !p.HoldsClientsBack() { // otherwise this start is from another terminal
		p.Clients--
	}
	return l.replace(&p)
}

// IsStartDue reports whether the start of a client is still to come for a placement, which may be nil.
func (p *Placement) IsStartDue() bool { return p != nil && (p.Start == StartDue || p.Clients > 0) }

// HoldsClientsBack reports whether a placement, which may be nil, is queued and has no container yet to which a client could attach.
func (p *Placement) HoldsClientsBack() bool {
	return p.HasQueueEntry() && (!p.Dispatched() || !p.IsMade() || p.IsMigrating())
}

// CountClient records that a client's request is held back, and that its start follows the answer. A start that arrives before
// that answer is another client's. Any node may propose it.
type CountClient struct {
	Placement string `json:"placement"`
	// Gone says that such a client will send no start after all.
	Gone bool `json:"gone,omitempty"`
}

func (l *Ledger) countClient(c *CountClient) Result {
	old := l.Placement(c.Placement)
	if old == nil {
		return Result{}
	}
	p := *old
	if c.Gone {
		p.Clients = max(0, p.Clients-1)
	} else {
		p.Clients++
	}
	return l.replace(&p)
}
