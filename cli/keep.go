package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// lengthOfTime matches an argument such as 90m, 8h or 1d12h.
var lengthOfTime = regexp.MustCompile(`^(?i)([0-9]+(\.[0-9]+)?[dhms])+$`)

// bareNumber matches such an argument without its unit.
var bareNumber = regexp.MustCompile(`^[0-9]{1,3}(\.[0-9]+)?$`)

// keptRow is the outcome of a keep, as templates and --format json see it.
type keptRow struct {
	Name, Message string
	KeptCount     int
	IsExempt      bool // it is never preempted
	preemptionFields
}

func newKeep(a *app) *cobra.Command {
	l := &listing{}
	c := &cobra.Command{
		Use:   "keep [OPTIONS] NAME [NAME...] [TIME]",
		Short: "Keep an idle or long-running container from being preempted",
		Long: "Say that you still need a running container, or all running members of a job. This resets the idle time and the " +
			"time limit, and cancels a pending preemption. With a TIME from 1m to 30d, the container is not preempted for either " +
			"reason for at least that long.\n\n" +
			"Other users see how often a container was kept. A container that is spare, or over its owner's GPU quota, can be preempted anyway.",
		Example:           "  ddocker keep nb\n  ddocker keep nb train 8h",
		Args:              named(1, -1, -1),
		ValidArgsFunction: a.completeNames(0, keepableNames),
		RunE: func(c *cobra.Command, names []string) error {
			query := url.Values{}
			if last := len(names) - 1; last > 0 && lengthOfTime.MatchString(names[last]) {
				query.Set("for", names[last])
				names = names[:last]
			} else if last > 0 && bareNumber.MatchString(names[last]) {
				return fmt.Errorf("the time %s lacks a unit: write %[1]sm, %[1]sh or %[1]sd", names[last])
			}
			if err := write(io.Discard, table{}, *l, []keptRow(nil)); err != nil { // a bad template must change nothing
				return err
			}
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			return a.each(c.Context(), names, func(name string) error { return a.keep(c.Context(), cluster, name, query, *l) })
		},
	}
	c.Flags().StringVar(&l.format, "format", "", "Format output: 'json', or a Go template")
	return c
}

func (a *app) keep(ctx context.Context, cluster *connection, name string, query url.Values, l listing) error {
	var s protocol.Standing
	err := cluster.decode(ctx, http.MethodPost, protocol.FillPath(protocol.PathKeep, name), query, &s)
	if refusalKind(err) == protocol.KindNoRoute {
		return errors.New("the agent is too old for keep, and a cluster with such a host preempts no container: " + adviseUpgrade)
	} else if err != nil {
		return err
	}
	now := time.Now()
	says := "Kept " + name
	if !s.KeptUntil.IsZero() {
		says += " until " + turns.FormatClock(s.KeptUntil, now)
	}
	if says += ". " + turns.ExplainOutlook(&s, name, now); s.Exempt != "" {
		says = name + " does not need to be kept: it is never preempted, because " + turns.DescribeExemption(s.Exempt) + "."
	}
	if says = oneLine(strings.TrimSpace(says)); !l.isPlain() {
		return write(a.Stdout, table{}, l, []keptRow{{name, says, s.Kept, s.Exempt != "", newPreemptionFields(&s, nil)}})
	}
	fmt.Fprintln(a.Stdout, says)
	return nil
}

// keepableNames returns the names of the containers and jobs that run.
func keepableNames(ctx context.Context, c *connection) ([]string, error) {
	names, err := runningNames(ctx, c)
	all, _ := c.jobs(ctx) // an older agent has none
	for _, j := range all {
		if j.Runs > 0 && j.Size()+j.Nodes > 1 {
			names = append(names, j.Name)
		}
	}
	return names, err
}
