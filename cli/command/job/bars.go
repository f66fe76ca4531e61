package job

import (
	"context"
	"fmt"
	"io"
	"net/url"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// barsAtOnce is how many members are asked for their bars at the same time. Each may take a second, in which its host only waits.
const barsAtOnce = 64

// wantsBars reports whether a log ends with the present. A bar has no time to show.
func wantsBars(o container.LogsOptions) bool {
	return !o.Follow && !o.Timestamps && o.Until == "" && o.Tail != "0"
}

// askBars returns the progress bars that a container is drawing.
func askBars(ctx context.Context, c *apiclient.Connection, name string) (bars protocol.Bars) {
	query := url.Values{protocol.QueryBars: {"1"}, "stdout": {"1"}, "stderr": {"1"}, "tail": {"0"}}
	_ = c.Get(ctx, "/containers/"+name+"/logs", query, &bars) // the log is whole without them
	return bars
}

func printBars(a *command.App, prefix string, bars protocol.Bars) {
	if bars.Stdout != "" {
		fmt.Fprintln(a.Stdout, prefix+console.OneLine(bars.Stdout))
	}
	if bars.Stderr != "" {
		fmt.Fprintln(a.Stderr, prefix+console.OneLine(bars.Stderr))
	}
}

// showContainerBars adds its bars to the log of a container. That may end with an earlier state of one, which they overwrite.
func showContainerBars(ctx context.Context, a *command.App, c *apiclient.Connection, name string) {
	bars := askBars(ctx, c, name)
	rewind := func(w io.Writer, bar string) {
		if bar != "" && console.IsTerminal(w) {
			fmt.Fprint(console.Raw(w), "\r\x1b[K")
		} else if bar != "" {
			fmt.Fprint(console.Raw(w), "\r")
		}
	}
	rewind(a.Stdout, bars.Stdout)
	rewind(a.Stderr, bars.Stderr)
	printBars(a, "", bars)
}

// showJobBars prints the bars of the running members, after all logs.
func showJobBars(ctx context.Context, a *command.App, c *apiclient.Connection, job *protocol.Job) {
	bars := make([]protocol.Bars, len(job.Members))
	var asking errgroup.Group
	asking.SetLimit(barsAtOnce)
	for i, m := range job.Members {
		if m.State == protocol.JobRuns {
			asking.Go(func() error { bars[i] = askBars(ctx, c, m.Name); return nil })
		}
	}
	_ = asking.Wait() // none fails

	for i := range job.Members {
		printBars(a, logPrefix(job, &job.Members[i]), bars[i])
	}
}
