package cli

import (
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

	"ddocker/protocol"
)

type smiOptions struct {
	listing
	loop int // seconds; 0: once
	args []string
}

func newSMI(a *app) *cobra.Command {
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
		Args:              arguments(0, -1),
		ValidArgsFunction: a.completeNames(0, nodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			if dash := c.ArgsLenAtDash(); dash >= 0 {
				args, o.args = args[:dash:dash], args[dash:]
			}
			return a.smi(c.Context(), o, args)
		},
	}
	c.Flags().IntVarP(&o.loop, "loop", "l", 0, "Refresh at this interval in `seconds`, until Ctrl-C")
	o.formatFlag(c)
	o.truncFlag(c)
	return c
}

func (a *app) smi(ctx context.Context, o *smiOptions, hosts []string) error {
	if o.loop < 0 {
		return fmt.Errorf("invalid --loop %d: write a number of seconds", o.loop)
	}
	if o.format != "" && len(o.args) > 0 {
		return fmt.Errorf("--format is for the cluster's own table: it cannot be combined with arguments for nvidia-smi, %q", o.args)
	}
	if err := write(io.Discard, cardTable(), o.listing, []cardRow{{}}); err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	show := func(w io.Writer) error { return a.writeCards(ctx, cluster, w, o.listing, hosts) }
	if o.format == "" && len(hosts)+len(o.args) > 0 {
		show = func(w io.Writer) error { return a.writeSMI(ctx, cluster, w, hosts, o.args) }
	}
	if o.loop == 0 {
		return show(a.Stdout)
	}
	return a.repeat(ctx, time.Duration(o.loop)*time.Second, show)
}

// writeSMI prints the output of nvidia-smi on each of the hosts, or on each host with a GPU if none
// is named.
func (a *app) writeSMI(ctx context.Context, cluster *connection, w io.Writer, hosts, args []string) error {
	if len(hosts) == 0 {
		cards, err := cluster.cards(ctx)
		if err != nil {
			return err
		}
		for _, c := range cards {
			if !slices.Contains(hosts, c.Host) {
				hosts = append(hosts, c.Host)
			}
		}
		if len(hosts) == 0 {
			a.noCards()
		}
	}
	return a.each(ctx, hosts, func(host string) error {
		text, err := cluster.read(ctx, http.MethodGet, protocol.PathSMI, url.Values{"host": {host}, "arg": args}, nil)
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
func (a *app) writeCards(ctx context.Context, cluster *connection, w io.Writer, l listing, hosts []string) error {
	cards, err := cluster.cards(ctx)
	if err != nil {
		return err
	}
	rows := []cardRow{}
	t := cardTable()
	for _, c := range cards {
		if len(hosts) > 0 && !slices.Contains(hosts, c.Host) {
			continue
		}
		row := newCardRow(&c)
		var below []cardRow
		if l.fitsTo(w) > 0 {
			row.Model, row.Idle = briefModel(row.Model), briefAges(row.Idle)
			if c.Used != nil {
				row.Memory = briefMemory(*c.Used, c.Memory)
			}
			below = unfoldShares(&row, &c)
		}
		rows = append(append(rows, row), below...)
		if c.Reason != "" && !strings.Contains(t.columns, "Reason") {
			t.columns += "\t{{.Reason}}"
		}
	}
	if len(rows) == 0 {
		a.noCards()
		return nil
	}
	return write(w, t, l, rows)
}

// unfoldShares returns a row for each share of a card, and takes them out of the card's own row.
func unfoldShares(row *cardRow, c *protocol.Card) (rows []cardRow) {
	if len(c.Shares) == 0 {
		return nil
	}
	for _, s := range c.Shares {
		rows = append(rows, cardRow{Container: s.String(), Owner: ownerOf(&s.CardHolder)})
	}
	summary := count(len(c.Shares), "share") + ", " + protocol.FormatGiB(c.FreeForShares) + " GiB free"
	row.Container, row.Owner = listCardUsers(c, []string{summary}, []string{"-"})
	return rows
}

// ownerOf returns the account or owner of a card's container. The name is empty if the user may not see the container.
func ownerOf(c *protocol.CardHolder) string {
	if c.Name == "" {
		return "somebody"
	}
	return dash(firstOf(c.Account, c.Owner))
}

func (a *app) noCards() {
	fmt.Fprintln(a.Stderr, `no host has a GPU that both its driver and its Docker Engine report: see "ddocker nodes"`)
}

// repeat calls show at this interval until ctx ends, and prints the result. On a terminal, each
// result replaces the previous one.
func (a *app) repeat(ctx context.Context, every time.Duration, show func(io.Writer) error) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		next := &frame{width: terminalWidth(a.Stdout)}
		err := show(next)
		if a.redraw(next.Bytes()); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *connection) cards(ctx context.Context) ([]protocol.Card, error) {
	var list []protocol.Card
	err := c.get(ctx, protocol.PathGPUs, nil, &list)
	return list, err
}

// cardRow is one GPU, as templates and --format json see it.
type cardRow struct {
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

func cardTable() table {
	return table{
		columns: "{{.Host}}\t{{.GPU}}\t{{.Model}}\t{{.Util}}\t{{.Memory}}\t{{.Temp}}\t{{.Container}}\t{{.Owner}}\t{{.Idle}}",
		screen: []column{
			{title: "HOST", cell: "{{.Host}}"},
			{title: "GPU", cell: "{{.GPU}}"},
			{title: "MODEL", cell: "{{.Model}}", cut: 12, drop: 4},
			{title: "UTIL", cell: "{{.Util}}"},
			{title: "USED MEMORY", cell: "{{.Memory}}", drop: 3},
			{title: "TEMP", cell: "{{.Temp}}", drop: 5},
			{title: "CONTAINER", cell: "{{.Container}}"},
			{title: "OWNER", cell: "{{.Owner}}", drop: 1},
			{title: "IDLE", cell: "{{.Idle}}", drop: 2},
			{title: "REASON", cell: "{{.Reason}}", optional: true, prose: true},
		},
		titles: titles{
			"Bus": "BUS", "CUDA": "CUDA", "Container": "CONTAINER", "Driver": "DRIVER", "GPU": "GPU", "Host": "HOST",
			"Idle": "IDLE", "Memory": "MEMORY", "Model": "MODEL", "NUMA": "NUMA", "Owner": "OWNER", "Power": "POWER",
			"Processes": "PROCESSES", "Profile": "PROFILE", "Reason": "REASON", "State": "STATE", "Temp": "TEMP",
			"UUID": "UUID", "Util": "UTIL",
		},
	}
}

func newCardRow(c *protocol.Card) cardRow {
	r := cardRow{
		Bus: dash(c.Bus), CUDA: dash(c.CUDA), Driver: dash(c.Driver), GPU: c.Index, Host: c.Host, Idle: "-",
		Memory: "- / " + mebibytes(&c.Memory), Model: c.Model, NUMA: reading(c.NUMA, ""), Power: "-", Processes: c.Processes,
		Profile: c.Profile, Reason: c.Reason, State: c.State, Temp: reading(c.Temperature, "C"), UUID: c.UUID, Util: reading(c.Utilization, "%"),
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
		who, whose = []string{dash(c.Container.Name)}, []string{ownerOf(c.Container)}
	}
	return listCardUsers(c, who, whose)
}

// listCardUsers returns the given holders and owners, and then those that use the card without holding it.
func listCardUsers(c *protocol.Card, who, whose []string) (containers, owners string) {
	add := func(name, owner string) {
		if !slices.Contains(who, name) {
			who, whose = append(who, name), append(whose, dash(owner))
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
			add(firstOf(p.Name, shortID(p.Container)), firstOf(p.Owner, p.User))
		default:
			add(fmt.Sprintf("pid %d %s (%s)", p.PID, p.Command, mebibytes(p.Memory)), p.User)
		}
	}
	return dash(strings.Join(who, ", ")), dash(strings.Join(slices.Compact(whose), ", "))
}

// mebibytes writes an amount of a card's memory like nvidia-smi does.
func mebibytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n>>20, 10) + " MiB"
}

// reading returns a reading with its unit, or "-" if it is unknown.
func reading(n *int, unit string) string {
	if n == nil {
		return "-"
	}
	return strconv.Itoa(*n) + unit
}

// dash returns text, or "-" if it is empty.
func dash(text string) string { return firstOf(text, "-") }
