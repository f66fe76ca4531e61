package node

import (
	"cmp"
	"context"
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
	if err := table.Write(io.Discard, cardTable(), o.Listing, []CardRow{{}}); err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	show := func(w io.Writer) error { return writeCards(ctx, a, cluster, w, o.Listing, hosts) }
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
		cards, err := cluster.Cards(ctx)
		if err != nil {
			return err
		}
		for _, c := range cards {
			if !slices.Contains(hosts, c.Host) {
				hosts = append(hosts, c.Host)
			}
		}
		if len(hosts) == 0 {
			noCards(a)
		}
	}
	return a.Each(ctx, hosts, func(host string) error {
		text, err := cluster.Read(ctx, http.MethodGet, protocol.PathSMI, url.Values{"host": {host}, "arg": args}, nil)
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

// writeCards prints the cluster's table of GPUs, for these hosts or for all.
func writeCards(ctx context.Context, a *command.App, cluster *apiclient.Connection, w io.Writer, l table.Listing, hosts []string) error {
	cards, err := cluster.Cards(ctx)
	if err != nil {
		return err
	}
	rows := []CardRow{}
	t := cardTable()
	for _, c := range cards {
		if len(hosts) > 0 && !slices.Contains(hosts, c.Host) {
			continue
		}
		row := NewCardRow(&c)
		var below []CardRow
		if l.FitsTo(w) > 0 {
			row.Model, row.Idle = table.BriefModel(row.Model), table.BriefAges(row.Idle)
			if c.Used != nil {
				row.Memory = table.BriefMemory(*c.Used, c.Memory)
			}
			below = unfoldShares(&row, &c)
		}
		rows = append(append(rows, row), below...)
		if c.Reason != "" && !strings.Contains(t.Columns, "Reason") {
			t.Columns += "\t{{.Reason}}"
		}
	}
	if len(rows) == 0 {
		noCards(a)
		return nil
	}
	return table.Write(w, t, l, rows)
}

// unfoldShares returns a row for each share of a card, and takes them out of the card's own row.
func unfoldShares(row *CardRow, c *protocol.Card) (rows []CardRow) {
	if len(c.Shares) == 0 {
		return nil
	}
	for _, s := range c.Shares {
		rows = append(rows, CardRow{Container: s.String(), Owner: ownerOf(&s.CardHolder)})
	}
	summary := console.Count(len(c.Shares), "share") + ", " + protocol.FormatGiB(c.FreeForShares) + " GiB free"
	row.Container, row.Owner = listCardUsers(c, []string{summary}, []string{"-"})
	return rows
}

// ownerOf returns the account or owner of a card's container. The name is empty if the user may not see the container.
func ownerOf(c *protocol.CardHolder) string {
	if c.Name == "" {
		return "somebody"
	}
	return table.Dash(cmp.Or(c.Account, c.Owner))
}

func noCards(a *command.App) {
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

// CardRow is one GPU, as templates and --format json see it.
type CardRow struct {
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
	Processes []protocol.CardProcess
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

func cardTable() table.Layout {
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

// NewCardRow returns the row of a GPU in "ddocker smi".
func NewCardRow(c *protocol.Card) CardRow {
	r := CardRow{
		Bus: table.Dash(c.Bus), CUDA: table.Dash(c.CUDA), Driver: table.Dash(c.Driver), GPU: c.Index, Host: c.Host, Idle: "-",
		Memory: "- / " + mebibytes(&c.Memory), Model: c.Model, NUMA: table.Reading(c.NUMA, ""), Power: "-", Processes: c.Processes,
		Profile: c.Profile, Reason: c.Reason, State: c.State, Temp: table.Reading(c.Temperature, "C"), UUID: c.UUID, Util: table.Reading(c.Utilization, "%"),
		IsFree: c.State == protocol.CardFree, MemoryUsedBytes: c.Used, MemoryTotalBytes: c.Memory,
		UtilPercent: c.Utilization, TempCelsius: c.Temperature, IdleSinceTime: c.Idle, CardShares: c.CardShares,
	}
	if c.Used != nil {
		r.Memory = strconv.FormatInt(*c.Used>>20, 10) + " / " + mebibytes(&c.Memory)
	}
	if c.Power != nil {
		r.Power, r.PowerWatts = strconv.Itoa(*c.Power/1000)+"W", new(float64(*c.Power)/1000)
	}
	if c.Idle != nil {
		idle := max(0, time.Since(*c.Idle))
		r.Idle, r.IdleSeconds = units.HumanDuration(idle), new(int64(idle.Seconds()))
	}
	r.Container, r.Owner = cardUsers(c)
	return r
}

// cardUsers returns the users of the card and their owners: first the containers that hold the card,
// then all other containers and processes that use it.
func cardUsers(c *protocol.Card) (containers, owners string) {
	var who, whose []string
	for _, s := range c.Shares {
		who, whose = append(who, s.String()), append(whose, ownerOf(&s.CardHolder))
	}
	if c.Container != nil && len(who) == 0 {
		who, whose = []string{table.Dash(c.Container.Name)}, []string{ownerOf(c.Container)}
	}
	return listCardUsers(c, who, whose)
}

// listCardUsers returns the given holders and owners, and then those that use the card without holding it.
func listCardUsers(c *protocol.Card, who, whose []string) (containers, owners string) {
	add := func(name, owner string) {
		if !slices.Contains(who, name) {
			who, whose = append(who, name), append(whose, table.Dash(owner))
		}
	}
	holds := map[string]bool{}
	if c.Container != nil {
		holds[c.Container.ID] = true
	}
	for _, s := range c.Shares {
		holds[s.ID] = true
	}
	for _, p := range c.Processes {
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

// mebibytes writes an amount of a card's memory like nvidia-smi does.
func mebibytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n>>20, 10) + " MiB"
}
