package container

import (
	"cmp"
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// AddDataUpdateFlag adds --data to a command that updates containers.
func AddDataUpdateFlag(a *command.App, c *cobra.Command) *[]string {
	values := c.Flags().StringArray("data", nil, "Mount another version at the next start: `NAME[@VERSION][:/PATH]`")
	c.RegisterFlagCompletionFunc("data", completeData(a))
	return values
}

// ExtendUpdate adds --data to docker's own update.
func ExtendUpdate(a *command.App, c *cobra.Command) {
	if c.Name() != "update" || c.Flags().Lookup("restart") == nil {
		return
	}

	data, run := AddDataUpdateFlag(a, c), c.RunE
	c.RunE = func(c *cobra.Command, names []string) error {
		if !c.Flags().Changed("data") {
			return run(c, names)
		}
		if _, err := protocol.ParseDataChanges(*data); err != nil {
			return err
		}
		cluster, err := a.Connect()
		if err != nil {
			return err
		}

		hasDockerFlags := false
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { hasDockerFlags = hasDockerFlags || f.Changed && f.Name != "data" })
		return a.Each(c.Context(), names, func(name string) error {
			if err := updateData(c.Context(), a, cluster, name, *data); err != nil {
				return err
			}
			if hasDockerFlags {
				return run(c, []string{name})
			}
			fmt.Fprintln(a.Stdout, name)
			return nil
		})
	}
}

func updateData(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string, data []string) error {
	var done protocol.JobUpdated
	err := cluster.AwaitAnswer(ctx, protocol.FillPath(protocol.PathContainerData, name), url.Values{protocol.QueryData: data}, nil, &done)
	if err != nil {
		return err
	}

	for _, warning := range done.Warnings {
		a.Warn(console.OneLine(warning))
	}

	switch result := cmp.Or(done.Data, &protocol.DataUpdated{}); {
	case len(result.Started) > 0:
		return fmt.Errorf(`container %s is running or moving, so nothing was changed: repeat this after "ddocker stop %[1]s", or after the move`, name)
	case len(result.Switched) == 0:
		return fmt.Errorf("container %s is a member of a job and is done, so it keeps the datasets that its results come from", name)
	default:
		TellNewData(a, result)
	}
	return nil
}

// TellNewData says which versions an update has given to which containers.
func TellNewData(a *command.App, done *protocol.DataUpdated) {
	const shown = 8 // containers
	if len(done.Switched) > 0 {
		new(VersionTeller).tellMounts(a, done.Mounts)
		fmt.Fprintf(a.Stderr, "That holds for %s from the next start on.\n", console.JoinFew(shown, done.Switched))
	}
}
