package cli

import (
	"cmp"
	"context"
	"errors"
	"net/url"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/top"
	"ddocker/protocol"
)

// extendTop lets docker's top show the whole cluster when it is given no container.
func (a *app) extendTop(c *cobra.Command) {
	c.Use = "top [CONTAINER [ps OPTIONS]]"
	c.Short = "Watch the cluster's GPUs, line, containers and hosts, or list a container's processes"
	c.Long = "Without a container, show what is free, who waits and who has what, live. The keys are in\n" +
		"the last line; q quits. Without a terminal, print that picture once.\n\n" +
		"With a container, display its running processes, as docker does."
	c.Example = "  ddocker top\n  ddocker top train"
	prepare, run := c.PreRunE, c.RunE
	c.Args, c.PreRunE = cobra.ArbitraryArgs, nil
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return a.top(c.Context())
		}
		if err := prepare(c, args); err != nil {
			return err
		}
		return run(c, args)
	}
}

func (a *app) top(ctx context.Context) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var door knocker
	screen := &top.Screen{
		In: a.Stdin, Out: raw(a.Stdout),
		Unicode: a.System.ShowsUnicode(a.Getenv),
		Size: func() (height, width int) {
			size := cmp.Or(a.consoleSize(), &[2]uint{24, 80})
			return int(size[0]), int(size[1])
		},
		Fetch: func(ctx context.Context, since string) (p top.Picture, err error) {
			err = door.knock(func() error {
				return cluster.get(ctx, protocol.PathNow, url.Values{"since": {since}, "jobs": {"1"}}, &p)
			})
			if errdefs.IsNotFound(err) {
				err = errors.New("the agent is an older ddocker, which has no picture of the cluster: upgrade it, or ask another host with -H")
			} else if err != nil && since != "" { // for the screen's status line
				err = errors.New(describe(err))
			}
			return p, err
		},
		FetchJob: func(ctx context.Context, name string) (job protocol.Job, err error) {
			if job, err = cluster.job(ctx, name); err != nil {
				err = errors.New(describe(err))
			}
			return job, err
		},
	}
	first, err := screen.Fetch(ctx, "")
	if err != nil {
		return err
	}
	if !isTerminal(a.Stdin) || !isTerminal(a.Stdout) || a.Getenv("TERM") == "dumb" {
		return screen.Print(first)
	}
	restore, err := a.rawTerminal()
	if err != nil {
		return err
	}
	defer restore()
	return screen.Follow(ctx, first)
}
