package job

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ddocker/cli/apiclient"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// inheritData notes what the members have mounted for each inherited --data, and refuses if a version is gone.
func (o *submitOptions) inheritData(ctx context.Context, cluster *apiclient.Connection) error {
	run := o.like.run
	awaited, err := o.listAwaitedOutputs(ctx, cluster)
	if err != nil {
		return err
	}

	o.like.sources = map[string]string{}
	var gone []string
	for _, m := range run.job.Members {
		for _, entry := range listValues(o.like.inherited, "data") {
			for name, value := range protocol.ParseValues(m.Values) {
				entry = strings.ReplaceAll(entry, "{"+name+"}", value)
			}
			asked, err := protocol.ParseDataLabel(entry)
			if err != nil || len(asked) != 1 {
				return fmt.Errorf("job %s has an invalid --data: %q", run.job.Name, entry)
			}
			if slices.Contains(awaited, asked[0].Ref.String()) {
				continue
			}

			path := asked[0].Target
			source, other := m.Run.Sources[path], o.like.sources[asked[0].String()]
			switch {
			case source == "":
				gone = append(gone, describeInput(m.Run, path))
			case other != "" && other != source:
				return fmt.Errorf("the members of job %s have mounted both %s and %s: name one of the members, or choose with --data", run.job.Name, other, source)
			}
			o.like.sources[asked[0].String()] = cmp.Or(source, other)
		}
	}

	if gone = slices.Compact(slices.Sorted(slices.Values(gone))); len(gone) > 0 {
		return fmt.Errorf("%s has read datasets that have been removed: %s. Mount others with --data NAME:PATH", run.name, console.JoinFew(fewNames, gone))
	}
	return nil
}

func describeInput(run *protocol.MemberRun, path string) string {
	for _, input := range run.Inputs {
		if input.Path == path {
			return input.Dataset + " at " + path
		}
	}
	return "the one at " + path
}

// listAwaitedOutputs returns the names of the datasets that the new job is to get from the jobs that it runs after.
func (o *submitOptions) listAwaitedOutputs(ctx context.Context, cluster *apiclient.Connection) (names []string, err error) {
	steps := slices.Concat(o.after, o.afterAny)
	if len(steps) == 0 {
		return nil, nil
	}
	before, err := cluster.Jobs(ctx, protocol.JobQuery{Names: steps})
	if err != nil {
		return nil, err
	}

	// The job's earlier inputs may come through further jobs.
	add := func(version string) {
		name, _, _ := strings.Cut(version, "@")
		names = append(names, name)
	}
	for _, input := range o.like.run.job.Inputs {
		add(input.Dataset)
	}
	for _, step := range before {
		if step.Output != nil {
			add(step.Output.Dataset)
		}
	}
	return names, nil
}

// pinData gives the mounts in a member's labels the versions of the job that is repeated.
func (l *likeFlag) pinData(labels map[string]string) {
	requests, err := protocol.ParseDataLabel(labels[protocol.LabelData])
	if err != nil || len(requests) == 0 || len(l.sources) == 0 { // the create refuses an invalid label
		return
	}

	entries := make([]string, len(requests))
	for i, r := range requests {
		entries[i] = cmp.Or(l.sources[r.String()], r.String())
	}
	labels[protocol.LabelData] = strings.Join(entries, ",")
}
