package container

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// noSuchContainer is the engine's own text.
const noSuchContainer = "No such container"

// statsEvery is the interval between two samples: engines take one per second.
const statsEvery = time.Second

type statsOptions struct {
	table.Listing
	all, noStream bool
	names         []string
}

// NewStats returns the command "ddocker stats".
func NewStats(a *command.App) *cobra.Command {
	o := &statsOptions{}
	c := &cobra.Command{
		Use:   "stats [OPTIONS] [CONTAINER|JOB...]",
		Short: "Show the containers' resource usage live",
		Long: "Display a live stream of how much CPU, memory, network, disk and GPU the running or\n" +
			"the named containers use, on all hosts. The name of a job stands for its running members.\n\n" +
			"GPU MEM is the GPU memory of the container's own processes. \"--\" means that the\n" +
			"container's host does not answer.\n\n" +
			"Templates for --format can use docker's fields and .Host .GPU .GPUUtil .GPUMem.",
		Example: "  ddocker stats\n" +
			"  ddocker stats --no-stream --format '{{.Name}} {{.CPUPerc}} {{.GPUUtil}}' train",
		Args:              syntax.Named(0, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.RunningNames),
		RunE: func(c *cobra.Command, args []string) error {
			o.names = args
			return runStats(c.Context(), a, o)
		},
	}
	c.Flags().BoolVarP(&o.all, "all", "a", false, "Show all containers (default shows just running)")
	c.Flags().BoolVar(&o.noStream, "no-stream", false, "Disable streaming stats and only pull the first result")
	o.FormatFlag(c)
	o.TruncFlag(c)
	return c
}

func runStats(ctx context.Context, a *command.App, o *statsOptions) error {
	if err := table.Write(io.Discard, statsTable(), o.Listing, []statsRow{{}}); err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	watch := &usage{cluster: cluster, o: o, isForPerson: o.IsForPerson(a.Stdout), last: map[string]container.CPUStats{}}
	// CPU usage is the difference between two samples.
	if _, err := watch.rows(ctx); err != nil {
		return err
	}
	for _, job := range watch.resting {
		fmt.Fprintf(a.Stderr, "No member of job %s is running: see \"ddocker jobs %[1]s\".\n", job.Name)
	}
	if watch.hasOnlyEndedJobs() || watch.hasOnlyRestingJobs() && o.noStream {
		return nil
	}

	tick := time.NewTicker(statsEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		rows, err := watch.rows(ctx)
		if err != nil {
			return err
		}
		if watch.hasOnlyEndedJobs() {
			return nil
		}
		if o.noStream || o.Format == "json" { // data is never redrawn
			if err := table.Write(a.Stdout, statsTable(), o.Listing, rows); err != nil || o.noStream {
				return err
			}
			continue
		}
		next := console.Frame{Width: console.TerminalWidth(a.Stdout)}
		if err := table.Write(&next, statsTable(), o.Listing, rows); err != nil {
			return err
		}
		a.Redraw(next.Bytes())
	}
}

// usage samples the containers' usage repeatedly.
type usage struct {
	isForPerson bool
	cluster     *apiclient.Connection
	o           *statsOptions
	last        map[string]container.CPUStats // the previous sample of each container, by ID
	resting     []protocol.Job                // the named jobs that had no running member at that time
}

func (u *usage) hasOnlyRestingJobs() bool {
	return len(u.resting) > 0 && len(u.resting) == len(u.o.names)
}

// rows takes one sample of each selected container.
func (u *usage) rows(ctx context.Context) ([]statsRow, error) {
	query := url.Values{}
	if u.o.all || len(u.o.names) > 0 {
		query.Set("all", "1")
	}
	list, err := u.cluster.Containers(ctx, query)
	if err != nil {
		return nil, err
	}
	wanted, err := u.chosen(ctx, list.Rows)
	if err != nil {
		return nil, err
	}
	memory, err := u.gpuMemory(ctx, wanted)
	if err != nil {
		return nil, err
	}
	samples := measure(ctx, u.cluster, wanted)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	rows, seen := []statsRow{}, map[string]container.CPUStats{}
	for i := range wanted {
		c := &wanted[i]
		s := &samples[i]
		if s.gone {
			continue
		}
		r := statsRow{
			BlockIO: "--", CPUPerc: "--", Container: c.ID, GPU: describeGPUs(c, gpuIndex), GPUMem: "--", GPUUtil: "--", Host: c.Host(), ID: c.ID,
			MemPerc: "--", MemUsage: "-- / --", Name: table.JoinNames(c.Names), NetIO: "--", PIDs: "--", FullID: c.ID,
		}
		if !u.o.NoTrunc {
			r.ID, r.Container = table.ShortID(c.ID), table.ShortID(c.ID)
		}
		if s.known {
			r.fill(u.last[c.ID], &s.StatsResponse)
			r.GPUUtil, r.GPUMem = describeGPUs(c, gpuUtilization), memory.of(c)
			r.GPUMemoryBytes = memory.bytesOf(c)
			for _, gpu := range c.Ddocker.GPUs {
				r.GPUs = append(r.GPUs, gpuLoad{gpu.Index, gpu.UUID, gpu.Utilization})
			}
			seen[c.ID] = s.CPUStats
		}
		rows = append(rows, r)
	}
	u.last = seen
	return rows, nil
}

// chosen returns the named containers and the running members of the named jobs, or all containers if there are no names.
func (u *usage) chosen(ctx context.Context, list []apiclient.ContainerSummary) ([]apiclient.ContainerSummary, error) {
	if len(u.o.names) == 0 {
		return list, nil
	}

	var found []apiclient.ContainerSummary
	u.resting = nil
	for _, name := range u.o.names {
		c, err := choose(list, name)
		if err != nil || u.mayMeanJob(name, c) {
			if job, unknown := u.cluster.Job(ctx, name); unknown == nil {
				found = append(found, u.chooseMembers(list, job)...)
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		found = append(found, *c)
	}
	return found, nil
}

func (u *usage) hasOnlyEndedJobs() bool {
	return u.hasOnlyRestingJobs() && !slices.ContainsFunc(u.resting, func(job protocol.Job) bool { return !job.IsAtRest() })
}

// mayMeanJob reports whether a job of this name would go before the container that the name has found.
func (u *usage) mayMeanJob(name string, c *apiclient.ContainerSummary) bool {
	if table.JoinNames(c.Names) != name {
		return name != c.ID && strings.HasPrefix(c.ID, name)
	}
	// Scripts keep docker's row of zeros for the only member of a job.
	return c.Labels[protocol.LabelJob] != "" && c.State != container.StateRunning && u.isForPerson
}

func (u *usage) chooseMembers(list []apiclient.ContainerSummary, job protocol.Job) (found []apiclient.ContainerSummary) {
	for _, m := range job.Members {
		at := slices.IndexFunc(list, func(c apiclient.ContainerSummary) bool { return m.State == protocol.JobRuns && c.ID == m.ID })
		if at >= 0 {
			found = append(found, list[at])
		}
	}
	if len(found) == 0 {
		u.resting = append(u.resting, job)
	}
	return found
}

func choose(list []apiclient.ContainerSummary, name string) (found *apiclient.ContainerSummary, err error) {
	for i := range list {
		c := &list[i]
		switch own := table.JoinNames(c.Names); {
		case name == own, name == "/"+own, name == c.Host()+"/"+own, name == c.ID:
			return c, nil
		case strings.HasPrefix(c.ID, name) && found != nil:
			err = fmt.Errorf("multiple IDs found with provided prefix: %s", name) // the engine's own text
		case strings.HasPrefix(c.ID, name):
			found = c
		}
	}
	if found == nil {
		err = fmt.Errorf("%s: %s", noSuchContainer, name)
	}
	return found, err
}
