package batch

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/protocol"
)

// ExitCode returns 0 if all members are done, and its output exists. Otherwise it is the code of the first one that has failed, or 1.
func ExitCode(j *protocol.Job) int {
	for _, m := range j.Members {
		if m.State == protocol.JobFailed && m.ExitCode != nil && *m.ExitCode > 0 && *m.ExitCode < 256 {
			return *m.ExitCode
		}
	}
	if j.FailedFirst != "" || j.Output.Is(protocol.OutputFailed, protocol.OutputRemoved) {
		return 1
	}
	return min(1, j.Size()-j.Done)
}

// DescribeEnd says how a job has ended, such as "lr: 5 done, 1 failed (lr-4: out of memory)".
func DescribeEnd(j *protocol.Job) string {
	if j.FailedFirst != "" {
		return j.Name + ": " + j.Note
	}
	var parts []string
	for i, n := range []int{j.Done, j.Failed, j.Stopped} {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", []protocol.JobState{protocol.JobDone, protocol.JobFailed, protocol.JobStopped}[i]))
		}
	}
	if j.BlockedMembers > 0 {
		parts = append(parts, fmt.Sprint(j.BlockedMembers, " blocked"))
	}
	text := j.Name + ": " + strings.Join(parts, ", ")
	if j.Note != "" {
		text += " (" + j.Note + ")"
	}
	if o := j.Output; o.Is(protocol.OutputReady) && o.Members == o.Size { // the note has the other cases
		text += "; " + o.String()
	}
	return text
}

// ChooseName returns the name for a job of this size that its user has not named: base, base.2 and so on. Base must
// stand for all that is submitted, so a job of such a name that lacks members was interrupted, and is continued,
// unless it is another user's.
func ChooseName(base string, size int, known []protocol.Job, skipped []string) string {
	sizes := make(map[string]int, len(known))
	for i := range known {
		if sizes[known[i].Name] = known[i].Size(); known[i].IsForeign() {
			sizes[known[i].Name] = size
		}
	}
	name := base
	for n := 2; sizes[name] >= size || slices.Contains(skipped, name); n++ {
		name = protocol.SeriesName(base, n)
	}
	return name
}
