package top

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// rankUrgency returns a number that is the higher the closer a container is to preemption. S may be nil.
func rankUrgency(s *protocol.Standing) int {
	switch {
	case s == nil:
		return 0
	case s.Stop != nil && s.Stop.Stage != protocol.StopStopped:
		return 5
	case len(s.Reasons) > 0:
		return 4
	case s.Stop != nil:
		return 3
	case !s.IdleSince.IsZero():
		return 2
	}
	return min(s.Kept, 1)
}

// findStanding returns that of a host's container, or nil.
func findStanding(h *protocol.NowHost, name string) *protocol.Standing {
	if at := slices.IndexFunc(h.Containers, func(c protocol.NowContainer) bool { return c.Name == name }); at >= 0 {
		return h.Containers[at].Standing
	}
	return nil
}

// noteJobs returns, by the names of jobs, the note of the member that is closest to preemption.
func (p *Picture) noteJobs() map[string]string {
	closest := map[string]protocol.NowContainer{}
	for _, h := range p.Hosts {
		for _, c := range h.Containers {
			if c.Job != "" && rankUrgency(c.Standing) > rankUrgency(closest[c.Job].Standing) {
				closest[c.Job] = c
			}
		}
	}
	notes := map[string]string{}
	for name, j := range p.jobs {
		c := closest[name]
		if s := (&protocol.Standing{Stop: j.Stop}); rankUrgency(s) > rankUrgency(c.Standing) { // the picture lacks members that wait
			c = protocol.NowContainer{Name: j.StopOf, Standing: s}
		}
		if notes[name] = p.words.Note(c.Standing, p.Time); notes[name] != "" && j.Nodes == 0 && j.Size() > 1 {
			notes[name] = c.Name + " " + notes[name]
		}
	}
	return notes
}

// warnOfStops says which of the user's containers stops next and what helps, or returns "".
func (p *Picture) warnOfStops() string {
	stops := map[string]*protocol.Stop{}
	for _, h := range p.Hosts {
		for _, c := range h.Containers {
			if s := c.Standing; c.Owner != p.User || s == nil || s.Stop == nil || s.Stop.Stage == protocol.StopStopped {
				continue
			}
			if p.jobs[c.Job].Nodes > 0 {
				c.Name = c.Job
			}
			stops[c.Name] = c.Standing.Stop
		}
	}
	if len(stops) == 0 {
		return ""
	}
	name := slices.MinFunc(slices.Collect(maps.Keys(stops)), func(a, b string) int {
		return cmp.Or(stops[a].At.Compare(stops[b].At), cmp.Compare(a, b))
	})
	next := stops[name]
	text := name + " " + p.words.DescribeStop(next, p.Time)
	if next.Stage == protocol.StopNoticed && queuetext.NeedsNotice(next.Reason) {
		text += fmt.Sprintf(`; "ddocker keep %s" keeps it`, name)
	}
	if len(stops) > 1 {
		text += fmt.Sprint("; ", len(stops)-1, " more of yours will be preempted")
	}
	return text
}

// joinNotes puts those that are not empty between semicolons.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}
