package queuetext

import (
	"fmt"
	"strings"
	"time"

	"ddocker/protocol"
)

// Explain returns sentences about the standing, which may be nil, of the container or job with this name.
func Explain(s *protocol.Standing, name string, now time.Time) string {
	if s == nil {
		return ""
	}
	var says []string
	if e := s.Eviction; e != nil && !e.Stays { // the agent says why it stays
		says = append(says, explainEviction(e, name, now))
	}
	if !s.IdleSince.IsZero() {
		says = append(says, name+" has been idle since "+FormatClock(s.IdleSince, now)+".")
	}
	if s.Kept > 0 {
		says = append(says, "It was "+describeKept(s, now)+` with "ddocker keep".`)
	}
	if outlook := ExplainOutlook(s, name, now); outlook != "" {
		says = append(says, outlook)
	}
	return strings.Join(says, " ")
}

// ExplainOutlook returns those sentences of [Explain] that say whether, and from when, it can be preempted.
func ExplainOutlook(s *protocol.Standing, name string, now time.Time) string {
	switch {
	case s.Stop != nil:
		return explainStop(s.Stop, name, now)
	case s.Exempt != "":
		return name + " is never preempted, because " + DescribeExemption(s.Exempt) + "."
	case len(s.Reasons) > 0 && !NeedsNotice(s.Reasons[0]):
		return fmt.Sprintf(`%s is %s, so it is preempted when another container needs its resources, possibly without notice. "ddocker keep" cannot prevent that.`, name, explainReason(s.Reasons[0]))
	case len(s.Reasons) > 0:
		return fmt.Sprintf(`%s is %s, so it is preempted, after a notice, when another container needs its resources. If you still need it, run "ddocker keep %[1]s".`, name, explainReason(s.Reasons[0]))
	case !s.IdleAt.IsZero() && (s.OverAt.IsZero() || s.IdleAt.Before(s.OverAt)):
		return "If " + name + " stays idle, it can be preempted from " + FormatClock(s.IdleAt, now) + "."
	case !s.OverAt.IsZero():
		return name + " reaches its time limit at " + FormatClock(s.OverAt, now) + ", and can be preempted after that."
	}
	return ""
}

// NeedsNotice reports whether the owner is asked before a stop for this reason, so that a keep can answer.
func NeedsNotice(r protocol.Reason) bool {
	return r == protocol.ReasonIdle || r == protocol.ReasonTime
}

func explainReason(r protocol.Reason) string {
	if r == protocol.ReasonShare {
		return "over its owner's GPU quota"
	}
	return Plain.DescribeReason(r)
}

func explainStop(s *protocol.Stop, name string, now time.Time) string {
	waiter, reason := nameWaiter(s), explainReason(s.Reason)
	switch s.Stage {
	case protocol.StopStopped:
		return fmt.Sprintf("%s was preempted at %s for %s, because it was %s.", name, FormatClock(s.At, now), waiter, reason)
	case protocol.StopStopping:
		return fmt.Sprintf("%s is being preempted for %s, because it is %s. Its files stay.", name, waiter, reason)
	}
	says := fmt.Sprintf("%s will be preempted %s for %s, because it is %s. Its files stay, but what is only in memory is lost. ", name, formatDue(s.At, now), waiter, reason)
	if NeedsNotice(s.Reason) {
		return says + `If you still need it, run "ddocker keep ` + name + `".`
	}
	return says + `"ddocker keep" cannot prevent that.`
}

// DescribeExemption says why a container is never preempted, such as "it is a part of a compose project".
func DescribeExemption(e protocol.Exemption) string {
	switch e {
	case protocol.ExemptNoLimits:
		return "the cluster has no limits"
	case protocol.ExemptOutside:
		return "it was created outside the cluster"
	case protocol.ExemptAutoRemove:
		return "it was created with --rm, so its files would be lost"
	case protocol.ExemptCompose:
		return "it is a part of a compose project"
	case protocol.ExemptSmall:
		return "it holds no resources that others need"
	}
	return string(e)
}

// ExplainWait returns why a container is queued: which containers are preempted for it and when, or else what it lacks.
func (w Words) ExplainWait(entry *protocol.Waiting, now time.Time) string {
	words := w.DescribeProspect(entry.Prospect, now)
	switch {
	case words == "":
		return entry.Why
	case len(entry.Prospect.Leaving) > 0:
		return words
	}
	return words + "; " + entry.Why
}

// ExplainProspect returns sentences about the prospect, which may be nil, of the container with this name.
func ExplainProspect(is *protocol.Prospect, name string, now time.Time) string {
	if is == nil {
		return ""
	}
	var says []string
	if is.WasPreempted != nil {
		says = append(says, explainStop(is.WasPreempted, name, now))
	}
	switch {
	case len(is.Leaving) > 0:
		says = append(says, "To free resources for "+name+", "+Plain.describeLeaving(is, now)+".")
	case is.Spare:
		says = append(says, "Nothing is preempted for "+name+", because it is spare.")
	case is.OverQuota:
		says = append(says, name+" would put its owner over the GPU quota, so only the owner's own idle containers can be preempted for it.")
	}
	return strings.Join(says, " ")
}

// ExplainLimit returns sentences about the time limit of the member or job with this name, or "" if it has none.
func ExplainLimit(l protocol.RunLimit, name string, now time.Time) string {
	if l.TimeLimit == 0 {
		return ""
	}
	return fmt.Sprintf(`%s has a %s. Only "ddocker jobs update --time-limit TIME %[1]s" extends it.`, name, DescribeLimit(l, now))
}
