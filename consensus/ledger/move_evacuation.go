package ledger

import (
	"cmp"
	"slices"
	"time"
)

// A drained node can be evacuated: its agent moves its containers and idle volumes to other nodes, and records what keeps each of the
// others there.

// MaxEvacuationTries is how often the move of a container may fail in one round of an evacuation.
const MaxEvacuationTries = 4

// Evacuation is the order to move the containers of a drained node. It is never modified.
type Evacuation struct {
	// ID is the log index at which it was given, and Round the one at which it was last repeated.
	ID    uint64 `json:"id"`
	Round uint64 `json:"round"`
	By    string `json:"by"`
	Deadline
	// Since is the leader's time when Due was set.
	Since time.Time `json:"since"`
	// Archived says that the archived members move too.
	Archived bool `json:"archived,omitempty"`
}

// Deadline says when containers that run are stopped for their move.
type Deadline struct {
	// Due is zero for never: they move when they have ended.
	Due time.Time `json:"due,omitzero"`
	// Typed is how the user has written it, such as "2h". It is empty if the user has named none.
	Typed string `json:"typed,omitempty"`
}

// IsDue reports whether containers that run may be stopped. E may be nil.
func (e *Evacuation) IsDue(now time.Time) bool {
	return e != nil && !e.Due.IsZero() && !now.Before(e.Due)
}

// DrainBlocker says why an evacuation has not moved a container or a volume. It is never modified.
type DrainBlocker struct {
	// Evacuation and Round are those in which it was found.
	Evacuation uint64           `json:"evacuation"`
	Round      uint64           `json:"round"`
	Kind       DrainBlockerKind `json:"kind"`
	Why        Sentence         `json:"why,omitempty"`
	// At is the leader's time since when it is of this kind, or that of the latest failure.
	At time.Time `json:"at"`
	// Failures counts those of the round.
	Failures int `json:"failures,omitempty"`
}

// DrainBlockerKind is the kind of a [DrainBlocker].
type DrainBlockerKind string

// The kinds.
const (
	DrainBlockerRuns      DrainBlockerKind = "runs"    // it may run on until the deadline
	DrainBlockerRefused   DrainBlockerKind = "refused" // it is tied to its host, or no other one can take it
	DrainBlockerFailed    DrainBlockerKind = "failed"
	DrainBlockerCancelled DrainBlockerKind = "cancelled"
	DrainBlockerTied      DrainBlockerKind = "tied" // a volume of its kind never moves, and the evacuation is complete without it
)

// IsGivenUp reports whether the round makes no further try. H may be nil.
func (h *DrainBlocker) IsGivenUp() bool {
	return h != nil && (h.Kind == DrainBlockerCancelled || h.Failures >= MaxEvacuationTries)
}

// Stays reports whether the container cannot go unless somebody acts. H may be nil.
func (h *DrainBlocker) Stays() bool {
	return h.IsGivenUp() || h != nil && h.Kind == DrainBlockerRefused
}

// Detain records a [DrainBlocker]. It changes nothing if the round is over, or the container migrates. Only the holder sends it.
type Detain struct {
	Placement string           `json:"placement"`
	Volume    string           `json:"volume,omitempty"` // instead of Placement
	Node      string           `json:"node"`
	Round     uint64           `json:"round"`
	Kind      DrainBlockerKind `json:"kind"`
	Why       Sentence         `json:"why,omitempty"`
}

// EvacuationOf returns that of the placement's node, or nil.
func (l *Ledger) EvacuationOf(p *Placement) *Evacuation {
	if n := l.nodes[p.Node]; n != nil {
		return n.Evacuation
	}
	return nil
}

// DrainBlockerOf returns what the evacuation has last found about a placement, also in an earlier round, or nil.
func (l *Ledger) DrainBlockerOf(p *Placement) *DrainBlocker {
	if e, h := l.EvacuationOf(p), p.DrainBlocker; h != nil && e != nil && h.Evacuation == e.ID {
		return h
	}
	return nil
}

// In returns the blocker if it was found in the present round of the evacuation, and otherwise nil. H may be nil.
func (h *DrainBlocker) In(e *Evacuation) *DrainBlocker {
	if h == nil || h.Round != e.Round {
		return nil
	}
	return h
}

// UnmanagedContainers returns the containers of a node that the cluster did not create.
func (l *Ledger) UnmanagedContainers(node string) []Target {
	return slices.Collect(l.unmanagedContainers(node))
}

// nextEvacuation returns the evacuation that a node has after a Drain. It aborts the migrations that are not wanted
// any more, unless their containers are being stopped.
func (l *Ledger) nextEvacuation(n *Node, c *Drain) *Evacuation {
	old := n.Evacuation
	switch {
	case c.Open, c.Stay:
		l.abortEvacuation(n, false, "the drain of host "+n.Name+" was called off")
		return nil
	case c.Move == nil:
		return old
	}
	e := Evacuation{ID: l.index, Deadline: *c.Move, Since: l.at.UTC()}
	switch {
	case old == nil:
	case e.Typed == "", e.Typed == old.Typed: // "2h" is typed again, and means the same time
		e = *old
	default:
		if e.ID = old.ID; e.Due.IsZero() || e.Due.After(old.Due) && e.Due.After(l.at) {
			l.abortEvacuation(n, true, "the drain of host "+n.Name+" was put off")
		}
	}
	wasArchived := old != nil && old.Archived
	e.Archived = c.Archived || wasArchived
	e.Round, e.By = l.index, cmp.Or(c.By, unnamedUser)
	return &e
}

func (l *Ledger) abortEvacuation(n *Node, onlyRunning bool, why string) {
	for _, p := range l.Migrating() {
		if m := p.Migration; m.Drain && p.Node == n.Node && !p.IsFrozen() && !(onlyRunning && p.Rests()) {
			l.abort(p, why)
		}
	}
	for _, o := range l.Transferring() {
		if t := o.Transfer; t.Drain && t.From == n.Node && t.Stage != TransferSwitched && !onlyRunning {
			l.endTransfer(o, AbortCancelled, why)
		}
	}
}

func (l *Ledger) detain(c *Detain) Result {
	if old := l.Object(Volume, c.Volume); old != nil && old.Transfer == nil && old.Home == c.Node && l.isRound(c.Node, c.Round) {
		o := *old
		o.DrainBlocker = l.nextBlocker(c.Node, o.DrainBlocker, c.Kind, c.Why)
		l.putVolume(&o)
	}
	old := l.Placement(c.Placement)
	if old == nil || old.Node != c.Node || old.IsMigrating() || !l.isRound(old.Node, c.Round) {
		return Result{}
	}
	p := *old
	l.setBlocker(&p, c.Kind, c.Why)
	return l.replace(&p)
}

// isRound reports whether a node is being evacuated, in this round.
func (l *Ledger) isRound(node string, round uint64) bool {
	n := l.nodes[node]
	return n != nil && n.Evacuation != nil && n.Evacuation.Round == round
}

// setBlocker changes the copy of a placement, if its node is being evacuated.
func (l *Ledger) setBlocker(p *Placement, kind DrainBlockerKind, why Sentence) {
	p.DrainBlocker = l.nextBlocker(p.Node, p.DrainBlocker, kind, why)
}

// nextBlocker returns the blocker that follows an old one, which may be nil. That stays unless the node is being evacuated.
func (l *Ledger) nextBlocker(node string, old *DrainBlocker, kind DrainBlockerKind, why Sentence) *DrainBlocker {
	n := l.nodes[node]
	if n == nil || n.Evacuation == nil {
		return old
	}
	e := n.Evacuation
	h := DrainBlocker{Evacuation: e.ID, Round: e.Round, Kind: kind, Why: why, At: l.at.UTC()}
	if old.In(e) != nil {
		h.Failures = old.Failures
	}
	if kind == DrainBlockerFailed {
		h.Failures++
	} else if old != nil && old.Evacuation == e.ID && old.Kind == kind {
		h.At = old.At
	}
	return &h
}

// noteEvacuated records in the copy of a placement how its migration has ended. Why is as in [Migrated].
func (l *Ledger) noteEvacuated(p *Placement, m *Migration, why string) {
	if p.Migrated.Drain = m.Drain; why == "" {
		p.DrainBlocker = nil
	} else if m.Drain {
		l.setBlocker(p, DrainBlockerFailed, Sentence{{Words: why}})
	}
}

// noteCancelled records that a user has aborted a placement's migration for a drain.
func (l *Ledger) noteCancelled(id string) {
	p := *l.Placement(id)
	l.setBlocker(&p, DrainBlockerCancelled, Sentence{{Words: p.Migrated.Why}})
	l.replace(&p)
}

// noteVolumeEvacuated records in the copy of a volume how its transfer has ended.
func (l *Ledger) noteVolumeEvacuated(o *Object, t *Transfer) {
	was := o.Transferred
	if t.Drain {
		was.DrainedBy = t.By
	}
	switch {
	case t.Drain && was.Reason == AbortFailed:
		o.DrainBlocker = l.nextBlocker(t.From, o.DrainBlocker, DrainBlockerFailed, Sentence{{Words: was.Why}})
	case t.Drain && was.Reason == AbortCancelled:
		o.DrainBlocker = l.nextBlocker(t.From, o.DrainBlocker, DrainBlockerCancelled, Sentence{{Words: was.Why}})
	default:
		o.DrainBlocker = nil
	}
}

// RefuseTransferring returns the refusal of a change to a volume that has a transfer.
func (l *Ledger) RefuseTransferring(o *Object) *Refusal {
	return refuse(Conflict, `volume %s is moving to host %s: wait for that, or end it with "ddocker volume move --cancel %[1]s"`, o.Name, l.NodeName(o.Transfer.To)).Refusal
}
