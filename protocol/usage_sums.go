package protocol

import (
	"cmp"
	"slices"
)

// UsageSums adds up rows of the same group.
type UsageSums map[UsageGroup]UsageRow

// Add adds a row.
func (s UsageSums) Add(r UsageRow) {
	was := s[r.UsageGroup]
	s[r.UsageGroup] = UsageRow{
		UsageGroup: r.UsageGroup, Held: was.Held + r.Held, Measured: was.Measured + r.Measured, Worked: was.Worked + r.Worked,
		Waited: was.Waited + r.Waited, Free: was.Free + r.Free, Idle: was.Idle + r.Idle,
	}
}

// Rows returns the sums by day, and within a day those that held most first.
func (s UsageSums) Rows() []UsageRow {
	rows := make([]UsageRow, 0, len(s))
	for _, r := range s {
		rows = append(rows, r)
	}
	slices.SortFunc(rows, func(a, b UsageRow) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(b.Held, a.Held), cmp.Compare(b.Waited, a.Waited),
			cmp.Compare(a.User, b.User), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Model, b.Model))
	})
	return rows
}
