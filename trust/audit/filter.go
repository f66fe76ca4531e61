package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"
)

// Filter selects entries. The zero value selects all.
type Filter struct {
	User         string // who sent the request, or whose container the cluster has stopped; empty: all users
	Sender       string // who sent the request; empty: anybody
	Since, Until time.Time
}

// match returns the time of a line, and whether the line is an entry that the filter selects.
func (f Filter) match(line []byte) (at time.Time, selected bool) {
	var e struct {
		Time        time.Time
		User, Owner string
	}
	if json.Unmarshal(line, &e) != nil {
		return at, false // incomplete: the disk was full, or the agent was killed
	}
	isOfUser := f.User == "" || e.User == f.User || e.Owner == f.User
	isOfSender := f.Sender == "" || e.User == f.Sender
	isInPeriod := !e.Time.Before(f.Since) && (f.Until.IsZero() || e.Time.Before(f.Until))
	return e.Time, isOfUser && isOfSender && isInPeriod
}

// selectFrom returns the selected lines, oldest first, and whether any line is from Since or later.
func (f Filter) selectFrom(data []byte) (lines []json.RawMessage, late bool) {
	name := []byte(cmp.Or(f.User, f.Sender))
	for line := range bytes.Lines(data) {
		// A search for a quiet user reads years of entries, and decoding takes nearly all of that time. JSON may escape a name.
		if late && !bytes.Contains(line, name) && !bytes.ContainsRune(line, '\\') {
			continue
		}

		line = bytes.TrimSpace(line)
		at, selected := f.match(line)
		if selected {
			lines = append(lines, bytes.Clone(line)) // or it would keep the whole file in memory
		}
		late = late || !at.Before(f.Since)
	}
	return lines, late
}
