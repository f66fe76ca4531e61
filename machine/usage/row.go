package usage

import (
	"cmp"
	"slices"

	"ddocker/protocol"
)

// Names that stand where no user or model can be named. No user can have such a name.
const (
	Outside  = "(outside)" // containers and processes that the cluster did not start
	Others   = "(others)"  // users whom the caller may not see, or for whom a day has no space
	Shared   = "(shared)"  // the holders of a GPU that is divided into shares
	AnyModel = "(any)"     // what a container waits for that takes every model
	NoModel  = "(no GPU)"  // what a container waits for that needs no GPU
)

// Sums adds up rows of the same group.
type Sums map[protocol.UsageGroup]protocol.UsageRow

// Add adds a row.
func (s Sums) Add(r protocol.UsageRow) {
	was := s[r.UsageGroup]
	s[r.UsageGroup] = protocol.UsageRow{
		UsageGroup: r.UsageGroup, Held: was.Held + r.Held, Measured: was.Measured + r.Measured, Worked: was.Worked + r.Worked,
		Waited: was.Waited + r.Waited, Free: was.Free + r.Free, Idle: was.Idle + r.Idle,
	}
}

// Rows returns the sums by day, and within a day those that held most first.
func (s Sums) Rows() []protocol.UsageRow {
	rows := make([]protocol.UsageRow, 0, len(s))
	for _, r := range s {
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b protocol.UsageRow) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(b.Held, a.Held), cmp.Compare(b.Waited, a.Waited),
			cmp.Compare(a.User, b.User), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Model, b.Model))
	})
	return rows
}
