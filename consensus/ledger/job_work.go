package ledger

import (
	"slices"
	"time"

	"ddocker/protocol"
)

// UnusedAfter is how long a computing member can leave a GPU unused before its owner gets a notice.
const UnusedAfter = 15 * time.Minute

// Work is how much a member has computed in a run, or in a part of one. Like a Placement, it is never modified.
type Work struct {
	// Watched is the time that GPUs and Limit are about.
	Watched time.Duration         `json:"watched,omitempty"`
	GPUs    protocol.WorkedRatios `json:"gpus,omitempty"`
	// CPU is the time of all its processes, or 0 if that is unknown.
	CPU   time.Duration  `json:"cpu,omitempty"`
	Limit protocol.Limit `json:"limit,omitempty"`
	// Unused counts the GPUs of [protocol.LimitUnused].
	Unused int `json:"unused,omitempty"`
	// Wanted is how many cores its threads have wanted under the Limit, and Cores how many it could use, or 0 for any.
	Wanted float64 `json:"wanted,omitempty"`
	Cores  float64 `json:"cores,omitempty"`
}

// ReportUnused tells an owner that a member has computed for [UnusedAfter] without using one of its GPUs. Only its holder
// sends it. The first report speaks for the whole job.
type ReportUnused struct {
	Node      string `json:"node"`
	Placement string `json:"placement"`
}

func (l *Ledger) reportUnused(c *ReportUnused) Result {
	p := l.Placement(c.Placement)
	if p == nil || p.Node != c.Node || p.Job == nil {
		return refuse(Unknown, goneWords, c.Placement)
	}

	// An earlier job may have had the same name.
	isTold := slices.ContainsFunc(l.impacts, func(i Impact) bool {
		return i.Change == protocol.ChangeGPUUnused && i.To == p.Owner && i.Detail == p.Job.Name && !i.At.Before(p.Created)
	})
	if !isTold {
		things := []ImpactedThing{{protocol.ItemContainer, p.Name}}
		l.addImpacts([]Impact{{To: p.Owner, By: l.NodeName(c.Node), Change: protocol.ChangeGPUUnused, Detail: p.Job.Name, Things: things}})
	}
	return Result{}
}
