package job

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// leastMemory is the smallest memory limit that engines take, in bytes.
const leastMemory = 6 << 20

type submitOptions struct {
	container.CreateOptions
	after, afterAny   []string
	retries, parallel uint
	timeLimit         string
	outputs           []string
	privateOutput     bool
	keepCredentials   bool
	dryRun, follow    bool
	rerun             bool
	list              table.Listing
	nodesFlags
	sweepFlags
	// typed has the flags of the command line. Submission is what the members keep of them.
	typed      []protocol.Flag
	submission protocol.Submission
	like       likeFlag

	key     string      // with --mpi
	series  *series     // nil with --name
	earlier *earlierRun // nil unless a job is to leave its name to this one
}

// NewSubmit returns the command "ddocker submit".
func NewSubmit(a *command.App) *cobra.Command { return newSubmit(a, &submitOptions{}) }

func newSubmit(a *command.App, o *submitOptions) *cobra.Command {
	c := &cobra.Command{
		Use:   "submit [OPTIONS] IMAGE [COMMAND] [ARG...]",
		Short: "Run a batch job on a copy of this directory",
		Long: "Copy the current directory into a container and run the command there, as soon as the resources are free. " +
			"Files that .gitignore or .ddockerignore name are left out. The command prints the job's name and returns; " +
			"follow the job with \"ddocker jobs\".\n\n" +
			"--each makes a sweep: one member for each combination of values, which replace {name} in the command, " +
			"variables and mounts. --runs takes the values from a file. --nodes makes a multi-node job, in which torchrun needs no flags.\n\n" +
			"--like submits the code, packages, image, versions of datasets, flags and command of a job or member again. " +
			"Flags replace the old ones, and arguments the command.",
		Example: "  ddocker submit --gpus 1 --follow IMAGE python train.py\n" +
			"  ddocker submit --gpus 1 --packages requirements.txt IMAGE python train.py\n" +
			"  ddocker submit --gpus 1 --name lr --each lr=1e-3,3e-4 --each seed=1..3 \\\n" +
			"      IMAGE python train.py --lr {lr} --seed {seed}\n" +
			"  ddocker submit --like lr --each seed=4..6\n" +
			"  ddocker submit --nodes 2 --gpus 4 --name llm IMAGE torchrun train.py",
		Args: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("like") {
				return nil
			}
			return o.NeedImage(c, args)
		},
		ValidArgsFunction: completion.Names(a, 1, completion.ImageNames),
		RunE: func(c *cobra.Command, args []string) error {
			o.typed = listTypedFlags(c, a.Args)
			if !c.Flags().Changed("like") {
				o.TakeArguments(args)
			} else if err := o.takeLike(c.Context(), a, c, args); err != nil {
				return command.Refused(err)
			}
			if err := checkSubmit(a, c, o); err != nil {
				return command.Refused(err)
			}
			if err := runSubmit(c.Context(), a, o); err != nil || !o.follow || o.dryRun {
				return command.Refused(err)
			}
			return followJob(c.Context(), a, o.Name)
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	o.Code.Dir = "."
	container.AddCreateFlags(a, c, &o.CreateOptions)
	o.sweepFlags.addFlags(f)
	f.StringSliceVar(&o.after, "after", nil, "Start only after this `JOB` has succeeded")
	f.StringSliceVar(&o.afterAny, "after-any", nil, "Start after this `JOB` has ended, even unsuccessfully")
	f.StringArrayVar(&o.outputs, "output", nil, "Keep a directory as a dataset: `NAME:PATH`")
	f.BoolVar(&o.privateOutput, "private-output", false, "Refuse if the output is shared")
	f.BoolVar(&o.keepCredentials, "keep-credentials", false, "Keep credentials in the output")
	f.UintVar(&o.retries, "retries", 0, "Restart a failed member up to `N` times")
	f.UintVar(&o.parallel, "parallel", 0, "Run at most `N` members at once")
	f.StringVar(&o.timeLimit, "time-limit", "", "Hard limit: stop and fail a member after this `TIME`, such as 12h")
	o.nodesFlags.addFlags(f)
	f.BoolVar(&o.rerun, "rerun", false, "Keep an ended job of this name as NAME.1, and run again")
	f.StringVar(&o.like.name, "like", "", "Submit what this `JOB` or member has run, with other flags if given")
	f.BoolVar(&o.dryRun, "dry-run", false, "Only check the job, and list its members and files")
	f.StringVar(&o.list.Format, "format", "", "With --dry-run: print 'json', or use a Go template")
	f.BoolVarP(&o.follow, "follow", "f", false, "Show the output, and return the job's exit code")
	f.BoolVarP(&o.Detach, "detach", "d", false, "Has no effect: a job always runs in the background")
	for _, name := range []string{"wait", "detach", "cidfile", "restart", "rm"} { // a job has the first two, and refuses the others
		f.MarkHidden(name)
	}
	f.Lookup("name").Usage = "Name of the job (default: based on the directory)"
	_ = c.RegisterFlagCompletionFunc("like", completion.Names(a, 0, jobNames)) // the flag exists
	c.RegisterFlagCompletionFunc("after", completion.Names(a, 0, jobNames))
	c.RegisterFlagCompletionFunc("after-any", completion.Names(a, 0, jobNames))
	return c
}

// checkSubmit refuses a command line that contradicts itself, and warns of one that is probably not meant as it reads.
func checkSubmit(a *command.App, c *cobra.Command, o *submitOptions) error {
	if err := o.checkNodes(c.Flags().Changed("nodes")); err != nil {
		return err
	}
	if err := o.checkTimes(c.Flags().Changed("time-limit")); err != nil {
		return err
	}
	if err := o.checkOutput(); err != nil {
		return err
	}
	if o.list.Format != "" && !o.dryRun {
		return errors.New(`--format needs --dry-run. Without it, submit prints only the job's name: pass that to "ddocker jobs --format json"`)
	}
	container.WarnOfSlurmHabits(a, c, &o.CreateOptions)
	if err := container.CheckLateFlags(a, c, o.Command); err != nil {
		return err
	}
	if c.Flags().Changed("runs") && o.runsFile == "" { // mostly from a variable that was not set
		return errors.New("--runs is empty: name a file")
	}
	err := container.CheckNames(a, c, &o.CreateOptions)
	if o.dryRun && command.IsUnreachable(err) { // the dry run says so
		return nil
	}
	return err
}

// check refuses what no job can have.
func (o *submitOptions) check() error {
	switch h := o.Request.HostConfig; {
	case o.Name != "" && !apiclient.JobName.MatchString(o.Name), len(o.Name) == 1 && !o.isSweep() && o.nodes == 0:
		return fmt.Errorf("invalid --name %q: use 2 to 128 letters, digits and _.-, starting with a letter or digit", o.Name)
	case !slices.Contains([]string{"collect", "diff", "inspect", "ls", "unblock", "update"}, o.Name) && // see orJobOfThatName
		slices.ContainsFunc(NewJobs(nil).Commands(), func(c *cobra.Command) bool { return c.Name() == o.Name }):
		return fmt.Errorf(`invalid --name: "ddocker jobs %s" is a command: choose another name`, o.Name)
	case strings.Contains(o.Image, "{"):
		return errors.New("all members of a job have the same image: submit a job for each image")
	case o.retries > protocol.MaxRetries:
		return fmt.Errorf("--retries is at most %d", protocol.MaxRetries)
	case len(o.after)+len(o.afterAny) > protocol.MaxAfter:
		return fmt.Errorf("--after takes at most %d jobs, including those of --after-any", protocol.MaxAfter)
	case !h.RestartPolicy.IsNone():
		return errors.New("a job cannot have --restart: use --retries N to restart it after a failure")
	case h.ContainerIDFile != "":
		return errors.New("a job cannot have --cidfile: submit prints the job's name on standard output")
	case h.Memory > 0 && h.Memory < leastMemory:
		return fmt.Errorf("--memory is %d bytes, and Docker needs at least 6 MiB: ask for more, as in -m 32g", h.Memory)
	case h.AutoRemove:
		return errors.New(`a job cannot have --rm, because its containers hold the results: remove them later with "ddocker jobs rm"`)
	}
	return nil
}

// runSubmit makes the members of the job, and sets o.name.
func runSubmit(ctx context.Context, a *command.App, o *submitOptions) error {
	if err := o.readFlags(ctx, a); err != nil {
		return err
	}
	if len(o.outputs) > 0 { // its path may have the sweep's values
		o.Request.Config.Labels[protocol.LabelJobOutput] = o.outputs[0]
	}
	if o.privateOutput {
		o.Request.Config.Labels[protocol.LabelJobPrivateOutput] = "true"
	}
	points, err := listPoints(a, o)
	if err = errors.Join(err, o.check()); err != nil {
		return err
	}
	if len(o.outputs) > 0 {
		o.Request.Config.Labels[protocol.LabelSweepSize] = strconv.Itoa(len(points))
	}
	tree, err := o.readFiles(ctx, a)
	if err == nil {
		err = checkSweepPaths(a, o, points, tree)
	}
	if err != nil {
		return err
	}
	launch := o.readLaunch(tree)
	if err := cmp.Or(o.checkNewValues(points), checkValues(a, o, points, launch), checkLauncher(a, o, launch), checkSentOutput(o, points, tree)); err != nil {
		return err
	}
	if o.completeRequest(); tree != nil { // after the hash: a copy of the directory makes the same job
		o.Request.Config.Labels[protocol.LabelJobDir] = filepath.Base(tree.Root)
		o.Request.Config.Labels[protocol.LabelJobDirHash] = hashShort(tree.Root)
	} else if o.Earlier != nil && o.Earlier.KeepsCode {
		for _, label := range []string{protocol.LabelJobDir, protocol.LabelJobDirHash} {
			o.Request.Config.Labels[label] = o.Earlier.Labels[label]
		}
	}
	if o.dryRun {
		return rehearse(ctx, a, o, points, tree)
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	missing, err := prepareJob(ctx, a, cluster, o, points, tree)
	if err != nil {
		return err
	}
	if o.earlier != nil {
		if err := checkNewRun(ctx, a, cluster, o, points[0], tree); err != nil {
			return err
		}
	}
	if o.sweepsCUDAChoice() && len(missing) > 1 { // otherwise the first members would run, and a later one be refused
		if err := tryMembers(ctx, a, *cluster, *o, missing); err != nil {
			return err
		}
	}
	if o.mpi && len(missing) > 0 {
		if err := prepareMPI(ctx, a, cluster, o); err != nil {
			return err
		}
	}
	if o.earlier != nil {
		if err := renameEarlierRun(ctx, a, cluster, o); err != nil {
			return err
		}
	}

	err = createMembers(ctx, a, cluster, o, missing, len(points))
	lookAgain := o.findMissing
	if o.series != nil {
		lookAgain = o.takeNextName
	}
	for errors.Is(err, errOvertaken) {
		if missing, err = lookAgain(ctx, cluster, points); err == nil {
			err = createMembers(ctx, a, cluster, o, missing, len(points))
		}
	}
	if err != nil {
		return err
	}

	if len(o.outputs) > 0 {
		tellReaders(ctx, a, cluster, o.outputs[0])
	}
	if !o.follow {
		if len(o.after) > 0 {
			tellIfBlocked(ctx, a, cluster, o.Name)
		}
		fmt.Fprintln(a.Stdout, o.Name)
	}
	return nil
}

// sweepsCUDAChoice reports whether the members may differ in the GPUs that they let CUDA see.
func (o *submitOptions) sweepsCUDAChoice() bool {
	return slices.ContainsFunc(slices.Concat(o.Request.Config.Env, o.Command), func(word string) bool {
		_, value, _ := strings.Cut(word, protocol.VariableCUDADevices+"=")
		return strings.Contains(value, "{")
	})
}

// readFlags makes the request of the flags, and notes them for the members.
func (o *submitOptions) readFlags(ctx context.Context, a *command.App) error {
	if err := container.ReadFlags(ctx, a, &o.CreateOptions); err != nil {
		return err
	}
	if o.like.run == nil {
		o.noteSubmission()
		return nil
	}

	if err := o.inheritInRequest(); err != nil {
		return err
	}
	o.noteSubmission()
	o.inheritPlace()
	return nil
}

// readFiles reads the directory and the file of packages. The tree is nil if no directory is sent.
func (o *submitOptions) readFiles(ctx context.Context, a *command.App) (*code.Tree, error) {
	tree, err := o.ReadFiles(ctx, a)
	if err != nil || o.Earlier == nil {
		return tree, err
	}

	cluster, err := a.Connect()
	if err != nil {
		return nil, err
	}
	return tree, o.ChooseImage(ctx, cluster)
}

// completeRequest adds what all members have, and the hash of it all.
func (o *submitOptions) completeRequest() {
	config := o.Request.Config
	o.Wait, o.Ports = true, cmp.Or(o.Ports, "0")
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
	public := o.CreateRequest()
	public.Name, public.Config.Env = "", slices.DeleteFunc(slices.Clone(config.Env), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(o.secretNames(), name)
	})
	submitted := []any{public, o.each}
	if o.runs != nil {
		submitted = append(submitted, o.runs)
	}
	if o.keepCredentials {
		submitted = append(submitted, "keep-credentials")
	}
	config.Labels[protocol.LabelSubmit] = hashShort(submitted...)

	// The label is not in the hash, which the containers of stored jobs have without it. Its "false" overrides the label of an
	// image that was committed from a member.
	if len(o.outputs) > 0 {
		config.Labels[protocol.LabelJobKeepCredentials] = strconv.FormatBool(o.keepCredentials)
	}
}

func (o *submitOptions) secretNames() []string {
	return strings.Split(o.Request.Config.Labels[protocol.LabelSecrets], ",")
}

// hashShort returns eight hexadecimal digits that stand for the values.
func hashShort(values ...any) string {
	hash := sha256.New()
	json.NewEncoder(hash).Encode(values) // cannot fail: they are strings and requests
	return fmt.Sprintf("%x", hash.Sum(nil)[:4])
}

func (o *submitOptions) memberRequest(p batch.Point) client.ContainerCreateOptions {
	request := o.CreateRequest()
	request.Name = o.memberName(p)
	request.Config, request.HostConfig = o.template().Fill(p)
	request.Config.Env = append(request.Config.Env, o.array.Variables(p, request.Config.Env)...)
	request.Config.Env = append(request.Config.Env, o.encodeSubmission(p))
	labels := request.Config.Labels
	o.like.pinData(labels)
	if labels[protocol.LabelJob] = o.Name; p.Index > 0 {
		labels[protocol.LabelJobIndex], labels[protocol.LabelJobValues] = strconv.Itoa(p.Index), p.String()
	}
	return request
}
