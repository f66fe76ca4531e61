package protocol

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Attempt is one start of a member. It has no end while it runs, or while it is lost with its host.
type Attempt struct {
	Host        string
	StartedTime time.Time
	EndedTime   time.Time `json:",omitzero"`
	ExitCode    *int      `json:",omitempty"`
	// Cause is what has ended it, beside its program or a user: memory, gpu, engine, gang, preempted, time-limit, share, move or lost.
	Cause string `json:",omitempty"`
}

// Length returns how long an attempt has run, or 0 if it has no end.
func (a Attempt) Length() time.Duration {
	if a.EndedTime.IsZero() {
		return 0
	}
	return max(0, a.EndedTime.Sub(a.StartedTime)) // they are from two clocks
}

// RunTime returns how long all attempts of a member have run. One that still runs counts until now, unless that is zero.
func (m *Member) RunTime(now time.Time) time.Duration {
	total := m.Unlisted
	for _, a := range m.Attempts {
		total += a.Length()
	}

	// The present run is among the attempts only once its start is confirmed, and a lost one has its end only here.
	present := Attempt{StartedTime: m.Started, EndedTime: m.Ended}
	if m.State == JobRuns {
		present.EndedTime = now
	}
	isCounted := func(a Attempt) bool {
		return !a.EndedTime.IsZero() && (a.StartedTime.Equal(m.Started) || a.EndedTime.Equal(present.EndedTime))
	}
	if !m.Started.IsZero() && !slices.ContainsFunc(m.Attempts, isCounted) {
		total += present.Length()
	}
	return total.Round(time.Millisecond)
}

// RewindAttempt returns a variable of a container that a move has made for a member's next start, as it was in the last run.
func RewindAttempt(variable string) string {
	value, isAttempt := strings.CutPrefix(variable, VariableAttempt+"=")
	if next, err := strconv.Atoi(value); isAttempt && err == nil && next > 1 {
		return VariableAttempt + "=" + strconv.Itoa(next-1)
	}
	return variable
}
