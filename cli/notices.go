package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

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

func newNotices(a *app) *cobra.Command {
	var l listing
	c := &cobra.Command{
		Use:               "notices [OPTIONS]",
		Short:             "List your notices: preemptions, finished jobs, failures",
		Example:           "  ddocker notices --format json",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.listNotices(c.Context(), l) },
	}
	l.formatFlag(c)
	return c
}

func (a *app) listNotices(ctx context.Context, l listing) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var list []protocol.Notice
	if err := cluster.get(ctx, protocol.PathNotices, nil, &list); refusalKind(err) == protocol.KindNoRoute {
		return errors.New("the agent is too old for notices: " + adviseUpgrade)
	} else if err != nil {
		return err
	}
	rows := make([]noticeRow, len(list))
	for i, n := range list {
		rows[i] = noticeRow{
			ID: n.ID, Event: string(n.Event), Age: strings.ToLower(units.HumanDuration(time.Since(n.At))), Text: n.Text,
			Container: n.Container, Job: n.Job, Host: n.Host, CreatedTime: n.At, DueTime: n.Due, CanKeep: n.Keep,
		}
	}
	return write(a.Stdout, table{
		columns: "{{.Age}}\t{{.Text}}",
		titles:  titles{"Text": "NOTICE"},
		screen:  []column{{title: "AGE", cell: "{{.Age}}"}, {title: "NOTICE", cell: "{{.Text}}", prose: true}},
	}, l, rows)
}

// takesNotices reports whether a person has typed the command, and reads what stands below its output.
func (a *app) takesNotices(c *cobra.Command) bool {
	if c == nil || !isTerminal(a.Stderr) || !isTerminal(a.Stdout) || a.Getenv("DDOCKER_NOTICES") == "off" {
		return false
	}
	for ; c != nil; c = c.Parent() {
		if c.Hidden || slices.Contains(a.Extra, c) {
			return false
		}
	}
	return true
}

// connectAgain returns a connection to the agent that the command has reached, if any. It starts no further ssh.
func (a *app) connectAgain() (*connection, bool) {
	reached := a.reached.Load()
	if reached == nil {
		return nil, false
	}
	reached.endLogins.Store(true)
	return &connection{http: &http.Client{Transport: reached.transport}, name: userAgent(a.Version)}, true
}

// showNotices prints the user's new notices after a command. It asks only an agent that the command has reached, and
// is silent about every failure. Stopped is a container of which the user has just read that it has made way, or "".
func (a *app) showNotices(ctx context.Context, c *cobra.Command, stopped string) {
	if ctx.Err() != nil || !a.takesNotices(c) {
		return
	}
	cluster, ok := a.connectAgain()
	if !ok {
		return
	}
	asking, cancel := context.WithTimeout(ctx, cmp.Or(a.noticeTime, noticeTime))
	defer cancel()
	var list []protocol.Notice
	if cluster.get(asking, protocol.PathUnseen, nil, &list) != nil || len(list) == 0 {
		return
	}
	_, told := formatNotices(list, time.Now())
	lines, _ := formatNotices(slices.DeleteFunc(list, func(n protocol.Notice) bool { return n.Event == protocol.NoticeMadeWay && n.Container == stopped }), time.Now())
	if c.Name() != "notices" { // it has listed them
		fmt.Fprint(a.Stderr, lines)
	}
	body, _ := json.Marshal(told) // strings always encode
	telling, cancel := context.WithTimeout(ctx, cmp.Or(a.noticeTime, noticeTime))
	defer cancel()
	cluster.read(telling, http.MethodPost, protocol.PathUnseen, nil, body) // otherwise they are shown once more
}

// formatNotices returns the lines for a list that has the oldest first, and the IDs of those that are done with. It
// prefers warnings of a stop, and then the newest. The others are counted.
func formatNotices(list []protocol.Notice, now time.Time) (lines string, told []string) {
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
		fmt.Fprintf(&b, "! %s: see \"ddocker notices\"\n", count(more, "more notice"))
		list = list[more:]
	}
	for _, n := range list {
		age := ""
		if n.User != "" && n.Due.IsZero() && now.Sub(n.At) >= freshTime {
			age = strings.ToLower(units.HumanDuration(now.Sub(n.At))) + " ago: "
		}
		fmt.Fprintf(&b, "! %s%s\n", age, oneLine(n.Text))
	}
	return b.String(), told
}
