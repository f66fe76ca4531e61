package cli

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/top"
	"ddocker/cli/turns"
	"ddocker/protocol"
)

// extendTop lets docker's top show the whole cluster when it is given no container.
func (a *app) extendTop(c *cobra.Command) {
	c.Use = "top [CONTAINER [ps OPTIONS]]"
	c.Short = "Watch the cluster's GPUs, queue, containers and hosts, or list a container's processes"
	c.Long = "Without a container, show live what is free, what is queued and who uses what. The keys are\n" +
		"in the last line; q quits. Without a terminal, print the tables once. With --format json,\n" +
		"print one object with the rows of nvidia-smi, queue, ps -a, jobs and nodes.\n\n" +
		"With a container, display its running processes, as docker does."
	c.Example = "  ddocker top\n  ddocker top train"
	l := &listing{}
	c.Flags().StringVar(&l.format, "format", "", "Print once, in this format: 'json', or a Go template")
	prepare, run := c.PreRunE, c.RunE
	c.Args, c.PreRunE = cobra.ArbitraryArgs, nil
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0 && l.isPlain():
			return a.top(c.Context())
		case len(args) == 0:
			return a.writeCluster(c.Context(), *l)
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
	GPUs       []cardRow
	Queue      []waitingRow
	Containers []containerRow
	Jobs       []jobRow
	Hosts      []nodeRow
}

func (a *app) writeCluster(ctx context.Context, l listing) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	all := clusterRows{time.Now(), []cardRow{}, []waitingRow{}, []containerRow{}, []jobRow{}, []nodeRow{}}
	nodes, err := cluster.nodes(ctx)
	if err != nil {
		return err
	}
	cards, cardsErr := cluster.cards(ctx)
	line, lineErr := cluster.queue(ctx)
	containers, containersErr := cluster.containers(ctx, url.Values{"all": {"1"}})
	jobs, jobsErr := cluster.jobs(ctx)
	if err := cmp.Or(cardsErr, lineErr, containersErr, jobsErr); err != nil {
		return err
	}
	for _, c := range cards {
		all.GPUs = append(all.GPUs, newCardRow(&c))
	}
	for i, w := range line {
		all.Queue = append(all.Queue, newWaitingRow(&w, i+1, turns.Stable, all.Time))
	}
	for _, c := range containers.rows {
		all.Containers = append(all.Containers, newContainerRow(c, false, turns.Stable))
	}
	for _, j := range jobs {
		all.Jobs = append(all.Jobs, newJobRow(&j, turns.Stable))
	}
	for _, n := range nodes {
		all.Hosts = append(all.Hosts, newNodeRow(n, turns.Stable))
	}
	return write(a.Stdout, table{}, l, []clusterRows{all})
}

func (a *app) top(ctx context.Context) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var door knocker
	screen := &top.Screen{
		In: a.Stdin, Out: raw(a.Stdout),
		Words:   listing{}.words(a.Stdout),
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
				err = errors.New("the agent is an older ddocker, which cannot show the whole cluster: upgrade it, or ask another host with -H")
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
