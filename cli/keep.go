package cli

import (
	"context"
	"errors"
	"fmt"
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

func newKeep(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "keep NAME [NAME...] [TIME]",
		Short: "Say that a container is needed, so that it need not make way",
		Long: "Say that a running container, or all running members of a job, are needed. Their sleep and their time count anew, " +
			"and a notice to make way is taken back. With a TIME from 1m to 30d, neither counts for at least that long.\n\n" +
			"Others see how often a container was kept. Keeping does not help a container that is spare or beyond its owner's share.",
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
			cluster, err := a.connect()
			if err != nil {
				return err
			}
			return a.each(c.Context(), names, func(name string) error { return a.keep(c.Context(), cluster, name, query) })
		},
	}
}

func (a *app) keep(ctx context.Context, cluster *connection, name string, query url.Values) error {
	var s protocol.Standing
	err := cluster.decode(ctx, http.MethodPost, protocol.FillPath(protocol.PathKeep, name), query, &s)
	if refusalKind(err) == protocol.KindNoRoute {
		return errors.New("the agent is too old for keep, and a cluster with such a host stops no container for others: " + adviseUpgrade)
	} else if err != nil {
		return err
	}
	now := time.Now()
	says := "Kept " + name
	if !s.KeptUntil.IsZero() {
		says += " until " + turns.FormatClock(s.KeptUntil, now)
	}
	if says += ". " + turns.ExplainOutlook(&s, name, now); s.Exempt != "" {
		says = name + " needs no keeping, and is never stopped for others: " + turns.DescribeExemption(s.Exempt) + "."
	}
	fmt.Fprintln(a.Stdout, oneLine(strings.TrimSpace(says)))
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
