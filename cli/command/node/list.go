package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// Row is one node, as templates and --format json see it.
type Row struct {
	Address    string
	CUDA       string
	Cards      []protocol.NodeGPU
	Containers string
	Cores      string
	Disk       string
	Driver     string
	Engine     string
	GPUs       string
	ID         string
	Memory     string
	Name       string
	Reason     string
	Role       string
	Shares     string `json:",omitempty"`
	State      string
	Store      string
	Version    string

	IsAlive                           bool
	ClusterLevel                      int `json:",omitempty"`
	ContainerCount                    int
	CoresFree                         float64
	CoresTotal, GPUsFree, GPUsTotal   int
	GPUsShared                        int `json:",omitempty"`
	MemoryFreeBytes, MemoryTotalBytes int64
	DiskFreeBytes, DiskTotalBytes     int64
	IsDiskFull                        bool
	Labels                            map[string]string
}

// NewNodes returns the command "ddocker nodes".
func NewNodes(a *command.App) *cobra.Command {
	l, wanted, verbose := &table.Listing{}, &table.Selection{}, false
	c := &cobra.Command{
		Use:   "nodes [OPTIONS]",
		Short: "List the hosts of the cluster",
		Long: "List the hosts of the cluster. Cores, memory, disk and GPUs are shown as free/total.\n\n" +
			"REASON says why a host takes no new containers, or why one of its GPUs is unavailable.\n" +
			"With --verbose, STORE says how ddocker reads images from the host's Docker Engine, DRIVER\n" +
			"is the version of NVIDIA's driver, and CUDA the newest CUDA that the driver supports. SHARES\n" +
			"says whether shares of a GPU are enforced or watched, and what each GPU has free for them.\n\n" +
			"On a terminal the table is fitted to the width. --no-trunc shows all columns in full.\n\n" +
			"Templates for --format can use the fields that --format json shows, such as .Name .State\n" +
			".GPUsFree .CoresFree .DiskFreeBytes .IsDiskFull.",
		Example: "  ddocker nodes\n" +
			"  ddocker nvidia-smi $(ddocker nodes -q)",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runNodes(c.Context(), a, *l, wanted, verbose) },
	}
	c.Flags().BoolVar(&verbose, "verbose", false, "Also show each host's image store, GPU driver and shares")
	l.Flags(c, "Only display names")
	l.TruncFlag(c)
	table.AddFilters(c, "hosts", wanted.ByName(), wanted.ByNode())
	return c
}

func runNodes(ctx context.Context, a *command.App, l table.Listing, wanted *table.Selection, verbose bool) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	nodes, err := cluster.Nodes(ctx)
	if err != nil {
		return err
	}
	rows, reasons := []Row{}, ""
	at := map[string]string{} // names by address
	for _, n := range nodes {
		if other := at[n.Address]; other != "" && n.Address != "" && n.Reason == "" {
			n.Reason = "has the same address as " + other + ": start its agent with --advertise and an address of its own"
		}
		at[n.Address] = n.Name
		if wanted.HasName(n.Name) && wanted.HasHost(n.Name) {
			row := NewRow(n, l.Words(a.Stdout))
			rows, reasons = append(rows, row), reasons+row.Reason
		}
	}
	t := nodeTable()
	if reasons != "" {
		t.Columns += "\t{{.Reason}}"
	}
	if verbose {
		t.Screen = slices.Insert(t.Screen, len(t.Screen)-1,
			table.Column{Title: "STORE", Cell: "{{.Store}}", Cut: 20, Drop: 1},
			table.Column{Title: "DRIVER", Cell: "{{.Driver}}", Optional: true, Drop: 1},
			table.Column{Title: "CUDA", Cell: "{{.CUDA}}", Optional: true, Drop: 1})
		t.Columns += "\t{{.Store}}"
		if slices.ContainsFunc(nodes, func(n protocol.Node) bool { return n.Driver != "" }) {
			t.Columns += "\t{{.Driver}}\t{{.CUDA}}"
		}
		if slices.ContainsFunc(rows, func(r Row) bool { return r.Shares != "" }) {
			t.Columns += "\t{{or .Shares \"-\"}}"
			t.Screen[len(t.Screen)-1] = table.Column{Title: "SHARES AND REASON", Cell: "{{.Shares}}{{if and .Shares .Reason}}; {{end}}{{.Reason}}", Prose: true, IsAbridged: true}
		}
	}
	return table.Write(a.Stdout, t, l, rows)
}

func nodeTable() table.Layout {
	return table.Layout{
		Columns: "{{.Name}}\t{{.Address}}\t{{.State}}\t{{.Role}}\t{{.Cores}}\t{{.Memory}}\t{{.GPUs}}",
		Quiet:   "{{.Name}}",
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"},
			{Title: "ADDRESS", Cell: "{{.Address}}", Drop: 7},
			{Title: "STATE", Cell: "{{.State}}"},
			{Title: "ROLE", Cell: "{{.Role}}", Drop: 6},
			{Title: "FREE CORES", Cell: "{{.Cores}}", Drop: 4},
			{Title: "FREE MEMORY", Cell: "{{.Memory}}", Drop: 5},
			{Title: "FREE DISK", Cell: "{{.Disk}}", Optional: true, Drop: 3},
			{Title: "FREE GPUS", Cell: "{{.GPUs}}", Optional: true, Drop: 2},
			{Title: "REASON", Cell: "{{.Reason}}", Optional: true, Prose: true},
		},
		Titles: table.Titles{
			"Address": "ADDRESS", "Cards": "CARDS", "Containers": "CONTAINERS", "Cores": "CORES", "Disk": "DISK", "Engine": "ENGINE",
			"GPUs": "GPUS", "ID": "ID", "Memory": "MEMORY", "Name": "NAME", "Reason": "REASON",
			"Role": "ROLE", "Shares": "SHARES", "State": "STATE", "Store": "STORE", "Driver": "DRIVER", "CUDA": "CUDA", "Version": "VERSION",
		},
	}
}

// NewRow returns the node's row; resources are written as free/total.
func NewRow(n protocol.Node, w queuetext.Words) Row {
	row := Row{
		Address:    n.Address,
		Cards:      n.GPUs,
		Containers: strconv.Itoa(n.Containers),
		Cores:      strconv.FormatFloat(table.Cores(n.FreeMilliCPU), 'f', -1, 64) + "/" + strconv.Itoa(n.Cores),
		CUDA:       table.Dash(n.CUDA),
		Disk:       n.Disk.FormatSpace(),
		Driver:     table.Dash(n.Driver),
		Engine:     n.Engine,
		GPUs:       countModels(n),
		ID:         n.ID,
		Memory:     units.BytesSize(float64(n.FreeMemory)) + "/" + units.BytesSize(float64(n.Memory)),
		Name:       n.Name,
		Reason:     explainClosed(n, w),
		Role:       n.Role,
		Shares:     describeSharing(n.GPUs),
		State:      n.State,
		Store:      n.Store,
		Version:    n.Version,

		IsAlive: n.State == "alive", ContainerCount: n.Containers, CoresFree: table.Cores(n.FreeMilliCPU), CoresTotal: n.Cores,
		GPUsTotal: len(n.GPUs), MemoryFreeBytes: n.FreeMemory, MemoryTotalBytes: n.Memory, Labels: n.Labels,
		DiskFreeBytes: n.Disk.Free, DiskTotalBytes: n.Disk.Total, IsDiskFull: n.Disk.Full != "", ClusterLevel: n.ClusterLevel,
	}
	for _, gpu := range n.GPUs {
		if gpu.Free {
			row.GPUsFree++
		} else if gpu.Shared > 0 {
			row.GPUsShared++
		}
	}
	if w == queuetext.Plain && row.GPUsShared > 0 {
		row.GPUs += fmt.Sprintf(" (%d shared)", row.GPUsShared)
	}
	if w == queuetext.Plain {
		row.Memory, row.GPUs = table.BriefMemory(n.FreeMemory, n.Memory), strings.ReplaceAll(row.GPUs, "GeForce ", "")
	}
	if w == queuetext.Plain && row.IsAlive && row.IsDiskFull {
		row.State = "disk full"
	}
	if w == queuetext.Plain && n.State == "down" { // nothing is free there, whatever its containers hold
		row.Cores, row.Memory = "-", "-"
		if len(n.GPUs) > 0 {
			row.GPUs = fmt.Sprintf("%d down", len(n.GPUs))
		}
	}
	return row
}

// countModels counts the free GPUs and all GPUs of each model: "1/2 TITAN Xp, 0/1 A100-SXM4-80GB".
func countModels(n protocol.Node) string {
	var models []string
	free, all := map[string]int{}, map[string]int{}
	for _, gpu := range n.GPUs {
		model := cmp.Or(strings.TrimPrefix(gpu.Model, "NVIDIA "), "GPU")
		if all[model]++; all[model] == 1 {
			models = append(models, model)
		}
		if gpu.Free {
			free[model]++
		}
	}
	for i, model := range models {
		models[i] = fmt.Sprintf("%d/%d %s", free[model], all[model], model)
	}
	return table.Dash(strings.Join(models, ", "))
}

// describeSharing says how the GPUs take shares, equal ones together: "GPU 0,1 watched: 3.5, 11.5 GiB free; GPU 2 none: ...".
func describeSharing(gpus []protocol.NodeGPU) string {
	var kinds []string
	indexes, free := map[string][]string{}, map[string][]string{}
	for _, gpu := range gpus {
		kind := gpu.Sharing
		if gpu.WhyUnshared != "" {
			kind = "none: " + gpu.WhyUnshared
		} else if gpu.Reserved {
			kind += ", reserved for a queued container"
		}
		if indexes[kind] = append(indexes[kind], gpu.Index); len(indexes[kind]) == 1 {
			kinds = append(kinds, kind)
		}
		if gpu.Sharing != "" {
			free[kind] = append(free[kind], protocol.FormatGiB(gpu.FreeForShares))
		}
	}
	for i, kind := range kinds {
		if len(kinds) > 1 {
			kinds[i] = "GPU " + strings.Join(indexes[kind], ",") + " " + kind
		}
		if len(free[kind]) > 0 {
			kinds[i] += ": " + strings.Join(free[kind], ", ") + " GiB free"
		}
	}
	return strings.Join(kinds, "; ")
}

// explainClosed explains why the host, or any of its GPUs, takes no new containers.
func explainClosed(n protocol.Node, w queuetext.Words) string {
	var reasons []string
	if n.Reason != "" {
		reasons = append(reasons, n.Reason)
	}
	if n.Order != nil {
		reasons = append(reasons, w.DescribeOrder(n.Order, time.Now()))
	}
	differs := func(gpu protocol.NodeGPU) bool { return gpu.Closed != n.GPUs[0].Closed }
	if w == queuetext.Plain && len(n.GPUs) > 1 && n.GPUs[0].Closed != "" && !slices.ContainsFunc(n.GPUs, differs) {
		return strings.Join(append(reasons, "all GPUs "+n.GPUs[0].Closed), "; ")
	}
	for _, gpu := range n.GPUs {
		if gpu.Closed != "" {
			reasons = append(reasons, protocol.NameGPU(gpu.Index, gpu.UUID)+" "+gpu.Closed)
		}
	}
	return strings.Join(reasons, "; ")
}
