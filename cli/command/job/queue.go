package job

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// WaitingRow is one queued container as templates and --format json see it.
type WaitingRow struct {
	Name, ID, User, Wants, Waited, Room, Why string
	Position                                 int
	Account                                  string `json:",omitempty"`

	FullID        string
	QueuedTime    time.Time
	WaitedSeconds int64
	StartTime     *time.Time // an estimate
	// Nodes is the number of members of a multi-node job. The size is that of each.
	Nodes int
	table.SizeFields
	IsOverQuota, IsSpare bool
	Preempts             []string          // the names of the containers that are preempted for it
	Blocked              *protocol.Blocked `json:",omitempty"`
	NeedsHelp            bool              `json:",omitempty"`
}

// NewQueue returns the command "ddocker queue".
func NewQueue(a *command.App) *cobra.Command {
	o, wanted := &table.Listing{}, &table.Selection{}
	c := &cobra.Command{
		Use:   "queue [OPTIONS]",
		Short: "List the queued containers in order",
		Long: "List the containers that wait for free resources. Each starts by itself when it can.\n\n" +
			"The user whose containers have the fewest GPUs goes first, and among equals the container\n" +
			"that has waited longest. After a day in the queue, only the waiting time counts.\n" +
			"Spare containers and those over their owner's quota come last.\n\n" +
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
				return syntax.RunGroup(c, args)
			}
			return runQueue(c.Context(), a, *o, wanted)
		},
	}
	o.Flags(c, "Only display names")
	o.TruncFlag(c)
	wanted.AddOwnerFlags(c, "containers")
	table.AddFilters(c, "queued containers", wanted.ByName(), wanted.ByUser()) // they have no host yet
	c.AddCommand(newQueueFirst(a))
	return c
}

// isListWord reports whether an argument is a subcommand with which other programs list things.
func isListWord(arg string) bool { return arg == "ls" || arg == "list" }

// NewWaitingRow returns the row of a container in "ddocker queue".
func NewWaitingRow(w *protocol.Waiting, position int, words queuetext.Words, now time.Time) WaitingRow {
	row := WaitingRow{
		Name: w.Name, ID: table.ShortID(w.ID), User: table.Dash(w.User), Account: w.Account, Wants: words.Resources(w.Wants), Position: position,
		Waited: units.HumanDuration(now.Sub(w.Since)), Room: container.FitTimeWords(w.FitsAt, now), Why: noteBlocked(words.ExplainWait(w, now), w.Blocked), Blocked: w.Blocked, NeedsHelp: w.NeedsHelp,
		FullID: w.ID, QueuedTime: w.Since, WaitedSeconds: int64(max(0, now.Sub(w.Since)).Seconds()), StartTime: w.FitsAt,
		Nodes: w.Nodes, SizeFields: table.NewSizeFields(w.Size), Preempts: []string{},
	}
	if is := w.Prospect; is != nil {
		row.IsOverQuota, row.IsSpare = is.OverQuota, is.Spare
		for _, one := range is.Leaving {
			row.Preempts = append(row.Preempts, table.Dash(one.Name))
		}
	}
	return row
}

func runQueue(ctx context.Context, a *command.App, o table.Listing, wanted *table.Selection) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	if err := wanted.Resolve(ctx, cluster); err != nil {
		return err
	}
	queue, err := cluster.Queue(ctx)
	if err != nil {
		return err
	}
	var rows []WaitingRow
	now, isBrief := time.Now(), o.FitsTo(a.Stdout) > 0
	for i, w := range queue {
		if !wanted.HasOwner(w.User, w.Account) || !wanted.HasName(w.Name) {
			continue
		}
		row := NewWaitingRow(&w, i+1, o.Words(a.Stdout), now)
		if isBrief {
			row.Waited = table.BriefAges(row.Waited)
		}
		rows = append(rows, row)
	}
	t := table.Layout{
		Columns: "{{.Name}}\t{{.User}}\t{{.Wants}}\t{{.Waited}}\t{{.Room}}\t{{.Why}}",
		Quiet:   "{{.Name}}",
		Screen: []table.Column{
			{Title: "#", Cell: "{{.Position}}"},
			{Title: "NAME", Cell: "{{.Name}}"},
			{Title: "USER", Cell: "{{.User}}", Drop: 1},
			table.AccountColumn,
			{Title: "WANTS", Cell: "{{.Wants}}", Cut: 28, Drop: 2},
			{Title: "WAITED", Cell: "{{.Waited}}", Drop: 4},
			{Title: "STARTS", Cell: "{{.Room}}", Drop: 3, Optional: true},
			{Title: "WHY IT WAITS", Cell: "{{.Why}}", Prose: true},
		},
		Titles: table.Titles{"Position": "POSITION", "Name": "NAME", "ID": "CONTAINER ID", "User": "USER", "Account": "ACCOUNT", "Wants": "WANTS", "Waited": "WAITED",
			"Room": "ROOM", "Why": "WHY IT WAITS"},
	}
	table.AddAccounts(&t, rows, func(r WaitingRow) string { return r.Account })
	if o.Format == "" && !o.Quiet && slices.ContainsFunc(rows, func(r WaitingRow) bool { return r.Blocked != nil }) {
		defer tellBlockedNow(ctx, a, cluster, needsAdvice)
	}
	return table.Write(a.Stdout, t, o, rows)
}

func newQueueFirst(a *command.App) *cobra.Command {
	all := false
	c := &cobra.Command{
		Use:   "first [OPTIONS] NAME",
		Short: "Move a queued container ahead of its owner's other containers",
		Long: "Move a queued container ahead of its owner's other containers. With --all, an administrator\n" +
			"can move it to the front of the whole queue.",
		Example:           "  ddocker queue first train",
		Args:              syntax.Named(1, 1, 1),
		ValidArgsFunction: completion.Names(a, 1, waitingNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			query := url.Values{}
			if all {
				query.Set("all", "1")
			}
			if _, err := cluster.Read(c.Context(), http.MethodPost, protocol.FillPath(protocol.PathQueueFirst, args[0]), query, nil); err != nil {
				return err
			}
			fmt.Fprintln(a.Stdout, args[0])
			return nil
		},
	}
	c.Flags().BoolVar(&all, "all", false, "Move it ahead of all users' containers (administrators only)")
	return c
}

func waitingNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	queue, err := c.Queue(ctx)
	var names []string
	for _, w := range queue {
		names = append(names, w.Name)
	}
	return names, err
}
