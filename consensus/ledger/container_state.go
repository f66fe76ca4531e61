package ledger

// State says whether a placement holds its grant, and whether it waits in the queue. It is derived from
// [Placement.Last] and [Placement.QueueEntry], and is not stored.
type State uint8

// The states of a placement.
const (
	// StateNone is that of a nil placement: it is not reserved yet, or has been released.
	StateNone State = iota
	// StateHolding has its grant. The container may run.
	StateHolding
	// StateResting has given its grant back. It keeps its name and the ports that the cluster chose.
	StateResting
	// StateWaiting has no grant either, and waits in the queue for one.
	StateWaiting
	// StateDispatched has got its grant in the queue. The holder must start the container.
	StateDispatched
)

// Presence says whether a placement's container exists on its holder. It is derived from
// [Placement.Container] and [Placement.Was], and is not stored.
type Presence uint8

// The presences of a placement's container.
const (
	// PresenceNone is that of a nil placement.
	PresenceNone Presence = iota
	// PresenceReserved has no confirmed container yet.
	PresenceReserved
	// PresenceMoving has a container on its former host, and no confirmed one on its holder.
	PresenceMoving
	// PresenceMade has a container that its holder has confirmed.
	PresenceMade
)

// State returns the placement's state. P may be nil.
func (p *Placement) State() State {
	switch {
	case p == nil:
		return StateNone
	case p.Last == nil && p.QueueEntry == nil:
		return StateHolding
	case p.QueueEntry == nil:
		return StateResting
	case p.Last != nil:
		return StateWaiting
	}
	return StateDispatched
}

// Presence returns the presence of the placement's container. P may be nil.
func (p *Placement) Presence() Presence {
	switch {
	case p == nil:
		return PresenceNone
	case p.Container != "":
		return PresenceMade
	case len(p.Was) > 0:
		return PresenceMoving
	}
	return PresenceReserved
}

// Rests reports whether the placement is without its grant: it is resting or waiting.
func (p *Placement) Rests() bool { return p.State() == StateResting || p.Waits() }

// HasQueueEntry reports whether the placement has joined the queue and not left it: it is waiting or dispatched.
func (p *Placement) HasQueueEntry() bool { return p.Waits() || p.Dispatched() }

// Waits reports whether the placement is in [StateWaiting].
func (p *Placement) Waits() bool { return p.State() == StateWaiting }

// Dispatched reports whether the placement is in [StateDispatched].
func (p *Placement) Dispatched() bool { return p.State() == StateDispatched }

// IsMade reports whether the placement's container has [PresenceMade].
func (p *Placement) IsMade() bool { return p.Presence() == PresenceMade }

// String returns the state's name, such as "holding".
func (s State) String() string {
	return [...]string{"none", "holding", "resting", "waiting", "called"}[s]
}

// String returns the presence's name, such as "made".
func (p Presence) String() string {
	return [...]string{"none", "reserved", "moving", "made"}[p]
}
