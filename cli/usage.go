package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/hours"
	"ddocker/protocol"
)

func newUsage(a *app) *cobra.Command {
	r, o := &hours.Request{}, &listing{}
	c := &cobra.Command{
		Use:   "usage [OPTIONS]",
		Short: "Show GPU-hours by user, model, host or day",
		Long: "Show who held GPUs for how long, in the last seven days or up to a year back.\n\n" +
			"AT WORK is the part of that time in which the GPU was computing. WAITED is the total time that containers spent in the queue. " +
			"IDLE (ASLEEP in a pipe) is the GPU-hours of idle containers. Dates are in this machine's time zone.\n\n" +
			"Templates for --format can use .User .Model .Host .Day .Hours .AtWork .Waited .Free .Asleep, and " +
			"the numbers .HeldHours .MeasuredHours .WorkedHours .WaitedHours .FreeHours .AsleepHours.",
		Example: "  ddocker usage --since 30d --by model\n" +
			"  ddocker usage --since 2026-11 --until 2026-12 --by day,user --format csv",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.gpuHours(c.Context(), r, *o) },
	}
	c.Flags().StringVar(&r.Since, "since", "", "Start of the period: 12h or 30d (ago), or 2006-01-02 (default: 7 days before its end)")
	c.Flags().StringVar(&r.Until, "until", "", "End of the period, written like --since (default: now)")
	c.Flags().StringSliceVar(&r.By, "by", nil, "Group by user (default), model, host or day; combine with commas")
	c.Flags().StringVarP(&r.User, "user", "u", "", "Count only this user")
	c.Flags().StringVar(&o.format, "format", "", "Format output: 'table', 'table TEMPLATE', 'csv', 'json', or a Go template")
	c.RegisterFlagCompletionFunc("by", cobra.FixedCompletions([]string{"user", "model", "host", "day"}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (a *app) gpuHours(ctx context.Context, r *hours.Request, o listing) error {
	groups, err := r.Groups()
	if err != nil {
		return err
	}
	query, err := r.Query(groups, time.Now())
	if err != nil {
		return err
	}
	if !strings.Contains(o.format, "{{") {
		if o.format = strings.ToLower(o.format); !slices.Contains([]string{"", "table", "csv", "json"}, o.format) {
			return fmt.Errorf("invalid --format %q: use table, csv, json or a Go template", o.format)
		}
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var answer protocol.Usage
	if err := cluster.get(ctx, protocol.PathUsage, query, &answer); errdefs.IsNotFound(err) {
		return errors.New("the agent is an older ddocker that does not record usage: upgrade it, or ask another host with -H")
	} else if err != nil {
		return err
	}
	for _, m := range answer.Missing {
		fmt.Fprintf(a.Stderr, "WARNING: GPU-hours may be missing: host %s %s\n", oneLine(m.Host), oneLine(m.Why))
	}
	rows := hours.Table(&answer, groups)
	if len(rows) == 0 && len(answer.Missing) == 0 {
		fmt.Fprintf(a.Stderr, "No usage was recorded for %s in this period: try an earlier --since\n", firstOf(r.User, "any user"))
	}
	if o.format == "csv" {
		return hours.WriteCSV(a.Stdout, groups, rows)
	}
	t := table{
		titles: titles{"User": "USER", "Model": "MODEL", "Host": "HOST", "Day": "DAY", "Hours": "GPU-HOURS", "AtWork": "AT WORK", "Waited": "WAITED", "Free": "FREE",
			"HeldHours": "HELD", "MeasuredHours": "MEASURED", "WorkedHours": "WORKED", "WaitedHours": "WAITED", "FreeHours": "FREE",
			"Asleep": "ASLEEP", "AsleepHours": "ASLEEP"},
	}
	fields := slices.Concat(groups, []string{"Hours", "AtWork", "Waited"})
	if !slices.Contains(groups, "User") && r.User == "" {
		fields = append(fields, "Free")
	}
	for _, field := range fields {
		t.columns += "{{." + field + "}}\t"
		t.screen = append(t.screen, column{title: t.titles[field], cell: "{{." + field + "}}"})
	}
	t.columns += "{{.Asleep}}"
	t.screen = append(t.screen, column{title: "IDLE", cell: "{{.Asleep}}"})
	return write(a.Stdout, t, o, rows)
}
