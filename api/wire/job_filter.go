package wire

import (
	"slices"
	"strings"

	"ddocker/protocol"
)

// JobFilter has the names that filters ask for in the label [protocol.LabelJob]. Engines cannot judge them: a job may have left its
// name to a later run, and a label never changes there.
type JobFilter []string

// TakeJob returns the filters for the names of jobs. In their place it leaves filters for the members of any job.
func (f Filters) TakeJob() (taken JobFilter) {
	for i, filter := range f["label"] {
		if name, has := strings.CutPrefix(filter, protocol.LabelJob+"="); has {
			taken, f["label"][i] = append(taken, name), protocol.LabelJob
		}
	}
	return taken
}

// Matches reports whether the members of a job pass all filters.
func (j JobFilter) Matches(job string) bool {
	return !slices.ContainsFunc(j, func(wanted string) bool { return wanted != job })
}

// WithJob returns a copy of a container's labels that names the job.
func WithJob(labels map[string]string, job string) map[string]string {
	return withLabel(labels, protocol.LabelJob, job)
}
