package cli

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

func newStop(a *app) *cobra.Command {
	seconds := 0
	c := &cobra.Command{
		Use:               "stop [OPTIONS] CONTAINER [CONTAINER...]",
		Short:             "Stop one or more running containers",
		Long:              "Stop one or more running containers. A queued container is removed from the queue.\nWith the name of a job, stop all its members.",
		Example:           "  ddocker stop NAME\n  ddocker stop -t 60 NAME",
		Args:              named(1, -1, -1),
		ValidArgsFunction: a.completeNames(0, stoppableNames),
	}
	c.Flags().IntVarP(&seconds, "timeout", "t", 0, "Seconds to wait before killing the container (-1: no limit; default: the container's own, or 10)")
	c.RunE = func(c *cobra.Command, args []string) error {
		var grace *int
		if c.Flags().Changed("timeout") {
			grace = &seconds
		}
		return a.stop(c.Context(), grace, args)
	}
	return c
}

func (a *app) stop(ctx context.Context, grace *int, names []string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, func(name string) error {
		var head answerHead
		err := cluster.onContainerOrJob(ctx, name,
			func() error { return cluster.stop(head.record(ctx), name, grace) },
			func(job *protocol.Job) error { return cluster.stopJob(ctx, job, grace) })
		if err != nil {
			return err
		}
		a.passWarning(head.header)
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

// stop returns when the container has stopped, or if it was not running. A nil grace means the
// container's own stop timeout. There is no other time limit: that timeout may be as long as its
// owner likes.
func (c *connection) stop(ctx context.Context, name string, grace *int) error {
	return c.docker.ContainerStop(ctx, name, container.StopOptions{Timeout: grace})
}

type rmOptions struct{ force, volumes bool }

func newRm(a *app) *cobra.Command {
	o := &rmOptions{}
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
		Args:              named(1, -1, -1),
		ValidArgsFunction: a.completeNames(0, containerNames),
		RunE:              func(c *cobra.Command, args []string) error { return a.rm(c.Context(), o, args) },
	}
	c.Flags().BoolVarP(&o.force, "force", "f", false, "Kill a running container instead of stopping it")
	c.Flags().BoolVarP(&o.volumes, "volumes", "v", false, "Remove anonymous volumes associated with the container")
	return c
}

func (a *app) rm(ctx context.Context, o *rmOptions, names []string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, func(name string) error {
		if !o.force {
			// A container that is not found may be listed as lost with its host: removing it then
			// clears it from the list.
			if err := cluster.stop(ctx, name, nil); err != nil && !errdefs.IsNotFound(err) {
				return err
			}
		}
		var head answerHead
		err := cluster.remove(head.record(ctx), name, o)
		a.passWarning(head.header)
		if job := cluster.gangNamed(ctx, name, err); job != nil {
			err = cluster.removeJob(ctx, job, o)
		}
		if o.force && errdefs.IsNotFound(err) {
			a.complain(err) // not a failure: the container is gone
			return nil
		}
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}

func (c *connection) remove(ctx context.Context, name string, o *rmOptions) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return c.docker.ContainerRemove(ctx, name, container.RemoveOptions{Force: o.force, RemoveVolumes: o.volumes})
}
