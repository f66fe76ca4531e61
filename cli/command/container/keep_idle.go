package container

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// keptRow is the outcome of a keep, as templates and --format json see it.
type keptRow struct {
	Name, Message string
	KeptCount     int
	IsExempt      bool // it is never preempted
	table.PreemptionFields
}

// NewKeep returns the command "ddocker keep".
func NewKeep(a *command.App) *cobra.Command {
	l := &table.Listing{}
	c := &cobra.Command{
		Use:   "keep [OPTIONS] NAME [NAME...] [TIME]",
		Short: "Keep an idle or long-running container from being preempted",
		Long: "Reset the idle time and running time of a container, or of a job's running members, and cancel a pending preemption. " +
			"With a TIME from 1m to 30d, neither causes a preemption for that long. Other users see how often you keep.\n\n" +
			"A container can still be preempted if it is spare or its owner is over quota, and a job still ends at its --time-limit.",
		Example:           "  ddocker keep nb\n  ddocker keep nb train 8h",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, keepableNames),
		RunE: func(c *cobra.Command, names []string) error {
			names, query, err := cutKeepTime(names)
			if err != nil {
				return err
			}
			if err := table.Write(io.Discard, table.Layout{}, *l, []keptRow(nil)); err != nil { // a bad template must change nothing
				return err
			}
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			return a.Each(c.Context(), names, func(name string) error { return runKeep(c.Context(), a, cluster, name, query, *l) })
		},
	}
	c.Flags().StringVar(&l.Format, "format", "", "Format output: 'json', or a Go template")
	return c
}

// bareNumber matches a time without its unit.
var bareNumber = regexp.MustCompile(`^[0-9]{1,3}(\.[0-9]+)?$`)

// cutKeepTime returns the names among the arguments, and a query with the time that may follow them.
func cutKeepTime(args []string) (names []string, query url.Values, err error) {
	names, last := args[:len(args)-1], args[len(args)-1]
	_, isTime := protocol.ParseDuration(last)

	switch {
	case len(names) > 0 && bareNumber.MatchString(last):
		return nil, nil, fmt.Errorf("the time %s lacks a unit: write %[1]sm, %[1]sh or %[1]sd", last)
	case len(names) > 0 && isTime:
		last, err = syntax.RespellTime(last)
		return names, url.Values{"for": {last}}, err
	}
	return args, nil, nil
}

func runKeep(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string, query url.Values, l table.Listing) error {
	var s protocol.Standing
	err := cluster.Decode(ctx, http.MethodPost, protocol.FillPath(protocol.PathKeep, name), query, &s)
	if err != nil {
		return err
	}
	now := time.Now()
	says := "Kept " + name
	if !s.KeptUntil.IsZero() {
		says += " until " + queuetext.FormatClock(s.KeptUntil, now)
	}
	if says += ". " + queuetext.ExplainOutlook(&s, name, now); s.Exempt != "" {
		says = name + " does not need to be kept: it is never preempted, because " + queuetext.DescribeExemption(s.Exempt) + "."
	}
	says = strings.TrimSpace(says) + " " + queuetext.ExplainLimit(s.RunLimit, name, now)
	if says = console.OneLine(strings.TrimSpace(says)); !l.IsPlain() {
		return table.Write(a.Stdout, table.Layout{}, l, []keptRow{{name, says, s.Kept, s.Exempt != "", table.NewPreemptionFields(&s, nil)}})
	}
	fmt.Fprintln(a.Stdout, says)
	return nil
}

// keepableNames returns the names of the containers and jobs that run.
func keepableNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	names, err := completion.RunningNames(ctx, c)
	all, _ := c.Jobs(ctx, protocol.JobQuery{Live: true}) // the containers alone still help
	for _, j := range all {
		if j.Runs > 0 && j.Size()+j.Nodes > 1 {
			names = append(names, j.Name)
		}
	}
	return names, err
}
