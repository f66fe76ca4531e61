package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

type smiOptions struct {
	table.Listing
	loop int // seconds; 0: once
	args []string
}

// NewSMI returns the command "ddocker smi".
func NewSMI(a *command.App) *cobra.Command {
	o := &smiOptions{}
	c := &cobra.Command{
		Use:   "nvidia-smi [OPTIONS] [HOST...] [-- ARGS]",
		Short: "Show GPU usage of hosts",
		Long: "Without arguments, list the GPUs of all hosts, one per line. With hosts, print the\n" +
			"output of nvidia-smi on each of them.\n\n" +
			"Memory is shown as used/total. CONTAINER is the container that holds the GPU, and OWNER\n" +
			"its user; \"pid N COMMAND\" is a process that uses the GPU without holding it. IDLE is how\n" +
			"long nothing has run on the GPU, counted at most from the container's start. REASON says\n" +
			"why a GPU is unavailable. A share is shown as used / granted: \"nb 5.1 / 8 GiB\".\n\n" +
			"On a terminal the table is fitted to the width. --no-trunc shows all columns in full.\n\n" +
			"ARGS are passed to nvidia-smi, on all hosts with GPUs if no host is named. Arguments\n" +
			"that change a GPU are refused.\n\n" +
			"With --format, the command always lists GPUs: those of the named hosts, or all.\n" +
			"Templates can use the fields that --format json shows, such as .UUID .State .IsFree.",
		Example: "  ddocker nvidia-smi -l 5\n" +
			"  ddocker nvidia-smi gpu1 gpu2\n" +
			"  ddocker nvidia-smi gpu1 -- -q -d MEMORY\n" +
			"  ddocker nvidia-smi --format '{{.Host}} {{.GPU}} {{.UUID}} {{.State}}'",
		Args:              syntax.Arguments(0, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.NodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			if dash := c.ArgsLenAtDash(); dash >= 0 {
				args, o.args = args[:dash:dash], args[dash:]
			}
			return runSMI(c.Context(), a, o, args)
		},
	}
	c.Flags().IntVarP(&o.loop, "loop", "l", 0, "Refresh at this interval in `seconds`, until Ctrl-C")
	o.FormatFlag(c)
	o.TruncFlag(c)
	return c
}

func runSMI(ctx context.Context, a *command.App, o *smiOptions, hosts []string) error {
	if o.loop < 0 {
		return fmt.Errorf("invalid --loop %d: write a number of seconds", o.loop)
	}
	if o.Format != "" && len(o.args) > 0 {
		return fmt.Errorf("--format is for the cluster's own table: it cannot be combined with arguments for nvidia-smi, %q", o.args)
	}
	if err := table.Write(io.Discard, gpuTable(), o.Listing, []GPURow{{}}); err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	show := func(w io.Writer) error { return writeGPUs(ctx, a, cluster, w, o.Listing, hosts) }
	if o.Format == "" && len(hosts)+len(o.args) > 0 {
		show = func(w io.Writer) error { return writeSMI(ctx, a, cluster, w, hosts, o.args) }
	}
	if o.loop == 0 {
		return show(a.Stdout)
	}
	return repeat(ctx, a, time.Duration(o.loop)*time.Second, show)
}

// writeSMI prints the output of nvidia-smi on each of the hosts, or on each host with a GPU if none
// is named.
func writeSMI(ctx context.Context, a *command.App, cluster *apiclient.Connection, w io.Writer, hosts, args []string) error {
	if len(hosts) == 0 {
		gpus, err := cluster.GPUs(ctx)
		if err != nil {
			return err
		}
		for _, g := range gpus {
			if !slices.Contains(hosts, g.Host) {
				hosts = append(hosts, g.Host)
			}
		}
		if len(hosts) == 0 {
			noGPUs(a)
		}
	}
	return a.Each(ctx, hosts, func(host string) error {
		text, err := cluster.Read(ctx, http.MethodGet, protocol.PathSMI, url.Values{"host": {host}, "arg": args}, nil)
		// Its output would name other users' programs, which the cluster's table leaves out.
		if refusal, is := errors.AsType[*apiclient.APIError](err); is && refusal.Status == http.StatusForbidden && len(args) == 0 {
			return writeGPUs(ctx, a, cluster, w, table.Listing{}, []string{host})
		}
		if err != nil {
			return err
		}
		if len(hosts) > 1 {
			fmt.Fprintln(w, host+":")
		}
		_, err = w.Write(text)
		return err
	})
}

// writeGPUs prints the cluster's table of GPUs, for these hosts or for all.
func writeGPUs(ctx context.Context, a *command.App, cluster *apiclient.Connection, w io.Writer, l table.Listing, hosts []string) error {
	gpus, err := cluster.GPUs(ctx)
	if err != nil {
		return err
	}
	rows := []GPURow{}
	t := gpuTable()
	for _, g := range gpus {
		if len(hosts) > 0 && !slices.Contains(hosts, g.Host) {
			continue
		}
		row := NewGPURow(&g)
		var below []GPURow
		if l.FitsTo(w) > 0 {
			row.Model, row.Idle = table.BriefModel(row.Model), table.BriefAges(row.Idle)
			if g.Used != nil {
				row.Memory = table.BriefMemory(*g.Used, g.Memory)
			}
			below = unfoldShares(&row, &g)
		}
		rows = append(append(rows, row), below...)
		if g.Reason != "" && !strings.Contains(t.Columns, "Reason") {
			t.Columns += "\t{{.Reason}}"
		}
	}
	if len(rows) == 0 {
		noGPUs(a)
		return nil
	}
	return table.Write(w, t, l, rows)
}

// unfoldShares returns a row for each share of a GPU, and takes them out of the GPU's own row.
func unfoldShares(row *GPURow, g *protocol.GPU) (rows []GPURow) {
	if len(g.Shares) == 0 {
		return nil
	}
	for _, s := range g.Shares {
		rows = append(rows, GPURow{Container: s.String(), Owner: ownerOf(&s.CardHolder)})
	}
	summary := console.Count(len(g.Shares), "share") + ", " + protocol.FormatGiB(g.FreeForShares) + " GiB free"
	row.Container, row.Owner = listGPUUsers(g, []string{summary}, []string{"-"})
	return rows
}

// ownerOf returns the account or owner of a GPU's container. The name is empty if the user may not see the container.
func ownerOf(c *protocol.CardHolder) string {
	if c.Name == "" {
		return "somebody"
	}
	return table.Dash(cmp.Or(c.Account, c.Owner))
}

func noGPUs(a *command.App) {
	fmt.Fprintln(a.Stderr, `no host has a GPU that both its driver and its Docker Engine report: see "ddocker nodes"`)
}

// repeat calls show at this interval until ctx ends, and prints the result. On a terminal, each
// result replaces the previous one.
func repeat(ctx context.Context, a *command.App, every time.Duration, show func(io.Writer) error) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		next := &console.Frame{Width: console.TerminalWidth(a.Stdout)}
		err := show(next)
		if a.Redraw(next.Bytes()); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// GPURow is one GPU, as templates and --format json see it.
type GPURow struct {
	Bus       string
	CUDA      string
	Container string
	Driver    string
	GPU       string
	Host      string
	Idle      string
	Memory    string
	Model     string
	NUMA      string
	Owner     string
	Power     string
	Processes []protocol.GPUProcess
	Profile   string
	Reason    string
	State     string
	Temp      string
	UUID      string
	Util      string

	// Readings are null if they are unknown.
	IsFree                   bool
	MemoryUsedBytes          *int64
	MemoryTotalBytes         int64
	UtilPercent, TempCelsius *int
	PowerWatts               *float64
	IdleSinceTime            *time.Time
	IdleSeconds              *int64
	protocol.CardShares
}

func gpuTable() table.Layout {
	return table.Layout{
		Columns: "{{.Host}}\t{{.GPU}}\t{{.Model}}\t{{.Util}}\t{{.Memory}}\t{{.Temp}}\t{{.Container}}\t{{.Owner}}\t{{.Idle}}",
		Screen: []table.Column{
			{Title: "HOST", Cell: "{{.Host}}"},
			{Title: "GPU", Cell: "{{.GPU}}"},
			{Title: "MODEL", Cell: "{{.Model}}", Cut: 12, Drop: 4},
			{Title: "UTIL", Cell: "{{.Util}}"},
			{Title: "USED MEMORY", Cell: "{{.Memory}}", Drop: 3},
			{Title: "TEMP", Cell: "{{.Temp}}", Drop: 5},
			{Title: "CONTAINER", Cell: "{{.Container}}"},
			{Title: "OWNER", Cell: "{{.Owner}}", Drop: 1},
			{Title: "IDLE", Cell: "{{.Idle}}", Drop: 2},
			{Title: "REASON", Cell: "{{.Reason}}", Optional: true, Prose: true},
		},
		Titles: table.Titles{
			"Bus": "BUS", "CUDA": "CUDA", "Container": "CONTAINER", "Driver": "DRIVER", "GPU": "GPU", "Host": "HOST",
			"Idle": "IDLE", "Memory": "MEMORY", "Model": "MODEL", "NUMA": "NUMA", "Owner": "OWNER", "Power": "POWER",
			"Processes": "PROCESSES", "Profile": "PROFILE", "Reason": "REASON", "State": "STATE", "Temp": "TEMP",
			"UUID": "UUID", "Util": "UTIL",
		},
	}
}

// NewGPURow returns the row of a GPU in "ddocker smi".
func NewGPURow(g *protocol.GPU) GPURow {
	r := GPURow{
		Bus: table.Dash(g.Bus), CUDA: table.Dash(g.CUDA), Driver: table.Dash(g.Driver), GPU: g.Index, Host: g.Host, Idle: "-",
		Memory: "- / " + mebibytes(&g.Memory), Model: g.Model, NUMA: table.Reading(g.NUMA, ""), Power: "-", Processes: g.Processes,
		Profile: g.Profile, Reason: g.Reason, State: g.State, Temp: table.Reading(g.Temperature, "C"), UUID: g.UUID, Util: table.Reading(g.Utilization, "%"),
		IsFree: g.State == protocol.GPUFree, MemoryUsedBytes: g.Used, MemoryTotalBytes: g.Memory,
		UtilPercent: g.Utilization, TempCelsius: g.Temperature, IdleSinceTime: g.Idle, CardShares: g.CardShares,
	}
	if g.Used != nil {
		r.Memory = strconv.FormatInt(*g.Used>>20, 10) + " / " + mebibytes(&g.Memory)
	}
	if g.Power != nil {
		r.Power, r.PowerWatts = strconv.Itoa(*g.Power/1000)+"W", new(float64(*g.Power)/1000)
	}
	if g.Idle != nil {
		idle := max(0, time.Since(*g.Idle))
		r.Idle, r.IdleSeconds = units.HumanDuration(idle), new(int64(idle.Seconds()))
	}
	r.Container, r.Owner = gpuUsers(g)
	return r
}

// gpuUsers returns the users of the GPU and their owners: first the containers that hold the GPU,
// then all other containers and processes that use it.
func gpuUsers(g *protocol.GPU) (containers, owners string) {
	var who, whose []string
	for _, s := range g.Shares {
		who, whose = append(who, s.String()), append(whose, ownerOf(&s.CardHolder))
	}
	if g.Container != nil && len(who) == 0 {
		who, whose = []string{table.Dash(g.Container.Name)}, []string{ownerOf(g.Container)}
	}
	return listGPUUsers(g, who, whose)
}

// listGPUUsers returns the given holders and owners, and then those that use the GPU without holding it.
func listGPUUsers(g *protocol.GPU, who, whose []string) (containers, owners string) {
	add := func(name, owner string) {
		if !slices.Contains(who, name) {
			who, whose = append(who, name), append(whose, table.Dash(owner))
		}
	}
	holds := map[string]bool{}
	if g.Container != nil {
		holds[g.Container.ID] = true
	}
	for _, s := range g.Shares {
		holds[s.ID] = true
	}
	for _, p := range g.Processes {
		switch {
		case p.Container != "" && holds[p.Container]:
		case p.Container != "":
			add(cmp.Or(p.Name, table.ShortID(p.Container)), cmp.Or(p.Owner, p.User))
		default:
			add(fmt.Sprintf("pid %d %s (%s)", p.PID, p.Command, mebibytes(p.Memory)), p.User)
		}
	}
	return table.Dash(strings.Join(who, ", ")), table.Dash(strings.Join(slices.Compact(whose), ", "))
}

// mebibytes writes an amount of a GPU's memory like nvidia-smi does.
func mebibytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n>>20, 10) + " MiB"
}
