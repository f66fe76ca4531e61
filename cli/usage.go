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
		Short: "Show who held GPUs for how long, and how much they worked",
		Long: "Show who held GPUs for how long, in the last seven days or up to a year back.\n\n" +
			"AT WORK is the part of the held time in which a kernel ran. WAITED is the time that\n" +
			"containers stood in line, added up. ASLEEP is the GPU-hours of containers that did no work.\n" +
			"Dates and days are those of this machine's time zone.\n\n" +
			"Templates for --format can use .User .Model .Host .Day .Hours .AtWork .Waited .Free .Asleep, and\n" +
			"the numbers .HeldHours .MeasuredHours .WorkedHours .WaitedHours .FreeHours .AsleepHours.",
		Example: "  ddocker usage --since 30d --by model\n" +
			"  ddocker usage --since 2026-11 --until 2026-12 --by day,user --format csv",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.gpuHours(c.Context(), r, *o) },
	}
	c.Flags().StringVar(&r.Since, "since", "", "Begin then: 12h or 30d (ago), or a date such as 2006-01-02 (default: seven days before the end)")
	c.Flags().StringVar(&r.Until, "until", "", "End before then, written like --since (default: now)")
	c.Flags().StringSliceVar(&r.By, "by", nil, "One row for each user (the default), model, host or day; several with commas")
	c.Flags().StringVarP(&r.User, "user", "u", "", "Count only this user")
	c.Flags().StringVar(&o.format, "format", "", "Format output: 'table', 'table TEMPLATE' (with column headers), 'csv', 'json', or a Go template of a row")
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
		return errors.New("the agent is an older ddocker, which counts no usage: upgrade it, or ask another host with -H")
	} else if err != nil {
		return err
	}
	for _, m := range answer.Missing {
		fmt.Fprintf(a.Stderr, "WARNING: hours may be missing: host %s %s\n", oneLine(m.Host), oneLine(m.Why))
	}
	rows := hours.Table(&answer, groups)
	if len(rows) == 0 && len(answer.Missing) == 0 {
		fmt.Fprintf(a.Stderr, "Nothing was counted for %s in this period: try an earlier --since\n", firstOf(r.User, "anybody"))
	}
	if o.format == "csv" {
		return hours.WriteCSV(a.Stdout, groups, rows)
	}
	t := table{
		columns: "{{." + strings.Join(groups, "}}\t{{.") + "}}\t{{.Hours}}\t{{.AtWork}}\t{{.Waited}}",
		titles: titles{"User": "USER", "Model": "MODEL", "Host": "HOST", "Day": "DAY", "Hours": "GPU-HOURS", "AtWork": "AT WORK", "Waited": "WAITED", "Free": "FREE",
			"HeldHours": "HELD", "MeasuredHours": "MEASURED", "WorkedHours": "WORKED", "WaitedHours": "WAITED", "FreeHours": "FREE",
			"Asleep": "ASLEEP", "AsleepHours": "ASLEEP"},
	}
	if !slices.Contains(groups, "User") && r.User == "" {
		t.columns += "\t{{.Free}}"
	}
	t.columns += "\t{{.Asleep}}"
	return write(a.Stdout, t, o, rows)
}
