package turns

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

// shownLeavers is the largest number of containers that are named as making way for one in line.
const shownLeavers = 3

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
func DescribeReason(r protocol.Reason) string {
	switch r {
	case protocol.ReasonShare:
		return "beyond share"
	case protocol.ReasonTime:
		return "over its time"
	}
	return string(r)
}

// DescribeStop returns words such as "stops at 14:20 for train (alice): asleep".
func DescribeStop(s *protocol.Stop, now time.Time) string {
	verb := "stops " + formatDue(s.At, now)
	switch s.Stage {
	case protocol.StopStopping:
		verb = "is making way"
	case protocol.StopStopped:
		verb = "made way at " + FormatClock(s.At, now)
	}
	return fmt.Sprintf("%s for %s: %s", verb, nameWaiter(s), DescribeReason(s.Reason))
}

// DescribeRecord returns the words of the audit log for the stop of a user's container.
func DescribeRecord(name, user string, s *protocol.Stop) string {
	return fmt.Sprintf("stop %s for %s: %s", NameContainer(name, user), nameWaiter(s), DescribeReason(s.Reason))
}

// DescribeJob returns words such as "lr-3 stops at 14:20 for train (alice): asleep", or "" if no member makes way.
func DescribeJob(j *protocol.Job, now time.Time) string {
	switch {
	case j.Stop == nil:
		return ""
	case j.StopOf == "", j.StopOf == j.Name:
		return DescribeStop(j.Stop, now)
	}
	return j.StopOf + " " + DescribeStop(j.Stop, now)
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

// ListNotes returns what a table notes about a standing, which may be nil: "asleep since 12:00", "kept 2 times" and
// the like, the most urgent first.
func ListNotes(s *protocol.Standing, now time.Time) (notes []string) {
	if s == nil {
		return nil
	}
	if s.Eviction != nil {
		notes = append(notes, DescribeEviction(s.Eviction, now))
	}
	since := " since " + FormatClock(s.AsleepSince, now)
	switch stop := s.Stop; {
	case stop != nil && stop.Reason == protocol.ReasonAsleep && !s.AsleepSince.IsZero():
		return append(notes, DescribeStop(stop, now)+since)
	case stop != nil:
		return append(notes, DescribeStop(stop, now))
	}
	for _, r := range s.Reasons {
		if r != protocol.ReasonAsleep {
			notes = append(notes, DescribeReason(r))
		}
	}
	if !s.AsleepSince.IsZero() {
		notes = append(notes, "asleep"+since)
	}
	if s.Kept > 0 {
		notes = append(notes, describeKept(s, now))
	}
	return notes
}

// ListTerms is [ListNotes] after what the owner has said: until when the container runs, and that it is spare. It leaves
// out what the standing says better.
func ListTerms(until *time.Time, spare bool, s *protocol.Standing, now time.Time) (notes []string) {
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
	return append(notes, ListNotes(s, now)...)
}

// Note returns the notes of [ListNotes] between commas, or "".
func Note(s *protocol.Standing, now time.Time) string { return strings.Join(ListNotes(s, now), ", ") }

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

// Explain returns sentences about the standing, which may be nil, of the container or job with this name.
func Explain(s *protocol.Standing, name string, now time.Time) string {
	if s == nil {
		return ""
	}
	var says []string
	if e := s.Eviction; e != nil && !e.Stays { // the agent says why it stays
		says = append(says, explainEviction(e, name, now))
	}
	if !s.AsleepSince.IsZero() {
		says = append(says, "It has been asleep since "+FormatClock(s.AsleepSince, now)+".")
	}
	if s.Kept > 0 {
		says = append(says, "It was "+describeKept(s, now)+".")
	}
	if outlook := ExplainOutlook(s, name, now); outlook != "" {
		says = append(says, outlook)
	}
	return strings.Join(says, " ")
}

// ExplainOutlook returns those sentences of [Explain] that say whether, and from when, it makes way.
func ExplainOutlook(s *protocol.Standing, name string, now time.Time) string {
	switch {
	case s.Stop != nil:
		return explainStop(s.Stop, name, now)
	case s.Exempt != "":
		return "It is never stopped for others: " + DescribeExemption(s.Exempt) + "."
	case len(s.Reasons) > 0 && !NeedsNotice(s.Reasons[0]):
		return "It makes way without notice when somebody waits for its place: it is " + explainReason(s.Reasons[0]) + ". Keeping does not help against that."
	case len(s.Reasons) > 0:
		return fmt.Sprintf(`It gets a notice when somebody waits for its place: it is %s. Type "ddocker keep %s" if you need it.`, explainReason(s.Reasons[0]), name)
	case !s.SleepsAt.IsZero() && (s.OverAt.IsZero() || s.SleepsAt.Before(s.OverAt)):
		return "If it sleeps on, it can be asked to make way from " + FormatClock(s.SleepsAt, now) + "."
	case !s.OverAt.IsZero():
		return "Its time lasts until " + FormatClock(s.OverAt, now) + "; after that it can be asked to make way."
	}
	return ""
}

// NeedsNotice reports whether the owner is asked before a stop for this reason, so that a keep can answer.
func NeedsNotice(r protocol.Reason) bool {
	return r == protocol.ReasonAsleep || r == protocol.ReasonTime
}

func explainReason(r protocol.Reason) string {
	if r == protocol.ReasonShare {
		return "beyond its owner's share of GPUs"
	}
	return DescribeReason(r)
}

func explainStop(s *protocol.Stop, name string, now time.Time) string {
	waiter, reason := nameWaiter(s), explainReason(s.Reason)
	switch {
	case s.Stage == protocol.StopStopped:
		return fmt.Sprintf("It made way at %s for %s: it was %s.", FormatClock(s.At, now), waiter, reason)
	case s.Stage == protocol.StopStopping:
		return fmt.Sprintf("It is being stopped for %s: it is %s. Its files stay.", waiter, reason)
	case NeedsNotice(s.Reason):
		return fmt.Sprintf(`It stops %s for %s: it is %s. Its files stay, what is only in memory is lost. Type "ddocker keep %s" if you need it.`,
			formatDue(s.At, now), waiter, reason, name)
	}
	return fmt.Sprintf("It stops %s for %s: it is %s. Keeping does not help against that. Its files stay.", formatDue(s.At, now), waiter, reason)
}

// DescribeExemption says why a container is never stopped, such as "it is a part of a compose project".
func DescribeExemption(e protocol.Exemption) string {
	switch e {
	case protocol.ExemptNoLimits:
		return "the cluster has no limits"
	case protocol.ExemptOutside:
		return "it was made outside the cluster"
	case protocol.ExemptAutoRemove:
		return "it was made with --rm, so its files would be lost"
	case protocol.ExemptCompose:
		return "it is a part of a compose project"
	case protocol.ExemptSmall:
		return "it holds nothing that others need"
	}
	return string(e)
}

// ExplainWait returns why a container in line waits: who makes way for it and when, or else what it lacks and why none does.
func ExplainWait(w *protocol.Waiting, now time.Time) string {
	words := DescribeProspect(w.Prospect, now)
	switch {
	case words == "":
		return w.Why
	case len(w.Prospect.Leaving) > 0:
		return words
	}
	return words + "; " + w.Why
}

// DescribeProspect returns words such as "nb (bob) makes way at 14:20", or "" for nil.
func DescribeProspect(is *protocol.Prospect, now time.Time) string {
	if is == nil {
		return ""
	}
	var words []string
	if is.MadeWay != nil && len(is.Leaving) == 0 {
		words = append(words, DescribeStop(is.MadeWay, now))
	}
	switch {
	case len(is.Leaving) > 0:
		words = append(words, nameLeavers(is.Leaving)+" "+formatLeaving(is, now))
	case is.Spare:
		words = append(words, "it is spare, so none makes way for it")
	case is.Beyond:
		words = append(words, "it is beyond its owner's share, so none makes way for it")
	}
	return strings.Join(words, "; ")
}

// formatLeaving says when the containers of a prospect get their signal, and from then on how long they may take.
func formatLeaving(is *protocol.Prospect, now time.Time) string {
	if is.Latest.IsZero() {
		return formatDue(is.At, now)
	}
	return "by " + FormatClock(is.Latest, now) + " at the latest"
}

// nameLeavers returns "nb (bob) makes way", or the like for several.
func nameLeavers(leaving []protocol.Leaver) string {
	var names []string
	for _, one := range leaving[:min(len(leaving), shownLeavers)] {
		names = append(names, NameContainer(one.Name, one.User))
	}
	if len(leaving) == 1 {
		return names[0] + " makes way"
	}
	if more := len(leaving) - len(names); more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last] + " make way"
}

// ExplainProspect returns sentences about a prospect, which may be nil.
func ExplainProspect(is *protocol.Prospect, now time.Time) string {
	if is == nil {
		return ""
	}
	var says []string
	if is.MadeWay != nil {
		says = append(says, explainStop(is.MadeWay, "", now))
	}
	switch {
	case len(is.Leaving) > 0:
		says = append(says, "For it, "+nameLeavers(is.Leaving)+" "+formatLeaving(is, now)+".")
	case is.Spare:
		says = append(says, "None makes way for it: it is spare.")
	case is.Beyond:
		says = append(says, "None makes way for it: it is beyond its owner's share of GPUs. That owner's own sleepers do, if it is within the share then.")
	}
	return strings.Join(says, " ")
}
