package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// waitingRow is one queued container as templates and --format json see it.
type waitingRow struct {
	Name, ID, User, Wants, Waited, Room, Why string
	Position                                 int
	Account                                  string `json:",omitempty"`

	FullID        string
	QueuedTime    time.Time
	WaitedSeconds int64
	StartTime     *time.Time // an estimate
	// Nodes is the number of members of a multi-node job. The size is that of each.
	Nodes int
	sizeFields
	IsOverQuota, IsSpare bool
	Preempts             []string          // the names of the containers that are preempted for it
	Blocked              *protocol.Blocked `json:",omitempty"`
}

func newQueue(a *app) *cobra.Command {
	o, owner := &listing{}, &ownerFlags{}
	c := &cobra.Command{
		Use:   "queue [OPTIONS]",
		Short: "List the queued containers, the next one first",
		Long: "List the containers that wait for free resources. Each starts by itself when it can.\n\n" +
			"The user whose containers have the fewest GPUs goes first, and among equals the container\n" +
			"that has waited longest. After a day in the queue, only the waiting time counts. In a\n" +
			"cluster with limits, spare containers and those over their owner's quota come last.\n\n" +
			"STARTS (ROOM in a pipe) is the estimated start: when other containers are preempted, or\n" +
			"when they reach their --time. \"ddocker why NAME\" explains more.\n\n" +
			"On a terminal the table is fitted to the width. --no-trunc shows all columns in full.\n\n" +
			"Templates for --format can use the fields that --format json shows, such as .Position\n" +
			".Name .User .Wants .Waited .Why.",
		Example:           "  ddocker queue\n  ddocker queue --mine\n  ddocker queue first train",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && !isListWord(args[0]) {
				return runGroup(c, args)
			}
			return a.queue(c.Context(), *o, owner)
		},
	}
	o.flags(c, "Only display names")
	o.truncFlag(c)
	owner.addWithFilter(c, "containers")
	c.AddCommand(newQueueFirst(a))
	return c
}

// isListWord reports whether an argument is a subcommand with which other programs list things.
func isListWord(arg string) bool { return arg == "ls" || arg == "list" }

func newWaitingRow(w *protocol.Waiting, position int, words turns.Words, now time.Time) waitingRow {
	row := waitingRow{
		Name: w.Name, ID: shortID(w.ID), User: dash(w.User), Account: w.Account, Wants: w.Wants, Position: position,
		Waited: units.HumanDuration(now.Sub(w.Since)), Room: roomWords(w.Room, now), Why: noteBlocked(words.ExplainWait(w, now), w.Blocked), Blocked: w.Blocked,
		FullID: w.ID, QueuedTime: w.Since, WaitedSeconds: int64(max(0, now.Sub(w.Since)).Seconds()), StartTime: w.Room,
		Nodes: w.Nodes, sizeFields: newSizeFields(w.Size), Preempts: []string{},
	}
	if is := w.Prospect; is != nil {
		row.IsOverQuota, row.IsSpare = is.Beyond, is.Spare
		for _, one := range is.Leaving {
			row.Preempts = append(row.Preempts, dash(one.Name))
		}
	}
	return row
}

func (a *app) queue(ctx context.Context, o listing, owner *ownerFlags) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	user, err := owner.choose(ctx, cluster)
	if err != nil {
		return err
	}
	line, err := cluster.queue(ctx)
	if err != nil {
		return err
	}
	var rows []waitingRow
	now, isBrief := time.Now(), o.fitsTo(a.Stdout) > 0
	for i, w := range line {
		if !owner.selects(user, w.User, w.Account) {
			continue
		}
		row := newWaitingRow(&w, i+1, o.words(a.Stdout), now)
		if isBrief {
			row.Waited = briefAges(row.Waited)
		}
		rows = append(rows, row)
	}
	t := table{
		columns: "{{.Name}}\t{{.User}}\t{{.Wants}}\t{{.Waited}}\t{{.Room}}\t{{.Why}}",
		quiet:   "{{.Name}}",
		screen: []column{
			{title: "#", cell: "{{.Position}}"},
			{title: "NAME", cell: "{{.Name}}"},
			{title: "USER", cell: "{{.User}}", drop: 1},
			accountColumn,
			{title: "WANTS", cell: "{{.Wants}}", cut: 28, drop: 2},
			{title: "WAITED", cell: "{{.Waited}}", drop: 4},
			{title: "STARTS", cell: "{{.Room}}", drop: 3, optional: true},
			{title: "WHY IT WAITS", cell: "{{.Why}}", prose: true},
		},
		titles: titles{"Position": "POSITION", "Name": "NAME", "ID": "CONTAINER ID", "User": "USER", "Account": "ACCOUNT", "Wants": "WANTS", "Waited": "WAITED",
			"Room": "ROOM", "Why": "WHY IT WAITS"},
	}
	addAccounts(&t, rows, func(r waitingRow) string { return r.Account })
	if o.format == "" && !o.quiet && slices.ContainsFunc(rows, func(r waitingRow) bool { return r.Blocked != nil }) {
		defer a.tellBlockedNow(ctx, cluster, needsAdvice)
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
		Short: "Move a queued container ahead of its owner's other containers",
		Long: "Move a queued container ahead of its owner's other containers. With --all, an administrator\n" +
			"can move it to the front of the whole queue.",
		Example:           "  ddocker queue first train",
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
	c.Flags().BoolVar(&all, "all", false, "Move it ahead of all users' containers (administrators only)")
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
