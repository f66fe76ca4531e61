package dashboard

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job"
	"ddocker/cli/command/node"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/cli/top"
	"ddocker/protocol"
)

// ExtendTop lets docker's top show the whole cluster when it is given no container.
func ExtendTop(a *command.App, c *cobra.Command) {
	c.Use = "top [CONTAINER [ps OPTIONS]]"
	c.Short = "Watch the cluster's GPUs, queue, containers and hosts, or list a container's processes"
	c.Long = "Without a container, show live what is free, what is queued and who uses what. The keys are\n" +
		"in the last line; q quits. Without a terminal, print the tables once. With --format json,\n" +
		"print one object with the rows of nvidia-smi, queue, ps -a, jobs and nodes.\n\n" +
		"With a container, display its running processes, as docker does."
	c.Example = "  ddocker top\n  ddocker top train"
	l := &table.Listing{}
	c.Flags().StringVar(&l.Format, "format", "", "Print once, in this format: 'json', or a Go template")
	prepare, run := c.PreRunE, c.RunE
	c.Args, c.PreRunE = cobra.ArbitraryArgs, nil
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0 && l.IsPlain():
			return runTop(c.Context(), a)
		case len(args) == 0:
			return writeCluster(c.Context(), a, *l)
		}
		if err := prepare(c, args); err != nil {
			return err
		}
		return run(c, args)
	}
}

// clusterRows is the whole cluster, as templates and --format json of top see it.
type clusterRows struct {
	Time       time.Time
	GPUs       []node.GPURow
	Queue      []job.WaitingRow
	Containers []container.Row
	Jobs       []job.Row
	Hosts      []node.Row
}

func writeCluster(ctx context.Context, a *command.App, l table.Listing) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	all := clusterRows{time.Now(), []node.GPURow{}, []job.WaitingRow{}, []container.Row{}, []job.Row{}, []node.Row{}}
	nodes, err := cluster.Nodes(ctx)
	if err != nil {
		return err
	}
	gpus, gpusErr := cluster.GPUs(ctx)
	queue, lineErr := cluster.Queue(ctx)
	containers, containersErr := cluster.Containers(ctx, url.Values{"all": {"1"}})
	jobs, jobsErr := cluster.Jobs(ctx, protocol.JobQuery{})
	if err := cmp.Or(gpusErr, lineErr, containersErr, jobsErr); err != nil {
		return err
	}
	for _, g := range gpus {
		all.GPUs = append(all.GPUs, node.NewGPURow(&g))
	}
	for i, w := range queue {
		all.Queue = append(all.Queue, job.NewWaitingRow(&w, i+1, queuetext.Stable, all.Time))
	}
	for _, c := range containers.Rows {
		all.Containers = append(all.Containers, container.NewRow(c, false, queuetext.Stable))
	}
	for _, j := range jobs {
		all.Jobs = append(all.Jobs, job.NewRow(&j, queuetext.Stable))
	}
	for _, n := range nodes {
		all.Hosts = append(all.Hosts, node.NewRow(n, queuetext.Stable))
	}
	return table.Write(a.Stdout, table.Layout{}, l, []clusterRows{all})
}

func runTop(ctx context.Context, a *command.App) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var door knocker
	screen := &top.Screen{
		In: a.Stdin, Out: console.Raw(a.Stdout),
		Words:   table.Listing{}.Words(a.Stdout),
		Unicode: a.System.ShowsUnicode(a.Getenv),
		Size: func() (height, width int) {
			size := cmp.Or(a.ConsoleSize(), &[2]uint{24, 80})
			return int(size[0]), int(size[1])
		},
		Fetch: func(ctx context.Context, since string) (p top.Picture, err error) {
			err = door.knock(func() error {
				return cluster.Get(ctx, protocol.PathNow, url.Values{"since": {since}, "jobs": {"1"}, "recent": {"1"}}, &p)
			})
			if err != nil && since != "" { // for the screen's status line
				err = errors.New(command.Describe(err))
			}
			return p, err
		},
		FetchJob: func(ctx context.Context, name string) (job protocol.Job, err error) {
			if job, err = cluster.Job(ctx, name); err != nil {
				err = errors.New(command.Describe(err))
			}
			return job, err
		},
	}
	first, err := screen.Fetch(ctx, "")
	if err != nil {
		return err
	}
	if !console.IsTerminal(a.Stdin) || !console.IsTerminal(a.Stdout) || a.Getenv("TERM") == "dumb" {
		return screen.Print(first)
	}
	restore, err := a.RawTerminal()
	if err != nil {
		return err
	}
	defer restore()
	return screen.Follow(ctx, first)
}
