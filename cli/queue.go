package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// waitingRow is one container in line as templates and --format json see it.
type waitingRow struct {
	Name, ID, User, Wants, Waited, Room, Why string
	Position                                 int
}

func newQueue(a *app) *cobra.Command {
	o := &listing{}
	c := &cobra.Command{
		Use:   "queue [OPTIONS]",
		Short: "List the containers that wait for room, the next one first",
		Long: "List the containers that wait for room. They start by themselves, one after the other.\n\n" +
			"The next one is that of the user whose containers have the fewest GPUs, and among equals\n" +
			"the one that has waited longest. Once a container has waited for a day, only the time\n" +
			"counts. With limits, what is spare or beyond its owner's share comes last.\n\n" +
			"ROOM is when there should be room: when others make way for it, or when those that run\n" +
			"end as their owners said.\n\n" +
			"Templates for --format can use .Position .Name .ID .User .Wants .Waited .Room .Why.",
		Example:           "  ddocker queue\n  ddocker queue first sweep",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				return runGroup(c, args)
			}
			return a.queue(c.Context(), *o)
		},
	}
	o.flags(c, "Only display names")
	c.AddCommand(newQueueFirst(a))
	return c
}

func (a *app) queue(ctx context.Context, o listing) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	line, err := cluster.queue(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	rows := make([]waitingRow, len(line))
	for i, w := range line {
		rows[i] = waitingRow{
			Name: w.Name, ID: shortID(w.ID), User: dash(w.User), Wants: w.Wants, Position: i + 1,
			Waited: units.HumanDuration(now.Sub(w.Since)), Room: roomWords(w.Room, now), Why: turns.ExplainWait(&w, now),
		}
	}
	t := table{
		columns: "{{.Name}}\t{{.User}}\t{{.Wants}}\t{{.Waited}}\t{{.Room}}\t{{.Why}}",
		quiet:   "{{.Name}}",
		titles: titles{"Position": "POSITION", "Name": "NAME", "ID": "CONTAINER ID", "User": "USER", "Wants": "WANTS", "Waited": "WAITED",
			"Room": "ROOM", "Why": "WHY IT WAITS"},
	}
	return write(a.Stdout, t, o, rows)
}

func (c *connection) queue(ctx context.Context) (line []protocol.Waiting, err error) {
	err = c.get(ctx, protocol.PathQueue, nil, &line)
	return line, err
}

// roomWords returns when there should be room: "now", "~14:20", or "-" if that is not known.
func roomWords(at *time.Time, now time.Time) string {
	switch {
	case at == nil:
		return "-"
	case !at.After(now):
		return "now"
	}
	return "~" + turns.FormatClock(*at, now)
}

func newQueueFirst(a *app) *cobra.Command {
	all := false
	c := &cobra.Command{
		Use:   "first [OPTIONS] NAME",
		Short: "Put a waiting container before the others of its owner",
		Long: "Put a waiting container before the others of its owner. Administrators can put it before\n" +
			"those of all users.",
		Example:           "  ddocker queue first sweep",
		Args:              named(1, 1, 1),
		ValidArgsFunction: a.completeNames(1, waitingNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			query := url.Values{}
			if all {
				query.Set("all", "1")
			}
			if _, err := cluster.read(c.Context(), http.MethodPost, protocol.FillPath(protocol.PathQueueFirst, args[0]), query, nil); err != nil {
				return err
			}
			fmt.Fprintln(a.Stdout, args[0])
			return nil
		},
	}
	c.Flags().BoolVar(&all, "all", false, "Before the containers of all users (administrators only)")
	return c
}

func waitingNames(ctx context.Context, c *connection) ([]string, error) {
	line, err := c.queue(ctx)
	var names []string
	for _, w := range line {
		names = append(names, w.Name)
	}
	return names, err
}
