package job

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// checkJob refuses a job that does not go with the cluster or with its other jobs, and returns those that the command names.
func checkJob(ctx context.Context, cluster *apiclient.Connection, o *submitOptions) (known []protocol.Job, err error) {
	known, err = cluster.Jobs(ctx, protocol.JobQuery{Names: slices.Concat([]string{o.Name}, o.after, o.afterAny)})
	if err != nil {
		return nil, err
	}
	for _, j := range known {
		if j.IsForeign() && j.Name == o.Name {
			return nil, refuseForeignJob(&j)
		}
	}
	if err := checkAfter(ctx, cluster, o, known); err != nil {
		return nil, err
	}
	if err := container.CheckVersion(ctx, cluster, &o.CreateOptions); err != nil {
		return nil, err
	}
	if o.ServiceType != "" {
		err = container.AskType(ctx, cluster, &o.CreateOptions, nil)
	}
	return known, err
}

func hasJob(known []protocol.Job, name string) bool {
	return slices.ContainsFunc(known, func(j protocol.Job) bool { return j.Name == name })
}

// prepareJob sends the directory and names the job. It returns the points for which the job has no member yet. All that
// can be refused beforehand is refused before anything is sent. A dry run sends nothing.
func prepareJob(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *submitOptions, points []batch.Point, tree *code.Tree) (missing []batch.Point, err error) {
	known, err := checkJob(ctx, cluster, o)
	if err != nil {
		return nil, err
	}
	var repeated *repeat
	if hasJob(known, o.Name) {
		if repeated, err = meetExisting(ctx, a, cluster, o, points); err != nil {
			return nil, err
		}
	}

	prepare := container.PrepareImage
	if o.dryRun {
		prepare = checkImage
	}
	if err := prepare(ctx, a, cluster, &o.CreateOptions, tree); err != nil {
		return nil, err
	}
	switch {
	case o.Name == "":
		base := container.UserName(a)
		if tree != nil {
			base = filepath.Base(tree.Root)
		}
		if o.like.run != nil {
			base = seriesSuffix.ReplaceAllString(o.like.run.job.Name, "")
		}
		base = container.SafeName(base[:min(len(base), 20)]) + "_" + hashShort(o.Request.Config.Labels[protocol.LabelSubmit], o.Image, container.UserName(a))[:6]
		o.series = &series{base: base}
		return o.takeNextName(ctx, cluster, points)
	case repeated == nil:
		return points, nil
	}

	// Members may be missing because they were removed, and then the edited files are meant for a new run.
	refusal := o.checkSameImage(ctx, cluster, repeated)
	if refusal != nil && len(repeated.missing) > 0 {
		return points, o.rerunOrRefuse(ctx, a, cluster, refusal)
	}
	return repeated.missing, refusal
}

// meetExisting returns the job that a submit with --name completes or joins, if the images turn out to be the same. If the submit is
// a new run of the job, it sets o.earlier and returns nil.
func meetExisting(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *submitOptions, points []batch.Point) (*repeat, error) {
	r, refusal := o.findRepeat(ctx, cluster, points)
	switch {
	case refusal != nil:
		return nil, o.rerunOrRefuse(ctx, a, cluster, refusal)
	case r == nil:
		return nil, nil
	case len(r.missing) > 0 && !o.rerun, r.job.Missing > 0: // --rerun is for all members, also if some were removed
		return r, nil
	}

	if isNewRun, err := o.chooseRerun(ctx, a, cluster); isNewRun || err != nil {
		return nil, err
	}
	if r.job.HasEnded() {
		return nil, refuseEndedRun(o.Name)
	}
	return r, nil
}

// rerunOrRefuse makes the submit a new run if the user asks for one, and otherwise returns the refusal.
func (o *submitOptions) rerunOrRefuse(ctx context.Context, a *command.App, cluster *apiclient.Connection, refusal error) error {
	if isNewRun, err := o.chooseRerun(ctx, a, cluster); isNewRun || err != nil {
		return err
	}
	return refusal
}

func refuseForeignJob(j *protocol.Job) error {
	return fmt.Errorf("job %s belongs to %s, and the names of jobs are shared by all users: choose another --name, or leave it out to get a free one", j.Name, j.User)
}
