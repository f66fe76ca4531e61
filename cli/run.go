package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// extendRun adds this program's flags to docker's own run and create.
func (a *app) extendRun(c *cobra.Command) {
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
	o, run := &createOptions{}, c.RunE
	a.addClusterFlags(c, o)
	c.Args = o.needImage
	c.RunE = func(c *cobra.Command, args []string) error {
		o.takeArguments(args)
		if err := a.prepareRun(c, o); err != nil {
			return refused(err)
		}
		return run(c, append([]string{o.image}, o.command...))
	}
}

// codeKey is the key in a context for the options of a run that sends a directory.
type codeKey struct{}

// prepareRun turns the cluster's flags into docker's.
func (a *app) prepareRun(c *cobra.Command, o *createOptions) error {
	flags := c.Flags()
	if err := errors.Join(o.checkPorts(), checkExpansions(flags), a.setSecrets(flags, o.secrets)); err != nil {
		return err
	}
	if err := a.checkNames(c, o); err != nil {
		return err
	}
	for label, value := range o.allLabels() {
		flags.Lookup("label").Value.Set(label + "=" + value) // fails only for a wrong name
	}
	a.warnOfNewPaths(flags)
	detach, _ := flags.GetBool("detach") // create has none
	a.leavesInLine = o.wait && detach
	if !o.code.sends() {
		return nil
	}
	// The directory is sent from within the create, when docker's code has accepted all flags. The pulls happen there, too.
	if o.pull = readPullTerms(flags); o.pull.policy == pullAlways || o.pull.policy == pullMissing {
		flags.Lookup("pull").Value.Set(pullNever)
	}
	c.SetContext(context.WithValue(c.Context(), codeKey{}, o))
	return nil
}

// lineClient is the client of docker's commands. It tells them about the line.
type lineClient struct {
	client.APIClient
	a    *app
	left bool // the container was left in line: the cluster starts it, and the command does not wait for that
}

// ContainerCreate sends the directory of --code, if there is one, and creates the container.
func (c *lineClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (created client.ContainerCreateResult, err error) {
	o, sendsCode := ctx.Value(codeKey{}).(*createOptions)
	if !sendsCode {
		return c.create(ctx, request)
	}
	o.request = request
	cluster, err := c.a.connect()
	if err = cmp.Or(err, c.a.refuseLaptopPaths(request.HostConfig)); err != nil {
		return created, err
	}
	tree, err := o.scanCode(ctx, c.a.System)
	if err == nil {
		err = c.a.prepareImage(ctx, cluster, o, tree)
	}
	if err != nil {
		return created, err
	}
	request.Config.Image = o.image
	err = c.a.withImage(ctx, cluster, o.image, o.pull, func() (err error) {
		created, err = c.create(ctx, request)
		return err
	})
	return created, err
}

// create names the flag --wait in a refusal for lack of room.
func (c *lineClient) create(ctx context.Context, request client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	var head answerHead
	created, err := c.APIClient.ContainerCreate(head.record(ctx), request)
	if isFull(head.withKind(err)) {
		return created, adviseWait{err}
	}
	c.left = c.a.leavesInLine && head.waits(created.Warnings)
	for i, warning := range created.Warnings { // docker's code prints them on the raw stream
		created.Warnings[i] = escapeFor(c.a.Stderr, protocol.RewordQueued(warning))
	}
	return created, err
}

// ContainerAttach notes the container, so that the command can say why it has ended.
func (c *lineClient) ContainerAttach(ctx context.Context, id string, o client.ContainerAttachOptions) (client.ContainerAttachResult, error) {
	attached, err := c.APIClient.ContainerAttach(ctx, id, o)
	if err == nil {
		c.a.noteJoined(id)
	}
	return attached, err
}

// ExecCreate does the same for "container exec".
func (c *lineClient) ExecCreate(ctx context.Context, id string, o client.ExecCreateOptions) (client.ExecCreateResult, error) {
	created, err := c.APIClient.ExecCreate(ctx, id, o)
	if err == nil && o.AttachStdout {
		c.a.noteJoined(id)
	}
	return created, err
}

// ContainerWait returns no result for a container that was left in line.
func (c *lineClient) ContainerWait(ctx context.Context, id string, o client.ContainerWaitOptions) client.ContainerWaitResult {
	if c.left {
		return client.ContainerWaitResult{}
	}
	return c.APIClient.ContainerWait(ctx, id, o)
}

// ContainerStart does nothing for a container that was left in line.
func (c *lineClient) ContainerStart(ctx context.Context, id string, o client.ContainerStartOptions) (client.ContainerStartResult, error) {
	if c.left {
		return client.ContainerStartResult{}, nil
	}
	return c.APIClient.ContainerStart(ctx, id, o)
}

// waits reports whether the answer to a create says that the container stands in line.
func (h *answerHead) waits(warnings []string) bool {
	return kindOf(h.status, h.header, strings.Join(warnings, "\n")) == kindWaits
}
