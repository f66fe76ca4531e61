package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"ddocker/cli/code"
	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// jobName is Docker's rule for the names of containers, with the cluster's limit for jobs.
var jobName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$`)

type submitOptions struct {
	createOptions
	after, afterAny   []string
	retries, parallel uint
	timeLimit         string
	dryRun, follow    bool
	list              listing
	nodesFlags
	sweepFlags
	key string // with --mpi
}

func newSubmit(a *app) *cobra.Command {
	o := &submitOptions{}
	c := &cobra.Command{
		Use:   "submit [OPTIONS] IMAGE [COMMAND] [ARG...]",
		Short: "Run a batch job on a copy of this directory",
		Long: "Copy the current directory into a container and run the command there, as soon as the resources are free. " +
			"Files that .gitignore or .ddockerignore name are left out. The command prints the job's name and returns; " +
			"follow the job with \"ddocker jobs\".\n\n" +
			"--each makes a sweep: one member for each combination of values, which replace {name} in the command, " +
			"variables and mounts. --runs takes the values from a file. --nodes makes a multi-node job, in which torchrun needs no flags.",
		Example: "  ddocker submit --gpus 1 --follow IMAGE python train.py\n" +
			"  ddocker submit --gpus 1 --name lr --each lr=1e-3,3e-4 --each seed=1..3 \\\n" +
			"      IMAGE python train.py --lr {lr} --seed {seed}\n" +
			"  ddocker submit --nodes 2 --gpus 4 --name llm IMAGE torchrun train.py",
		Args:              o.needImage,
		ValidArgsFunction: a.completeNames(1, imageNames),
		RunE: func(c *cobra.Command, args []string) error {
			o.takeArguments(args)
			if err := a.checkSubmit(c, o); err != nil {
				return refused(err)
			}
			if err := a.submit(c.Context(), o); err != nil || !o.follow || o.dryRun {
				return refused(err)
			}
			return a.followJob(c.Context(), o.name)
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	o.code.dir = "."
	a.addCreateFlags(c, &o.createOptions)
	o.sweepFlags.addFlags(f)
	f.StringSliceVar(&o.after, "after", nil, "Start only after this `JOB` has succeeded")
	f.StringSliceVar(&o.afterAny, "after-any", nil, "Start after this `JOB` has ended, even unsuccessfully")
	f.UintVar(&o.retries, "retries", 0, "Restart a failed member up to `N` times")
	f.UintVar(&o.parallel, "parallel", 0, "Run at most `N` members at once")
	f.StringVar(&o.timeLimit, "time-limit", "", "Stop and fail a member after this `TIME`, such as 12h")
	o.nodesFlags.addFlags(f)
	f.BoolVar(&o.dryRun, "dry-run", false, "Only check the job, and list its members and files")
	f.StringVar(&o.list.format, "format", "", "With --dry-run: print 'json', or use a Go template")
	f.BoolVarP(&o.follow, "follow", "f", false, "Show the output, and return the job's exit code")
	f.BoolVarP(&o.detach, "detach", "d", false, "Has no effect: a job always runs in the background")
	for _, name := range []string{"wait", "detach", "cidfile", "restart", "rm"} { // a job has the first two, and refuses the others
		f.MarkHidden(name)
	}
	f.Lookup("name").Usage = "Name of the job (default: based on the directory)"
	c.RegisterFlagCompletionFunc("after", a.completeNames(0, jobNames))
	c.RegisterFlagCompletionFunc("after-any", a.completeNames(0, jobNames))
	return c
}

// checkSubmit refuses a command line that contradicts itself, and warns of one that is probably not meant as it reads.
func (a *app) checkSubmit(c *cobra.Command, o *submitOptions) error {
	if err := o.checkNodes(c.Flags().Changed("nodes")); err != nil {
		return err
	}
	if err := o.checkTimes(c.Flags().Changed("time-limit")); err != nil {
		return err
	}
	if o.list.format != "" && !o.dryRun {
		return errors.New(`--format needs --dry-run. Without it, submit prints only the job's name: pass that to "ddocker jobs --format json"`)
	}
	a.warnOfSlurmHabits(c, &o.createOptions)
	a.warnOfLateFlags(c, o.command)
	if c.Flags().Changed("runs") && o.runsFile == "" { // mostly from a variable that was not set
		return errors.New("--runs is empty: name a file")
	}
	err := a.checkNames(c, &o.createOptions)
	if o.dryRun && isUnreachable(err) { // the dry run says so
		return nil
	}
	return err
}

// check refuses what no job can have.
func (o *submitOptions) check() error {
	switch h := o.request.HostConfig; {
	case o.name != "" && !jobName.MatchString(o.name), len(o.name) == 1 && !o.isSweep() && o.nodes == 0:
		return fmt.Errorf("invalid --name %q: use 2 to 128 letters, digits and _.-, starting with a letter or digit", o.name)
	case o.name != unblockWord && slices.ContainsFunc(newJobs(nil).Commands(), func(c *cobra.Command) bool { return c.Name() == o.name }):
		return fmt.Errorf(`invalid --name: "ddocker jobs %s" is a command: choose another name`, o.name)
	case strings.Contains(o.image, "{"):
		return errors.New("all members of a job have the same image: submit a job for each image")
	case o.retries > protocol.MaxRetries:
		return fmt.Errorf("--retries is at most %d", protocol.MaxRetries)
	case len(o.after)+len(o.afterAny) > protocol.MaxAfter:
		return fmt.Errorf("--after takes at most %d jobs, including those of --after-any", protocol.MaxAfter)
	case !h.RestartPolicy.IsNone():
		return errors.New("a job cannot have --restart: use --retries N to restart it after a failure")
	case h.ContainerIDFile != "":
		return errors.New("a job cannot have --cidfile: submit prints the job's name on standard output")
	case h.AutoRemove:
		return errors.New(`a job cannot have --rm, because its containers hold the results: remove them later with "ddocker jobs rm"`)
	}
	return nil
}

// submit makes the members of the job, and sets o.name.
func (a *app) submit(ctx context.Context, o *submitOptions) error {
	if err := a.readFlags(ctx, &o.createOptions); err != nil {
		return err
	}
	points, err := a.listPoints(o)
	if err = errors.Join(err, o.check()); err != nil {
		return err
	}
	tree, err := o.scanCode(ctx, a.System)
	if err != nil {
		return err
	}
	a.warnOfLauncher(o, tree)
	if o.completeRequest(); tree != nil { // after the hash: a copy of the directory makes the same job
		o.request.Config.Labels[protocol.LabelJobDir] = filepath.Base(tree.Root)
	}
	if o.dryRun {
		return a.rehearse(ctx, o, points, tree)
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	missing, err := a.prepareJob(ctx, cluster, o, points, tree)
	if err != nil {
		return err
	}
	if o.mpi && len(missing) > 0 {
		if err := a.prepareMPI(ctx, cluster, o); err != nil {
			return err
		}
	}
	if err := a.createMembers(ctx, cluster, o, missing, len(points)); err != nil {
		return err
	}
	if !o.follow {
		if len(o.after) > 0 {
			a.tellIfBlocked(ctx, cluster, o.name)
		}
		fmt.Fprintln(a.Stdout, o.name)
	}
	return nil
}

// completeRequest adds what all members have, and last the hash of it all.
func (o *submitOptions) completeRequest() {
	config := o.request.Config
	o.wait, o.ports = true, firstOf(o.ports, "0")
	const unbuffered = "PYTHONUNBUFFERED" // without a terminal, Python's output would reach the log only at the end
	if !slices.ContainsFunc(config.Env, func(v string) bool { return v == unbuffered || strings.HasPrefix(v, unbuffered+"=") }) {
		config.Env = append(config.Env, unbuffered+"=1")
	}
	if len(o.after) > 0 {
		config.Labels[protocol.LabelJobAfter] = strings.Join(o.after, ",")
	}
	if len(o.afterAny) > 0 {
		config.Labels[protocol.LabelJobAfterAny] = strings.Join(o.afterAny, ",")
	}
	if o.retries > 0 {
		config.Labels[protocol.LabelJobRetries] = fmt.Sprint(o.retries)
	}
	if o.parallel > 0 {
		config.Labels[protocol.LabelJobParallel] = fmt.Sprint(min(o.parallel, protocol.MaxMembers))
	}
	if o.timeLimit != "" {
		config.Labels[protocol.LabelJobTimeLimit] = o.timeLimit
	}
	o.nodesFlags.labels(config.Labels)
	public := o.createRequest()
	public.Name, public.Config.Env = "", slices.DeleteFunc(slices.Clone(config.Env), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(o.secretNames(), name)
	})
	submitted := []any{public, o.each}
	if o.runs != nil {
		submitted = append(submitted, o.runs)
	}
	config.Labels[protocol.LabelSubmit] = hashShort(submitted...)
}

func (o *submitOptions) secretNames() []string {
	return strings.Split(o.request.Config.Labels[protocol.LabelSecrets], ",")
}

// hashShort returns eight hexadecimal digits that stand for the values.
func hashShort(values ...any) string {
	hash := sha256.New()
	json.NewEncoder(hash).Encode(values) // cannot fail: they are strings and requests
	return fmt.Sprintf("%x", hash.Sum(nil)[:4])
}

func (o *submitOptions) memberRequest(p jobs.Point) client.ContainerCreateOptions {
	request := o.createRequest()
	request.Name = o.memberName(p)
	request.Config, request.HostConfig = o.template().Fill(p)
	labels := request.Config.Labels
	if labels[protocol.LabelJob] = o.name; p.Index > 0 {
		labels[protocol.LabelJobIndex], labels[protocol.LabelJobValues] = strconv.Itoa(p.Index), p.String()
	}
	return request
}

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

// createMembers makes a member for each point, and stops at the first failure. Those that were made stay. Size is the
// number of members that the job is to have.
func (a *app) createMembers(ctx context.Context, cluster *connection, o *submitOptions, points []jobs.Point, size int) error {
	if len(points) == 0 {
		fmt.Fprintf(a.Stderr, "Job %[1]s was already submitted, so nothing was added. \"ddocker jobs retry %[1]s\" reruns its failed members.\n", o.name)
		return nil
	}
	var mu sync.Mutex // guards the five below, and standard error
	mayLackVolumes := false
	made, waiting, warned, shown := 0, 0, false, isTerminal(a.Stderr) && len(points) > atOnce
	create := func(ctx context.Context, p jobs.Point) error {
		created, err := cluster.create(ctx, o.memberRequest(p))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if made++; made == 1 { // the others have the same, but for the one about the share
			a.passWarnings(created)
			mayLackVolumes = len(created.Warnings) > 0
		} else if !warned {
			a.passWarning(created.header)
		}
		warned = warned || created.header.Get(protocol.HeaderWarning) != ""
		if created.waits {
			waiting++
		}
		if shown {
			fmt.Fprintf(raw(a.Stderr), "%d of %d\r", made, len(points))
		}
		return nil
	}
	// The first goes alone: it may need a pull, and what is wrong with it is wrong with all.
	if err := a.withImage(ctx, cluster, o.image, o.pull, func() error { return create(ctx, points[0]) }); err != nil {
		return err
	}
	group, rest := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for _, p := range points[1:] {
		group.Go(func() error { return create(rest, p) })
	}
	err := group.Wait()
	switch before := size - len(points); {
	case err != nil:
		fmt.Fprintf(a.Stderr, "Job %[1]s has %[2]d of its %[3]d members. To add the others, repeat the command with --name %[1]s. To stop the job, run \"ddocker jobs stop %[1]s\".\n", o.name, before+made, size)
	case o.nodes > 0:
		a.tellGang(ctx, cluster, o.name)
	case before > 0:
		fmt.Fprintf(a.Stderr, "Job %s had %d of its %d members. Added the others: %d running, %d queued.\n", o.name, before, size, made-waiting, waiting)
	case size > 1:
		fmt.Fprintf(a.Stderr, "Job %s has %d members: %d running, %d queued.\n", o.name, size, made-waiting, waiting)
	case waiting > 0:
		fmt.Fprintf(a.Stderr, "Job %[1]s is queued: \"ddocker why %[2]s\" says why.\n", o.name, protocol.MemberName(o.name, points[0].Index))
	case mayLackVolumes && cluster.awaitsVolumes(ctx, protocol.MemberName(o.name, points[0].Index)):
		fmt.Fprintf(a.Stderr, "Job %s starts when its volumes have arrived.\n", o.name)
	default:
		fmt.Fprintf(a.Stderr, "Job %s is running.\n", o.name)
	}
	return err
}

// awaitsVolumes reports whether a volume is moving to a container's host, or has arrived a moment ago.
func (c *connection) awaitsVolumes(ctx context.Context, name string) bool {
	var now protocol.Move
	c.get(ctx, protocol.FillPath(protocol.PathMove, name), nil, &now) // false after an error
	return now.Fetches
}
