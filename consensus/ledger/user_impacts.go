package ledger

import (
	"slices"
	"time"

	"ddocker/protocol"
)

const (
	// maxImpactThings is how many things an impact names.
	maxImpactThings = 5
	// impactGap is the longest pause between commands whose impacts become one, such as the steps of a prune.
	impactGap = time.Minute
	// remindAfter is how long a host waits until it reports the same about a container again.
	remindAfter = 24 * time.Hour
)

// Impact is a part of another user's plan that a user gets a notice of. It is in the same entry as its command, so no
// crash can leave a change untold.
type Impact struct {
	To     string          `json:"to"`
	By     string          `json:"by"`
	Change protocol.Change `json:"change"`
	// User and Detail are as in [protocol.Effect]. Detail is that of the first thing.
	User   string `json:"user,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Things are the first few, and More counts the others.
	Things []ImpactedThing `json:"things"`
	More   int             `json:"more,omitempty"`
	// Index is that of the first command, and At the time of the last. The ledger sets both.
	Index uint64    `json:"index,omitempty"`
	At    time.Time `json:"at,omitzero"`
}

// ImpactedThing is a thing by its owner's name for it.
type ImpactedThing struct {
	Kind protocol.ItemKind `json:"kind"`
	Name string            `json:"name"`
}

// Include names or counts further things.
func (i *Impact) Include(things ...ImpactedThing) {
	for _, thing := range things {
		switch {
		case slices.Contains(i.Things, thing):
		case len(i.Things) < maxImpactThings:
			i.Things = append(slices.Clip(i.Things), thing) // a snapshot may share the list
		default:
			i.More++
		}
	}
}

// Impacts returns the remembered impacts, oldest first.
func (l *Ledger) Impacts() []Impact { return l.impacts }

// addImpacts remembers impacts as long as deletions, and as many.
func (l *Ledger) addImpacts(added []Impact) {
	if len(added) == 0 {
		return
	}
	list := slices.Clone(except(l.impacts, func(i *Impact) bool { return l.at.Sub(i.At) > deletionLife }))

	for _, impact := range added {
		impact.Index = l.index
		earlier := slices.IndexFunc(list, func(old Impact) bool {
			isAlike := old.To == impact.To && old.By == impact.By && old.Change == impact.Change && old.User == impact.User && old.Detail == impact.Detail
			return isAlike && l.at.Sub(old.At) <= impactGap
		})
		if earlier >= 0 {
			joined := list[earlier]
			joined.Include(impact.Things...)
			joined.More += impact.More
			impact = joined
			list = slices.Delete(list, earlier, earlier+1)
		}
		impact.At = l.at.UTC()
		list = append(list, impact)
	}

	l.impacts = boundFairly(list, func(i *Impact) string { return i.To })
}

// Notify has no effect but the [Command.Impacts] beside it. It is for what happens without a command in the log.
type Notify struct{}

func (*Ledger) notify(*Notify) Result { return Result{} }

// DraftReport returns the impact with which a container's host tells its owner of something that lasts. It returns none if
// the owner has had such a report about this run within a day.
func (l *Ledger) DraftReport(p *Placement, change protocol.Change, user, detail string, now time.Time) []Impact {
	thing := ImpactedThing{protocol.ItemContainer, p.Name}
	draft := Impact{To: p.Owner, By: l.NodeName(p.Node), Change: change, User: user, Detail: detail, Things: []ImpactedThing{thing}}

	for _, old := range l.impacts {
		isAlike := old.To == draft.To && old.By == draft.By && old.Change == change && old.User == user
		mayNameIt := old.More > 0 || slices.Contains(old.Things, thing)
		if isAlike && mayNameIt && !old.At.Before(p.HeldSince()) && now.Sub(old.At) < remindAfter {
			return nil
		}
	}
	return []Impact{draft}
}

// StillHolds reports whether a container that an impact names has held its resources ever since.
func (l *Ledger) StillHolds(impact *Impact) bool {
	return slices.ContainsFunc(impact.Things, func(thing ImpactedThing) bool {
		p := l.placementNamed(thing.Name)
		return p.State() == StateHolding && !p.HeldSince().After(impact.At)
	})
}

// ReportKill tells an owner that a node has killed a run which it would not have started. Only that node sends it.
type ReportKill struct {
	Node      string `json:"node"`
	Placement string `json:"placement"`
	Why       string `json:"why"`
}

func (l *Ledger) reportKill(c *ReportKill) Result {
	p := l.Placement(c.Placement)
	if p == nil || p.Node != c.Node {
		return refuse(Unknown, goneWords, c.Placement)
	}

	things := []ImpactedThing{{protocol.ItemContainer, p.Name}}
	l.addImpacts([]Impact{{To: p.Owner, By: l.NodeName(c.Node), Change: protocol.ChangeKilled, Detail: c.Why, Things: things}})
	return Result{}
}

// FindKill returns the latest [ReportKill] since a placement has got its resources, or nil.
func (l *Ledger) FindKill(p *Placement) *Impact {
	for _, impact := range slices.Backward(l.impacts) {
		isNamed := impact.To == p.Owner && slices.Contains(impact.Things, ImpactedThing{protocol.ItemContainer, p.Name})
		if isNamed && impact.Change == protocol.ChangeKilled && !impact.At.Before(p.Created) && !impact.At.Before(p.Woke) {
			return &impact
		}
	}
	return nil
}
