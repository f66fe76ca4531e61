package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"ddocker/cli/code"
	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// checkJob refuses a job that does not go with the cluster or with its other jobs, and returns those.
func checkJob(ctx context.Context, cluster *connection, o *submitOptions) (known []protocol.Job, err error) {
	known, err = cluster.jobs(ctx)
	if err == nil {
		err = cluster.markOwn(ctx, known)
	}
	if err == nil && o.timeLimit != "" {
		err = requireFeature(ctx, cluster.creator, protocol.FeatureTimeLimit, "--time-limit")
	}
	if err == nil && o.nodes > 0 {
		err = requireFeature(ctx, cluster.creator, protocol.FeatureNodes, "--nodes")
	}
	if err == nil && o.rank0 {
		err = requireFeature(ctx, cluster.creator, protocol.FeatureRank0, "--end-with-rank0")
	}
	if err != nil {
		return nil, err
	}
	for _, j := range known {
		if j.IsForeign() && j.Name == o.name {
			return nil, refuseForeignJob(&j)
		}
	}
	if err := cluster.checkAfter(ctx, o, known); err != nil {
		return nil, err
	}
	if err := cluster.checkVersion(ctx, &o.createOptions); err != nil {
		return nil, err
	}
	if o.serviceType != "" {
		err = askType(ctx, cluster, &o.createOptions, nil)
	}
	return known, err
}

func hasJob(known []protocol.Job, name string) bool {
	return slices.ContainsFunc(known, func(j protocol.Job) bool { return j.Name == name })
}

// prepareJob sends the directory and names the job. It returns the points for which the job has no member yet. All that
// can be refused beforehand is refused before anything is sent. A dry run sends nothing.
func (a *app) prepareJob(ctx context.Context, cluster *connection, o *submitOptions, points []jobs.Point, tree *code.Tree) (missing []jobs.Point, err error) {
	known, err := checkJob(ctx, cluster, o)
	if err != nil {
		return nil, err
	}
	missing, image := points, ""
	if hasJob(known, o.name) {
		if missing, image, err = cluster.findMissing(ctx, o, points); err != nil {
			return nil, err
		}
	}
	prepare := a.prepareImage
	if o.dryRun {
		prepare = a.checkImage
	}
	if err := prepare(ctx, cluster, &o.createOptions, tree); err != nil {
		return nil, err
	}
	switch {
	case o.name == "":
		base := a.userName()
		if tree != nil {
			base = filepath.Base(tree.Root)
		}
		base = safeName(base[:min(len(base), 20)]) + "_" + hashShort(o.request.Config.Labels[protocol.LabelSubmit], o.image, a.userName())[:6]
		if o.name = jobs.ChooseName(base, len(points), known); hasJob(known, o.name) {
			missing, _, err = cluster.findMissing(ctx, o, points)
		}
	case image == "" || cluster.isSameImage(ctx, image, o.image):
	case len(missing) == 0:
		err = fmt.Errorf(`job %[1]s exists, with other files or another version of the image: choose another --name, `+
			`or give the files to its failed and queued members with "ddocker jobs retry --code %[1]s"`, o.name)
	default:
		a.warn("the files have changed since job " + o.name + " was submitted: its new members get the same files as the others. " +
			`"ddocker jobs retry --code ` + o.name + `" sends the changes to its failed and queued members`)
		o.image = image
	}
	return missing, err
}

func refuseForeignJob(j *protocol.Job) error {
	return fmt.Errorf("job %s belongs to %s, and the names of jobs are shared by all users: choose another --name", j.Name, j.User)
}

// findMissing returns the points for which an existing job has no member, and the image of those that it has. It refuses
// a job that was submitted with something else.
func (c *connection) findMissing(ctx context.Context, o *submitOptions, points []jobs.Point) (missing []jobs.Point, image string, err error) {
	job, err := c.job(ctx, o.name)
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
		if config, failed := c.containerConfig(ctx, m.Name); failed == nil {
			image, hash, o.key = config.Image, config.Labels[protocol.LabelSubmit], findKey(config.Env)
		}
	}
	if image == "" {
		return nil, "", fmt.Errorf(`job %[1]s exists, but no host with one of its members answers, so they cannot be compared with this command: `+
			`repeat this when "ddocker jobs %[1]s" shows such a member, or submit the missing values under another --name`, o.name)
	}
	if hash != o.request.Config.Labels[protocol.LabelSubmit] {
		return nil, "", fmt.Errorf("job %s exists, with another command, other flags or other values: choose another --name", o.name)
	}
	return slices.DeleteFunc(slices.Clone(points), func(p jobs.Point) bool { return has[p.Index] }), cmp.Or(job.Code, image), nil
}
