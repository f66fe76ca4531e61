package container

import (
	"cmp"
	"context"
	"errors"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// ExtendRun adds this program's flags to docker's own run and create.
func ExtendRun(a *command.App, c *cobra.Command) {
	flags := c.Flags()
	if c.Name() != "run" && c.Name() != "create" || flags.Lookup("env") == nil {
		return
	}
	if c.Name() == "run" {
		c.Short = "Run a container on a host with free resources"
		c.Long = "Run a container like \"docker run\", on a host of the cluster that has enough free cores, memory and GPUs. " +
			"If the cluster is full, add --wait to join the queue. For batch jobs, use \"ddocker submit\"."
		c.Example = "  ddocker run --rm -it --gpus 1 IMAGE bash\n" +
			"  ddocker run --gpus 1 --wait --code . IMAGE python train.py\n" +
			"  ddocker run -d --name nb --node gpu2 -v work:/work IMAGE"
	}
	o, run := &CreateOptions{}, c.RunE
	addClusterFlags(a, c, o)
	c.Args = o.NeedImage
	c.RunE = func(c *cobra.Command, args []string) error {
		o.TakeArguments(args)
		if err := prepareRun(a, c, o); err != nil {
			return command.Refused(err)
		}
		return run(c, append([]string{o.Image}, o.Command...))
	}
}

// codeKey is the key in a context for the options of a run that adds a directory or packages to its image.
type codeKey struct{}

// quietKey is the key in a context for whether a run has --quiet.
type quietKey struct{}

// prepareRun turns the cluster's flags into docker's.
func prepareRun(a *command.App, c *cobra.Command, o *CreateOptions) error {
	flags := c.Flags()
	if err := a.ExpandFlags(flags); err != nil {
		return err
	}
	if err := errors.Join(o.checkPorts(), setData(flags, o.data), setSecrets(a, flags, o.secrets)); err != nil {
		return err
	}
	if err := CheckNames(a, c, o); err != nil {
		return err
	}
	for label, value := range o.allLabels() {
		flags.Lookup("label").Value.Set(label + "=" + value) // fails only for a wrong name
	}
	a.NoteRelativePaths(flags)
	detach, _ := flags.GetBool("detach") // create has none
	a.LeavesInQueue = o.Wait && detach
	c.SetContext(context.WithValue(c.Context(), quietKey{}, image.ReadPullTerms(flags).Quiet))
	if !o.addsToImage() {
		return nil
	}
	// The directory is sent from within the create, when docker's code has accepted all flags. The pulls happen there, too.
	if o.Pull = image.ReadPullTerms(flags); o.Pull.Policy == image.PullAlways || o.Pull.Policy == image.PullMissing {
		flags.Lookup("pull").Value.Set(image.PullNever)
	}
	c.SetContext(context.WithValue(c.Context(), codeKey{}, o))
	return nil
}

// lineClient is the client of docker's commands. It tells them about the queue.
type lineClient struct {
	client.APIClient
	a    *command.App
	left bool // the container was left in the queue: the cluster starts it, and the command does not wait for that
}

// ContainerCreate prepares the image for --code and --packages, and creates the container.
func (c *lineClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (created client.ContainerCreateResult, err error) {
	o, sendsCode := ctx.Value(codeKey{}).(*CreateOptions)
	if !sendsCode {
		return c.create(ctx, request)
	}
	o.Request = request
	cluster, err := c.a.Connect()
	if err = cmp.Or(err, c.a.RefuseLaptopPaths(request.HostConfig)); err != nil {
		return created, err
	}
	tree, err := o.ReadFiles(ctx, c.a)
	if err == nil {
		err = PrepareImage(ctx, c.a, cluster, o, tree)
	}
	if err != nil {
		return created, err
	}
	request.Config.Image = o.Image
	err = image.WithImage(ctx, c.a, cluster, o.Image, o.Pull, func() (err error) {
		created, err = c.create(ctx, request)
		return err
	})
	return created, err
}

// create names the flag --wait in a refusal for lack of capacity.
func (c *lineClient) create(ctx context.Context, request client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	var head apiclient.AnswerHead
	stop := watchData(ctx, c.a, request.Config.Labels[protocol.LabelData])
	created, err := c.APIClient.ContainerCreate(head.Record(ctx), request)
	stop()
	if apiclient.IsFull(head.WithKind(err)) {
		return created, AdviseWait{err}
	}
	c.left = c.a.LeavesInQueue && head.Waits()

	isQuiet, _ := ctx.Value(quietKey{}).(bool)
	(&VersionTeller{Quiet: isQuiet}).Tell(c.a, head.Header)
	created.Warnings = withoutDataWarnings(created.Warnings, head.Header)
	for i, warning := range created.Warnings { // docker's code prints them on the raw stream
		created.Warnings[i] = console.EscapeFor(c.a.Stderr, warning)
	}
	return created, err
}

// ContainerAttach notes the container, so that the command can say why it has ended.
func (c *lineClient) ContainerAttach(ctx context.Context, id string, o client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	attached, err := c.APIClient.ContainerAttach(ctx, id, o)
	if err == nil {
		noteJoined(c.a, id)
	}
	return attached, err
}

// ExecCreate does the same for "container exec".
func (c *lineClient) ExecCreate(ctx context.Context, id string, o client.ExecCreateOptions) (client.ExecCreateResult, error) {
	created, err := c.APIClient.ExecCreate(ctx, id, o)
	if err == nil && o.AttachStdout {
		noteJoined(c.a, id)
	}
	return created, command.Refused(err)
}

// ContainerWait returns no result for a container that was left in the queue.
func (c *lineClient) ContainerWait(ctx context.Context, id string, o client.ContainerWaitOptions) client.ContainerWaitResult {
	if c.left {
		return client.ContainerWaitResult{}
	}
	return c.APIClient.ContainerWait(ctx, id, o)
}

// ContainerStart does nothing for a container that was left in the queue.
func (c *lineClient) ContainerStart(ctx context.Context, id string, o client.ContainerStartOptions) (client.ContainerStartResult, error) {
	if c.left {
		return client.ContainerStartResult{}, nil
	}
	return c.APIClient.ContainerStart(ctx, id, o)
}
