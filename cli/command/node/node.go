package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// NewCommand returns the command "ddocker node".
func NewCommand(a *command.App) *cobra.Command {
	ls := NewNodes(a)
	ls.Use, ls.Aliases = "ls [OPTIONS]", []string{"list"}
	return syntax.NewGroup("node", "Manage the hosts of the cluster", ls, newNodeInspect(a),
		newNodeDrain(a), newNodeActivate(a), newNodeLabel(a), newNodeRm(a))
}

func newNodeActivate(a *command.App) *cobra.Command {
	var gpus []string
	c := &cobra.Command{
		Use:   "activate [OPTIONS] NAME [NAME...]",
		Short: "Let drained hosts or GPUs take containers again",
		Long: "Let drained hosts take containers again. A GPU that was drained by itself stays out of service until you name it with --gpu. " +
			"That also forgets the drain of a GPU that has been replaced.",
		Example:           "  ddocker node activate gpu2\n  ddocker node activate gpu2 --gpu 1",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.NodeNames),
		RunE: func(c *cobra.Command, hosts []string) error {
			if err := checkGPUFlag(c, gpus); err != nil {
				return err
			}
			query := url.Values{}
			if len(gpus) > 0 {
				query[protocol.QueryGPU] = gpus
			}
			return changeService(c.Context(), a, hosts, protocol.PathNodeActivate, query)
		},
	}
	c.Flags().StringSliceVar(&gpus, "gpu", nil, "Put only this GPU back into service, by `index` or UUID (repeatable)")
	return c
}

func newNodeLabel(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "label NAME KEY=VALUE [KEY=VALUE...]",
		Short: "Add labels to a host, or remove them (KEY=)",
		Long: "Add labels to a host, or remove them with an empty value.\n\n" +
			"A container can require a label: ddocker run -e constraint:zone==a ...",
		Example:           "  ddocker node label gpu2 zone=a rack=3\n  ddocker node label gpu2 rack=",
		Args:              syntax.Arguments(2, -1),
		ValidArgsFunction: completion.Names(a, 1, completion.NodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			labels := map[string]string{}
			for _, pair := range args[1:] {
				key, value, ok := strings.Cut(pair, "=")
				if !ok || key == "" {
					return command.ExitError{Code: 125, Err: fmt.Errorf("invalid label %q: write KEY=VALUE, or KEY= to remove the label", pair)}
				}
				labels[key] = value
			}
			return labelNode(c.Context(), a, args[0], labels)
		},
	}
}

func labelNode(ctx context.Context, a *command.App, name string, labels map[string]string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	body, err := json.Marshal(labels)
	if err != nil {
		return fmt.Errorf("write the labels: %w", err)
	}
	if _, err := cluster.Read(ctx, http.MethodPost, protocol.FillPath(protocol.PathNodeLabels, url.PathEscape(name)), nil, body); err != nil {
		return err
	}
	fmt.Fprintln(a.Stdout, name)
	return nil
}

func newNodeInspect(a *command.App) *cobra.Command {
	return table.AddInspect(a, table.FindOne(inspectNode), &cobra.Command{
		Use:               "inspect [OPTIONS] NAME [NAME...]",
		Short:             "Show all details of hosts and their containers",
		Example:           "  ddocker node inspect gpu1\n  ddocker node inspect --format '{{range .Placements}}{{.Name}} {{end}}' gpu1",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.NodeNames),
	})
}

func inspectNode(ctx context.Context, c *apiclient.Connection, name string) (apiclient.Object, error) {
	var fields map[string]any
	return c.Object(ctx, protocol.FillPath(protocol.PathNode, url.PathEscape(name)), nil, &fields)
}
