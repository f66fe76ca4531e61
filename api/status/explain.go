package status

import (
	"fmt"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// View is what one node knows beside the ledger.
type View struct {
	Alive    func(node string) bool
	Machines silence.Machines
	Voters   []string // empty if they are not known
	Now      time.Time
	IsExact  bool // for a single container: see [ledger.Ledger.EstimateProtection]
}

// Reader is the user who gets an explanation.
type Reader struct {
	Sees    func(owner string) bool
	Manages bool // the reader owns the container, or is an administrator
	// NameVolumes gives the volumes in a text the reader's names. HideNames takes other users' things out of a stored message.
	NameVolumes func(text string) string
	HideNames   func(l *ledger.Ledger, message string) string
}

// Details is what hosts have said for the explanation of one container. Lists do without it.
type Details struct {
	Answers   func(node string) bool
	Move      protocol.Move
	Transfers map[string]protocol.VolumeMove // of its volumes, by the engines' names
	// AsksForFailover says that the container has the label for that.
	AsksForFailover bool
}

// explainer writes the sentences about one container for one reader.
type explainer struct {
	*Status
	Details
	Reader
	view   View
	ledger *ledger.Ledger
}

// Explain returns the sentences of "ddocker why" about a container with a placement. Where has the caller's sentences about the
// container's host, or its position in the queue.
func (v View) Explain(l *ledger.Ledger, s Status, d Details, r Reader, where string) string {
	e := &explainer{Status: &s, Details: d, Reader: r, view: v, ledger: l}
	says := map[place]string{}
	for _, rule := range rules {
		c := rule.check(&s, l)
		if c.Code == "" {
			continue
		}
		says[rule.place] = Join(says[rule.place], rule.explain(e, c))
		if rule.place == alone {
			return Join(says[alone], e.failover())
		}
	}
	return Join(says[before], where, says[after], e.tie(), e.healthyBackup(), e.failover())
}

// tie says what keeps the container on its host.
func (e *explainer) tie() string {
	l, p := e.ledger, e.Placement
	if !e.Manages || e.Reach.IsDown() && !p.HasQueueEntry() {
		return ""
	}
	blocker := l.DrainBlockerOf(p)
	if blocker.Stays() {
		return fmt.Sprintf("Its host is drained, but it stays there: %s.", e.NameVolumes(blocker.Why.For(e.Sees)))
	}
	switch {
	case p.Request.HostReason == "", p.Request.Host != e.Host, l.NodeCount() == 1:
		return ""
	case blocker != nil, p.Waits() && p.QueueEntry.Relocation != nil: // it is about to leave
		return ""
	case len(l.VolumesAway(p)) > 0 && !p.HasQueueEntry(): // it can move to its volume
		return ""
	}
	return fmt.Sprintf("It is tied to host %s: %s.", e.Host, e.NameVolumes(p.Request.HostReason))
}

// Join returns the sentences that are not empty, with a space between them.
func Join(sentences ...string) string {
	var all []string
	for _, s := range sentences {
		if s = strings.TrimSpace(s); s != "" {
			all = append(all, s)
		}
	}
	return strings.Join(all, " ")
}

// Capitalize returns words as the start of a sentence.
func Capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
