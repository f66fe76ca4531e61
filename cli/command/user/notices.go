package user

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

const (
	// noticeTime bounds each of the two requests for notices. The second is only made if there are any.
	noticeTime = 400 * time.Millisecond
	// maxNoticeLines is how many notices are shown under one command.
	maxNoticeLines = 5
	// freshTime is the age from which a notice is shown with it.
	freshTime = 10 * time.Minute
)

// noticeRow is one notice, as templates and --format json see it.
type noticeRow struct {
	ID, Event, Age, Text string
	Container, Job, Host string `json:",omitempty"`
	CreatedTime          time.Time
	DueTime              time.Time `json:",omitzero"`
	CanKeep              bool
}

// NewNotices returns the command "ddocker notices".
func NewNotices(a *command.App) *cobra.Command {
	var l table.Listing
	c := &cobra.Command{
		Use:               "notices [OPTIONS]",
		Short:             "List your notices: preemptions, finished jobs, failures",
		Example:           "  ddocker notices --format json",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return listNotices(c.Context(), a, l) },
	}
	l.FormatFlag(c)
	return c
}

func listNotices(ctx context.Context, a *command.App, l table.Listing) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var list []protocol.Notice
	if err := cluster.Get(ctx, protocol.PathNotices, nil, &list); err != nil {
		return err
	}
	rows := make([]noticeRow, len(list))
	for i, n := range list {
		rows[i] = noticeRow{
			ID: n.ID, Event: string(n.Event), Age: strings.ToLower(units.HumanDuration(time.Since(n.At))), Text: n.Text,
			Container: n.Container, Job: n.Job, Host: n.Host, CreatedTime: n.At, DueTime: n.Due, CanKeep: n.Keep,
		}
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.Age}}\t{{.Text}}",
		Titles:  table.Titles{"Text": "NOTICE"},
		Screen:  []table.Column{{Title: "AGE", Cell: "{{.Age}}"}, {Title: "NOTICE", Cell: "{{.Text}}", Prose: true}},
	}, l, rows)
}

// takesNotices reports whether a person has typed the command, and reads what stands below its output.
func takesNotices(a *command.App, c *cobra.Command) bool {
	if c == nil || !console.IsTerminal(a.Stderr) || !console.IsTerminal(a.Stdout) || a.Getenv("DDOCKER_NOTICES") == "off" {
		return false
	}
	for ; c != nil; c = c.Parent() {
		if c.Hidden || slices.Contains(a.Extra, c) {
			return false
		}
	}
	return true
}

// ShowNotices prints the user's new notices after a command. It asks only an agent that the command has reached, and
// is silent about every failure. Stopped is a container of which the user has just read that it has been preempted, or "".
func ShowNotices(ctx context.Context, a *command.App, c *cobra.Command, stopped string) {
	if ctx.Err() != nil || !takesNotices(a, c) {
		return
	}
	cluster, ok := a.ConnectAgain()
	if !ok {
		return
	}
	asking, cancel := context.WithTimeout(ctx, cmp.Or(a.NoticeTime, noticeTime))
	defer cancel()
	var list []protocol.Notice
	if cluster.Get(asking, protocol.PathUnseen, nil, &list) != nil || len(list) == 0 {
		return
	}
	_, told := formatNotices(list, time.Now(), 0)
	list = slices.DeleteFunc(list, func(n protocol.Notice) bool { return n.Event == protocol.NoticePreempted && n.Container == stopped })
	lines, _ := formatNotices(list, time.Now(), console.TerminalWidth(a.Stderr))
	if c.Name() != "notices" { // it has listed them
		fmt.Fprint(a.Stderr, lines)
	}
	body, _ := json.Marshal(told) // strings always encode
	telling, cancel := context.WithTimeout(ctx, cmp.Or(a.NoticeTime, noticeTime))
	defer cancel()
	cluster.Read(telling, http.MethodPost, protocol.PathUnseen, nil, body) // otherwise they are shown once more
}

// formatNotices returns the lines for a list that has the oldest first, and the IDs of those that are done with. It
// prefers warnings of a stop, and then the newest. The others are counted.
func formatNotices(list []protocol.Notice, now time.Time, width int) (lines string, told []string) {
	var warnings, others []protocol.Notice
	for _, n := range list {
		if told = append(told, n.ID); n.Event.WarnsOfStop() {
			warnings = append(warnings, n)
		} else {
			others = append(others, n)
		}
	}
	list = append(others, warnings...)
	var b strings.Builder
	if more := len(list) - maxNoticeLines; more > 0 {
		fmt.Fprintf(&b, "! %s: see \"ddocker notices\"\n", console.Count(more, "more notice"))
		list = list[more:]
	}
	for _, n := range list {
		age := ""
		if n.User != "" && n.Due.IsZero() && now.Sub(n.At) >= freshTime {
			age = strings.ToLower(units.HumanDuration(now.Sub(n.At))) + " ago: "
		}
		fmt.Fprintln(&b, table.FoldAfter("! ", age+console.OneLine(n.Text), width))
	}
	return b.String(), told
}
