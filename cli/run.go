package cli

import (
	"context"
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
	var own clusterFlags
	a.addClusterFlags(c, &own)
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := a.setSecrets(flags, own.secrets); err != nil {
			return refused(err)
		}
		for label, value := range own.allLabels() {
			flags.Lookup("label").Value.Set(label + "=" + value) // fails only for a wrong name
		}
		a.warnOfNewPaths(flags)
		detach, _ := flags.GetBool("detach") // create has none
		a.leavesInLine = own.wait && detach
		return run(c, args)
	}
}

// clusterFlags are the flags that all commands which make containers have beside docker's.
type clusterFlags struct {
	serviceType string
	backup      string
	secrets     []string // arguments of --secret
	patience
}

func (a *app) addClusterFlags(c *cobra.Command, o *clusterFlags) {
	c.Flags().StringVar(&o.serviceType, "type", "", "Service type: its name, or its number in the menu")
	c.Flags().StringArrayVar(&o.secrets, "secret", nil, secretUsage)
	c.Flags().BoolVar(&o.wait, "wait", false, "If there is no room, stand in line until there is")
	o.patienceFlags(c)
	c.Flags().StringVar(&o.backup, "backup", "", backupUsage)
	c.RegisterFlagCompletionFunc("type", a.completeNames(0, typeNames))
}

// allLabels returns the labels for the flags, except those of secrets.
func (o *clusterFlags) allLabels() map[string]string {
	labels := map[string]string{}
	if o.serviceType != "" {
		labels[protocol.LabelType] = o.serviceType
	}
	if o.backup != "" {
		labels[protocol.LabelBackup] = o.backup
	}
	o.labels(labels)
	return labels
}

// lineClient is the client of docker's commands. It tells them about the line.
type lineClient struct {
	client.APIClient
	a    *app
	left bool // the container was left in line: the cluster starts it, and the command does not wait for that
}

// ContainerCreate names the flag --wait in a refusal for lack of room.
func (c *lineClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	var head answerHead
	created, err := c.APIClient.ContainerCreate(head.record(ctx), request)
	if isFull(head.withKind(err)) {
		return created, adviseWait{err}
	}
	c.left = c.a.leavesInLine && head.waits(created.Warnings)
	for i, warning := range created.Warnings { // docker's code prints them on the raw stream
		created.Warnings[i] = escapeFor(c.a.Stderr, warning)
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
