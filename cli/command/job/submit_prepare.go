package job

import (
	"cmp"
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
	missing, image := points, ""
	if hasJob(known, o.Name) {
		if missing, image, err = meetExisting(ctx, a, cluster, o, points); err != nil {
			return nil, err
		}
	}
	if image != "" && len(missing) == 0 && o.Packages.DiffersFrom(o.earlierLabels) {
		return nil, fmt.Errorf("job %s exists, with other packages: add --rerun for a new run once it has ended, or choose another --name", o.Name)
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
		base = container.SafeName(base[:min(len(base), 20)]) + "_" + hashShort(o.Request.Config.Labels[protocol.LabelSubmit], o.Image, container.UserName(a))[:6]
		o.series = &series{base: base}
		return o.takeNextName(ctx, cluster, points)
	case image == "" || isSameImage(ctx, cluster, image, o.Image):
	case len(missing) == 0:
		err = fmt.Errorf(`job %[1]s exists, with other files or another version of the image: add --rerun for a new run once it has ended, choose another --name, `+
			`or give the files to its failed and queued members with "ddocker jobs retry --code %[1]s"`, o.Name)
	default:
		// Members may be missing because they were removed, and then the edited files are meant for a new run.
		if isNewRun, err := o.chooseRerun(ctx, a, cluster); isNewRun || err != nil {
			return points, err
		}
		a.Warn("the files have changed since job " + o.Name + " was submitted: its new members get the same files as the others. " +
			`"ddocker jobs retry --code ` + o.Name + `" sends the changes to its failed and queued members`)
		o.UseCode(image, o.earlierLabels[protocol.LabelCodeBase], o.earlierLabels[protocol.LabelCodeBaseID])
	}
	return missing, err
}

// meetExisting is findMissing for a submit with --name. If that submit is a new run of the job, it sets o.earlier and returns all points.
func meetExisting(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *submitOptions, points []batch.Point) (missing []batch.Point, image string, err error) {
	missing, image, refusal := findMissing(ctx, cluster, o, points)
	if wasInterrupted := len(missing) > 0; wasInterrupted {
		return missing, image, nil
	}

	if isNewRun, err := o.chooseRerun(ctx, a, cluster); isNewRun || err != nil {
		return points, "", err
	}
	return nil, image, refusal
}

func refuseForeignJob(j *protocol.Job) error {
	return fmt.Errorf("job %s belongs to %s, and the names of jobs are shared by all users: choose another --name, or leave it out to get a free one", j.Name, j.User)
}

// findMissing returns the points for which an existing job has no member, and the image of those that it has. It refuses
// a job that was submitted with something else.
func findMissing(ctx context.Context, c *apiclient.Connection, o *submitOptions, points []batch.Point) (missing []batch.Point, image string, err error) {
	job, err := c.Job(ctx, o.Name)
	if err != nil {
		return nil, "", err
	}
	if job.IsForeign() { // it has got the name just now
		return nil, "", refuseForeignJob(&job)
	}
	has, asked, hash := map[int]bool{}, map[string]bool{}, ""
	for _, m := range job.Members {
		if has[m.Index] = true; image != "" || m.ID == "" || asked[m.Host] {
			continue
		}
		asked[m.Host] = true
		if config, failed := c.ContainerConfig(ctx, m.Name); failed == nil {
			image, hash, o.key = config.Image, config.Labels[protocol.LabelSubmit], findKey(config.Env)
			o.earlierLabels = config.Labels
		}
	}
	isBeingMade := slices.ContainsFunc(job.Members, func(m protocol.Member) bool { return m.ID == "" })
	if hasRival := isBeingMade || job.Size() >= len(points); image == "" && hasRival && o.series != nil {
		return nil, "", errOvertaken
	}
	if image == "" {
		return nil, "", fmt.Errorf(`job %[1]s exists, but no host with one of its members answers, so they cannot be compared with this command: `+
			`repeat this when "ddocker jobs %[1]s" shows such a member, submit the missing values under another --name, or add --rerun for a new run`, o.Name)
	}
	if hash != o.Request.Config.Labels[protocol.LabelSubmit] {
		return nil, "", fmt.Errorf("job %s exists, with another command, other flags or other values: add --rerun for a new run once it has ended, or choose another --name", o.Name)
	}
	return slices.DeleteFunc(slices.Clone(points), func(p batch.Point) bool { return has[p.Index] }), cmp.Or(job.Code, image), nil
}
