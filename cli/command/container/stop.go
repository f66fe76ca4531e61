package container

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// NewStop returns the command "ddocker stop".
func NewStop(a *command.App) *cobra.Command {
	seconds := 0
	c := &cobra.Command{
		Use:               "stop [OPTIONS] CONTAINER [CONTAINER...]",
		Short:             "Stop one or more running containers",
		Long:              "Stop one or more running containers. A queued container is removed from the queue.\nWith the name of a job, stop all its members.",
		Example:           "  ddocker stop NAME\n  ddocker stop -t 60 NAME",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.StoppableNames),
	}
	c.Flags().IntVarP(&seconds, "timeout", "t", 0, "Seconds to wait before killing the container (-1: no limit; default: the container's own, or 10)")
	c.RunE = func(c *cobra.Command, args []string) error {
		var grace *int
		if c.Flags().Changed("timeout") {
			grace = &seconds
		}
		return runStop(c.Context(), a, grace, args)
	}
	return c
}

func runStop(ctx context.Context, a *command.App, grace *int, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		var head apiclient.AnswerHead
		err := cluster.OnContainerOrJob(ctx, name,
			func() error { return cluster.Stop(head.Record(ctx), name, grace) },
			func(job *protocol.Job) error { return cluster.StopJob(ctx, job, grace) })
		if err != nil {
			return err
		}
		a.PassWarning(head.Header)
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

// NewRm returns the command "ddocker rm".
func NewRm(a *command.App) *cobra.Command {
	o := &apiclient.RmOptions{}
	c := &cobra.Command{
		Use:   "rm [OPTIONS] CONTAINER [CONTAINER...]",
		Short: "Remove one or more containers",
		Long: "Remove one or more containers.\n\n" +
			"A running container is stopped first; with --force it is killed. Its backup is removed\n" +
			"too, unless the container is lost: then \"ddocker backup\" still lists the backup.\n\n" +
			"If its machine is down, the container is given up: its name and ports are free at once,\n" +
			"and its backup is kept. When the host is back, the container is there as NAME-on-HOST,\n" +
			"stopped and with its files.\n\n" +
			"To remove a sweep with all its members, use \"ddocker jobs rm\".",
		Example:           "  ddocker rm NAME\n  ddocker rm -f NAME",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.ContainerNames),
		RunE:              func(c *cobra.Command, args []string) error { return runRm(c.Context(), a, o, args) },
	}
	c.Flags().BoolVarP(&o.Force, "force", "f", false, "Kill a running container instead of stopping it")
	c.Flags().BoolVarP(&o.Volumes, "volumes", "v", false, "Remove anonymous volumes associated with the container")
	return AddRemovalPreview(a, c)
}

// AddRemovalPreview gives --dry-run to a command that removes containers.
func AddRemovalPreview(a *command.App, c *cobra.Command) *cobra.Command {
	return approval.AddPreview(a, c, func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error) {
		plan, err := approval.PlanDelete("/containers/{}")(ctx, cluster, name)
		if job := cluster.GangNamed(ctx, name, err); job != nil {
			plan, err = cluster.PlanJobRemoval(ctx, job)
		}
		WarnOfVolumes(c, &plan)
		return plan, err
	})
}

// WarnOfVolumes adds to the plan of a removal what --volumes takes.
func WarnOfVolumes(c *cobra.Command, plan *protocol.Plan) {
	if c.Flag("volumes").Value.String() == "true" && len(plan.Effects) > 0 {
		plan.Warn("--volumes also removes the anonymous volumes of these containers")
	}
}

func runRm(ctx context.Context, a *command.App, o *apiclient.RmOptions, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		if !o.Force {
			// A container that is not found may be listed as lost with its host: removing it then
			// clears it from the list.
			if err := cluster.Stop(ctx, name, nil); err != nil && !errdefs.IsNotFound(err) {
				return err
			}
		}
		var head apiclient.AnswerHead
		err := cluster.Remove(head.Record(ctx), name, o)
		a.PassWarning(head.Header)
		if job := cluster.GangNamed(ctx, name, err); job != nil {
			err = cluster.RemoveJob(ctx, job, o)
		}
		if o.Force && errdefs.IsNotFound(err) {
			a.Complain(err) // not a failure: the container is gone
			return nil
		}
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}
