package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// nodeRow is one node, as templates and --format json see it.
type nodeRow struct {
	Address    string
	CUDA       string
	Cards      []protocol.NodeCard
	Containers string
	Cores      string
	Driver     string
	Engine     string
	GPUs       string
	ID         string
	Memory     string
	Name       string
	Reason     string
	Role       string
	State      string
	Store      string
	Version    string
}

func newNodes(a *app) *cobra.Command {
	l, verbose := &listing{}, false
	c := &cobra.Command{
		Use:   "nodes [OPTIONS]",
		Short: "List the hosts of the cluster",
		Long: "List the hosts of the cluster, with their free and total resources.\n\n" +
			"REASON says why a host, or one of its GPUs, takes no new containers; without any\n" +
			"reason the column is missing. STORE, with --verbose, says how ddocker reads images\n" +
			"from the host's engine; DRIVER and CUDA are the versions of NVIDIA's driver and of the\n" +
			"newest CUDA that it supports.\n\n" +
			"Templates for --format can also use .ID .Version .Engine .Containers .Reason .Store,\n" +
			".Driver .CUDA, and .Cards with .UUID .Index .Model .Profile .Memory .Free .Closed of each GPU.",
		Example: "  ddocker nodes\n" +
			"  ddocker nvidia-smi $(ddocker nodes -q)",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.nodes(c.Context(), *l, verbose) },
	}
	c.Flags().BoolVar(&verbose, "verbose", false, "Also show how ddocker reads images from each host's engine, and its GPU driver")
	l.flags(c, "Only display names")
	return c
}

func (a *app) nodes(ctx context.Context, l listing, verbose bool) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	nodes, err := cluster.nodes(ctx)
	if err != nil {
		return err
	}
	rows, reasons := make([]nodeRow, len(nodes)), ""
	at := map[string]string{} // names by address
	for i, n := range nodes {
		if other := at[n.Address]; other != "" && n.Address != "" && n.Reason == "" {
			n.Reason = "has the same address as " + other + ": start its agent with --advertise and an address of its own"
		}
		at[n.Address] = n.Name
		rows[i] = newNodeRow(n)
		reasons += rows[i].Reason
	}
	t := nodeTable()
	if reasons != "" {
		t.columns += "\t{{.Reason}}"
	}
	if verbose {
		t.columns += "\t{{.Store}}"
		if slices.ContainsFunc(nodes, func(n protocol.Node) bool { return n.Driver != "" }) {
			t.columns += "\t{{.Driver}}\t{{.CUDA}}"
		}
	}
	return write(a.Stdout, t, l, rows)
}

func (c *connection) nodes(ctx context.Context) ([]protocol.Node, error) {
	var list []protocol.Node
	err := c.get(ctx, protocol.PathNodes, nil, &list)
	return list, err
}

func nodeTable() table {
	return table{
		columns: "{{.Name}}\t{{.Address}}\t{{.State}}\t{{.Role}}\t{{.Cores}}\t{{.Memory}}\t{{.GPUs}}",
		quiet:   "{{.Name}}",
		titles: titles{
			"Address": "ADDRESS", "Cards": "CARDS", "Containers": "CONTAINERS", "Cores": "CORES", "Engine": "ENGINE",
			"GPUs": "GPUS", "ID": "ID", "Memory": "MEMORY", "Name": "NAME", "Reason": "REASON",
			"Role": "ROLE", "State": "STATE", "Store": "STORE", "Driver": "DRIVER", "CUDA": "CUDA", "Version": "VERSION",
		},
	}
}

// newNodeRow returns the node's row; resources are written as free/total.
func newNodeRow(n protocol.Node) nodeRow {
	return nodeRow{
		Address:    n.Address,
		Cards:      n.GPUs,
		Containers: strconv.Itoa(n.Containers),
		Cores:      strconv.FormatFloat(float64(n.FreeMilliCPU)/1000, 'f', -1, 64) + "/" + strconv.Itoa(n.Cores),
		CUDA:       dash(n.CUDA),
		Driver:     dash(n.Driver),
		Engine:     n.Engine,
		GPUs:       countModels(n),
		ID:         n.ID,
		Memory:     units.BytesSize(float64(n.FreeMemory)) + "/" + units.BytesSize(float64(n.Memory)),
		Name:       n.Name,
		Reason:     explainClosed(n),
		Role:       n.Role,
		State:      n.State,
		Store:      n.Store,
		Version:    n.Version,
	}
}

// countModels counts the free cards and all cards of each model: "1/2 TITAN Xp, 0/1 A100-SXM4-80GB".
func countModels(n protocol.Node) string {
	var models []string
	free, all := map[string]int{}, map[string]int{}
	for _, card := range n.GPUs {
		model := firstOf(strings.TrimPrefix(card.Model, "NVIDIA "), "GPU")
		if all[model]++; all[model] == 1 {
			models = append(models, model)
		}
		if card.Free {
			free[model]++
		}
	}
	for i, model := range models {
		models[i] = fmt.Sprintf("%d/%d %s", free[model], all[model], model)
	}
	return dash(strings.Join(models, ", "))
}

// explainClosed explains why the host, or any of its cards, takes no new containers.
func explainClosed(n protocol.Node) string {
	var reasons []string
	if n.Reason != "" {
		reasons = append(reasons, n.Reason)
	}
	if n.Order != nil {
		reasons = append(reasons, turns.DescribeOrder(n.Order, time.Now()))
	}
	for _, card := range n.GPUs {
		if card.Closed != "" {
			name := card.UUID // without an index, the UUID still tells which card it is
			if card.Index != "" {
				name = "GPU " + card.Index
			}
			reasons = append(reasons, name+" "+card.Closed)
		}
	}
	return strings.Join(reasons, "; ")
}
