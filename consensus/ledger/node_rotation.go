package ledger

import (
	"slices"
	"time"
)

// Secret is a kind of secret that all nodes share or trust.
type Secret string

// The secrets.
const (
	AuthorityKey Secret = "ca"     // the key of the cluster's certificate authority
	GossipKey    Secret = "gossip" // the key that encrypts gossip
)

// Stage is the progress of a rotation. A stage begins when all live nodes have completed the
// previous one.
type Stage string

// The stages, in order.
const (
	Install Stage = "install" // every node learns the new secret and keeps using the old one
	Use     Stage = "use"     // every node uses the new secret and still accepts the old one
	Done    Stage = "done"    // the old secret is no longer accepted
)

// next returns the stage after this one, or "" after the last.
func (s Stage) next() Stage {
	switch s {
	case Install:
		return Use
	case Use:
		return Done
	}
	return ""
}

// Before reports whether s comes before o. The empty stage comes before all others.
func (s Stage) Before(o Stage) bool {
	order := []Stage{"", Install, Use, Done}
	return slices.Index(order, s) < slices.Index(order, o)
}

// Rotation is the replacement of a secret by a new one.
type Rotation struct {
	Kind Secret `json:"kind"`
	ID   string `json:"id"`
	// Data describes the new secret to the nodes. It is not secret itself.
	Data string `json:"data"`
	By   string `json:"by,omitempty"`
	// Index is the log index at which the rotation began. A later rotation has a higher one.
	Index uint64    `json:"index"`
	Began time.Time `json:"began"` // the leader's time
	Stage Stage     `json:"stage"`
	Ended time.Time `json:"ended,omitzero"` // the leader's time
}

// Rotate starts the replacement of a secret. Only one rotation of a kind can be in progress.
// However, a certificate authority that is not used yet may be replaced by another.
type Rotate struct {
	Kind Secret `json:"kind"`
	ID   string `json:"id"`
	Data string `json:"data"`
	By   string `json:"by,omitempty"`
}

// Advance moves a rotation to its next stage. Repeating it is no error.
type Advance struct {
	Kind Secret `json:"kind"`
	ID   string `json:"id"`
	To   Stage  `json:"to"`
}

// Limits of rotations.
const (
	maxRotationData = 16 << 10
	keptAuthorities = 4 // completed rotations that are kept: nodes that were away still need their authorities
	keptGossipKeys  = 1
)

func (l *Ledger) rotate(c *Rotate) Result {
	switch {
	case c.Kind != AuthorityKey && c.Kind != GossipKey:
		return refuse(Invalid, "the cluster has no secret %q: it has %q and %q", c.Kind, AuthorityKey, GossipKey)
	case c.ID == "" || c.Data == "" || len(c.Data) > maxRotationData:
		return refuse(Invalid, "a rotation needs an ID, and 1 to %d bytes of data", maxRotationData)
	}
	list := slices.Clone(l.rotations)
	if i := slices.IndexFunc(list, func(r Rotation) bool { return r.Kind == c.Kind && r.ID == c.ID }); i >= 0 {
		return Result{}
	}
	if open := l.Rotating(c.Kind); open != nil {
		if c.Kind != AuthorityKey || open.Stage != Install {
			return refuse(Conflict, "a rotation of the %s key has been in progress since %s: see \"ddocker ca ls\"", c.Kind, open.Began.Format(time.RFC3339))
		}
		list = slices.DeleteFunc(list, func(r Rotation) bool { return r.Kind == c.Kind && r.ID == open.ID })
	}
	if c.Kind == GossipKey {
		l.spilled = false
	}
	l.rotations = append(list, Rotation{Kind: c.Kind, ID: c.ID, Data: c.Data, By: c.By, Index: l.index, Began: l.at.UTC(), Stage: Install})
	return Result{}
}

func (l *Ledger) advance(c *Advance) Result {
	i := slices.IndexFunc(l.rotations, func(r Rotation) bool { return r.Kind == c.Kind && r.ID == c.ID })
	if i < 0 {
		return refuse(Unknown, "the %[2]s key has no rotation %[1]s", c.ID, c.Kind)
	}
	now := l.rotations[i]
	switch c.To {
	case now.Stage:
		return Result{}
	case now.Stage.next():
	default:
		return refuse(Invalid, "a rotation cannot go from stage %q to %q", now.Stage, c.To)
	}
	if now.Stage = c.To; now.Stage == Done {
		now.Ended = l.at.UTC()
	}
	l.rotations = slices.Clone(l.rotations)
	l.rotations[i] = now
	l.forgetRotations(AuthorityKey, keptAuthorities)
	l.forgetRotations(GossipKey, keptGossipKeys)
	return Result{}
}

// forgetRotations deletes the oldest completed rotations of a kind, and keeps the newest keep.
func (l *Ledger) forgetRotations(kind Secret, keep int) {
	ended := 0
	for _, r := range l.rotations {
		if r.Kind == kind && r.Stage == Done {
			ended++
		}
	}
	l.rotations = slices.DeleteFunc(l.rotations, func(r Rotation) bool {
		if r.Kind != kind || r.Stage != Done || ended <= keep {
			return false
		}
		ended--
		return true
	})
}

// Rotations returns the rotations of a kind, oldest first: the last completed ones, and the one in
// progress.
func (l *Ledger) Rotations(kind Secret) (list []Rotation) {
	for _, r := range l.rotations {
		if r.Kind == kind {
			list = append(list, r)
		}
	}
	return list
}

// Rotating returns the rotation of a kind that is in progress, or nil.
func (l *Ledger) Rotating(kind Secret) *Rotation {
	for i := range l.rotations {
		if r := &l.rotations[i]; r.Kind == kind && r.Stage != Done {
			return r
		}
	}
	return nil
}

// tangled reports whether two rotations of one kind are in progress. No sequence of commands leads
// to that.
func (l *Ledger) tangled() bool {
	open := map[Secret]int{}
	for _, r := range l.rotations {
		if r.Stage != Done {
			open[r.Kind]++
		}
	}
	return open[AuthorityKey] > 1 || open[GossipKey] > 1
}

// GossipKeyExposed reports whether a removed node may know the current gossip key, because no rotation of
// it has started since the removal.
func (l *Ledger) GossipKeyExposed() bool { return l.spilled }
