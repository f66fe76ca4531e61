package queuetext

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

// shownLeavers is the largest number of containers that are named as being preempted for one in the queue.
const shownLeavers = 3

// Words says for whom the short phrases of a row are written. Whole sentences are always plain.
type Words int

// The readers of a row.
const (
	Plain  Words = iota // for people at a terminal
	Piped               // for pipes and --no-trunc: a terminal's phrases, but the units and states that scripts parse
	Stable              // for JSON and templates, whose values never change
)

// olderUnits are the names that scripts know for binary units.
var olderUnits = strings.NewReplacer(" KiB", " kB", " MiB", " MB", " GiB", " GB", " TiB", " TB")

// Resources returns an agent's list of resources, such as "2 cores, 8 GiB".
func (w Words) Resources(text string) string {
	if w == Plain {
		return text
	}
	return olderUnits.Replace(text)
}

// typeMemory matches the memory in a container's type, "2 cpus,8g mem".
var typeMemory = regexp.MustCompile(`([0-9.]+)([kmgt]) mem\b`)

// Type returns a container's type.
func (w Words) Type(text string) string {
	if w != Plain {
		return text
	}
	return typeMemory.ReplaceAllStringFunc(text, func(memory string) string {
		parts := typeMemory.FindStringSubmatch(memory)
		return parts[1] + " " + strings.ToUpper(parts[2]) + "iB"
	})
}

// Choose returns the phrase for tables, or else the value that JSON and templates have for it.
func (w Words) Choose(plain, stable string) string {
	if w == Stable {
		return stable
	}
	return plain
}

// DescribeState returns the state of a job's member. Scripts compare this cell, so a pipe has the value of JSON.
func (w Words) DescribeState(s protocol.JobState) string {
	switch {
	case w == Plain && s == protocol.JobWaits:
		return "queued"
	case w == Plain && s == protocol.JobRuns:
		return "running"
	}
	return string(s)
}

// FormatClock writes a moment as people say it: only as much of the date as they need.
func FormatClock(at, now time.Time) string {
	at, now = at.Local(), now.Local()
	switch {
	case at.YearDay() == now.YearDay() && at.Year() == now.Year():
		return at.Format("15:04")
	case at.Sub(now).Abs() < 6*24*time.Hour:
		return at.Format("Mon 15:04")
	}
	return at.Format("2 Jan 15:04")
}

// formatDue returns "at 14:20", or "now" if that has come.
func formatDue(at, now time.Time) string {
	if !at.After(now) {
		return "now"
	}
	return "at " + FormatClock(at, now)
}

// DescribeReason returns a reason in the words of a table.
func (w Words) DescribeReason(r protocol.Reason) string {
	switch r {
	case protocol.ReasonShare:
		return w.Choose("over quota", "beyond share")
	case protocol.ReasonTime:
		return w.Choose("past its time limit", "over its time")
	case protocol.ReasonIdle:
		return w.Choose("idle", "asleep")
	}
	return string(r)
}

// DescribeStop returns words such as "will be preempted at 14:20 for train (alice): idle".
func (w Words) DescribeStop(s *protocol.Stop, now time.Time) string {
	verb := w.Choose("will be preempted ", "stops ") + formatDue(s.At, now)
	switch s.Stage {
	case protocol.StopStopping:
		verb = w.Choose("is being preempted", "is making way")
	case protocol.StopStopped:
		verb = w.Choose("was preempted at ", "made way at ") + FormatClock(s.At, now)
	}
	return fmt.Sprintf("%s for %s: %s", verb, nameWaiter(s), w.DescribeReason(s.Reason))
}

// DescribeRecord returns the words of the audit log for the stop of a user's container.
func (w Words) DescribeRecord(name, user string, s *protocol.Stop) string {
	return fmt.Sprintf("%s %s for %s: %s", w.Choose("preempt", "stop"), NameContainer(name, user), nameWaiter(s), w.DescribeReason(s.Reason))
}

// DescribeJob returns words such as "lr-3 was preempted at 14:20 for train (alice): idle", and the time limit, or "".
func (w Words) DescribeJob(j *protocol.Job, now time.Time) string {
	var notes []string
	switch {
	case j.Stop == nil:
	case j.StopOf == "", j.StopOf == j.Name:
		notes = append(notes, w.DescribeStop(j.Stop, now))
	default:
		notes = append(notes, j.StopOf+" "+w.DescribeStop(j.Stop, now))
	}
	if limit := DescribeLimit(j.RunLimit, now); limit != "" && !j.HasEnded() {
		notes = append(notes, limit)
	}
	return strings.Join(notes, "; ")
}

func nameWaiter(s *protocol.Stop) string {
	if s.For == "" {
		return "another user"
	}
	return NameContainer(s.For, s.User)
}

// NameContainer returns words such as "nb (bob)". Name or user may be empty.
func NameContainer(name, user string) string {
	switch {
	case name == "":
		return "a container of " + user
	case user == "":
		return name
	}
	return name + " (" + user + ")"
}

// ListNotes returns what a table notes about a standing, which may be nil: "idle since 12:00", "kept 2 times" and
// the like, the most urgent first.
func (w Words) ListNotes(s *protocol.Standing, now time.Time) (notes []string) {
	if s == nil {
		return nil
	}
	if s.Eviction != nil {
		notes = append(notes, DescribeEviction(s.Eviction, now))
	}
	since := " since " + FormatClock(s.IdleSince, now)
	switch stop := s.Stop; {
	case stop != nil && stop.Reason == protocol.ReasonIdle && !s.IdleSince.IsZero():
		return append(notes, w.DescribeStop(stop, now)+since)
	case stop != nil:
		return append(notes, w.DescribeStop(stop, now))
	}
	for _, r := range s.Reasons {
		if r != protocol.ReasonIdle {
			notes = append(notes, w.DescribeReason(r))
		}
	}
	if !s.IdleSince.IsZero() {
		notes = append(notes, w.DescribeReason(protocol.ReasonIdle)+since)
	}
	if s.Kept > 0 {
		notes = append(notes, describeKept(s, now))
	}
	return notes
}

// ListTerms is [Words.ListNotes] after what the owner has said: until when the container runs, and that it is spare. It leaves
// out what the standing says better.
func (w Words) ListTerms(until *time.Time, spare bool, s *protocol.Standing, now time.Time) (notes []string) {
	var is protocol.Standing
	if s != nil {
		is = *s
	}
	if until != nil && is.Stop == nil && is.Kept == 0 && !slices.Contains(is.Reasons, protocol.ReasonTime) {
		notes = append(notes, "until "+FormatClock(*until, now))
	}
	if spare && is.Stop == nil && !slices.Contains(is.Reasons, protocol.ReasonSpare) {
		notes = append(notes, "spare")
	}
	return append(notes, w.ListNotes(s, now)...)
}

// Note returns the notes of [Words.ListNotes] between commas, or "".
func (w Words) Note(s *protocol.Standing, now time.Time) string {
	return strings.Join(w.ListNotes(s, now), ", ")
}

func describeKept(s *protocol.Standing, now time.Time) string {
	words := "kept once"
	if s.Kept > 1 {
		words = fmt.Sprintf("kept %d times", s.Kept)
	}
	if s.KeptUntil.After(now) {
		words += " until " + FormatClock(s.KeptUntil, now)
	}
	return words
}

// DescribeProspect returns words such as "nb (bob) will be preempted at 14:20", or "" for nil.
func (w Words) DescribeProspect(is *protocol.Prospect, now time.Time) string {
	if is == nil {
		return ""
	}
	var words []string
	if is.WasPreempted != nil && len(is.Leaving) == 0 {
		words = append(words, w.DescribeStop(is.WasPreempted, now))
	}
	switch {
	case len(is.Leaving) > 0:
		words = append(words, w.describeLeaving(is, now))
	case is.Spare:
		words = append(words, w.Choose("it is spare, so nothing is preempted for it", "it is spare, so none makes way for it"))
	case is.OverQuota:
		words = append(words, w.Choose("it would put its owner over quota, so nothing is preempted for it", "it is beyond its owner's share, so none makes way for it"))
	}
	return strings.Join(words, "; ")
}

// describeLeaving says which containers are preempted and when, and from then on how long they may take.
func (w Words) describeLeaving(is *protocol.Prospect, now time.Time) string {
	var names []string
	for _, one := range is.Leaving[:min(len(is.Leaving), shownLeavers)] {
		names = append(names, NameContainer(one.Name, one.User))
	}
	if more := len(is.Leaving) - len(names); more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	who, verb := names[0], "makes way"
	if last := len(names) - 1; last > 0 {
		who, verb = strings.Join(names[:last], ", ")+" and "+names[last], "make way"
	}
	when := formatDue(is.At, now)
	if !is.Latest.IsZero() {
		when = "by " + FormatClock(is.Latest, now) + " at the latest"
	}
	if !is.Ends.IsZero() && is.Ends.Before(is.Latest) { // the time that the tables show
		when = "by " + FormatClock(is.Ends, now) + ", or with a stop timeout " + when
	}
	return who + " " + w.Choose("will be preempted", verb) + " " + when
}

// DescribeLimit returns words such as "time limit of 12h (stops at 14:20)", or "" for no limit.
func DescribeLimit(l protocol.RunLimit, now time.Time) string {
	if l.TimeLimit == 0 {
		return ""
	}
	words := "time limit of " + protocol.FormatDuration(time.Duration(l.TimeLimit)*time.Second)
	if !l.Deadline.IsZero() {
		words += " (stops " + formatDue(l.Deadline, now) + ")"
	}
	return words
}
