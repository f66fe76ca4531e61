package job

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/cli/command"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// tellReadOnlyData says what helps if members of a job with details have failed on read-only files. Name is what the user has
// called the job, or its one member.
func tellReadOnlyData(a *command.App, job *protocol.Job, name string) {
	failed := slices.DeleteFunc(slices.Clone(job.Members), func(m protocol.Member) bool { return m.ReadOnlyData == "" })
	if len(failed) == 0 {
		return
	}
	first := failed[0]
	mounts, err := protocol.ParseDataLabel(first.ReadOnlyData)
	if err != nil {
		return
	}

	var versions, requests []string
	for _, mount := range mounts {
		mount.Scratch = true
		versions, requests = append(versions, mount.Ref.String()), append(requests, advice.Shell(mount.String()))
	}

	// In a sweep over datasets, an update of the whole job would give all members the data of one.
	othersDiffer := slices.ContainsFunc(failed, func(m protocol.Member) bool { return m.ReadOnlyData != first.ReadOnlyData })
	mountsMore := slices.ContainsFunc(slices.Concat(job.Inputs, job.Datasets), func(in protocol.JobInput) bool { return !slices.Contains(versions, in.Dataset) })
	if job.Nodes == 0 && (othersDiffer || mountsMore) {
		name = first.Name
	}

	fmt.Fprintf(a.Stderr, "The log of %s complains of read-only files, and datasets are read-only. \":scratch\" adds a writable layer, which is thrown away when the member stops:\n", first.Name)
	update := "ddocker jobs update --data " + strings.Join(requests, " --data ") + " " + name
	fmt.Fprintf(a.Stderr, "  %s\n  %s\n", update, "ddocker jobs retry "+name)
}
