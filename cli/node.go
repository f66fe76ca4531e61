package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

func newNode(a *app) *cobra.Command {
	ls := newNodes(a)
	ls.Use = "ls [OPTIONS]"
	return newGroup("node", "Manage the hosts of the cluster", ls, newNodeInspect(a),
		newNodeDrain(a), newNodeActivate(a), newNodeLabel(a), newNodeRm(a))
}

func newNodeActivate(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "activate NAME [NAME...]",
		Short:             "Let drained hosts take containers again",
		Example:           "  ddocker node activate gpu2",
		Args:              arguments(1, -1),
		ValidArgsFunction: a.completeNames(0, nodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.eachDone(c.Context(), args, http.MethodPost, protocol.PathNodeActivate)
		},
	}
}

// eachDone sends one request per name, which replaces {} in path. It prints the names for which the
// request succeeded.
func (a *app) eachDone(ctx context.Context, names []string, method, path string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, func(name string) error {
		if _, err := cluster.read(ctx, method, protocol.FillPath(path, url.PathEscape(name)), nil, nil); err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, name)
		return nil
	})
}

func newNodeLabel(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "label NAME KEY=VALUE [KEY=VALUE...]",
		Short: "Add labels to a host, or remove them (KEY=)",
		Long: "Add labels to a host, or remove them with an empty value.\n\n" +
			"A container can require a label: ddocker run -e constraint:zone==a ...",
		Example:           "  ddocker node label gpu2 zone=a rack=3\n  ddocker node label gpu2 rack=",
		Args:              arguments(2, -1),
		ValidArgsFunction: a.completeNames(1, nodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			labels := map[string]string{}
			for _, pair := range args[1:] {
				key, value, ok := strings.Cut(pair, "=")
				if !ok || key == "" {
					return exitError{125, fmt.Errorf("invalid label %q: write KEY=VALUE, or KEY= to remove the label", pair)}
				}
				labels[key] = value
			}
			return a.labelNode(c.Context(), args[0], labels)
		},
	}
}

func (a *app) labelNode(ctx context.Context, name string, labels map[string]string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	body, err := json.Marshal(labels)
	if err != nil {
		return fmt.Errorf("write the labels: %w", err)
	}
	if _, err := cluster.read(ctx, http.MethodPost, protocol.FillPath(protocol.PathNodeLabels, url.PathEscape(name)), nil, body); err != nil {
		return err
	}
	fmt.Fprintln(a.Stdout, name)
	return nil
}

func newNodeInspect(a *app) *cobra.Command {
	format := ""
	c := &cobra.Command{
		Use:               "inspect [OPTIONS] NAME [NAME...]",
		Short:             "Show all details of hosts and their containers",
		Example:           "  ddocker node inspect gpu1\n  ddocker node inspect --format '{{range .Placements}}{{.Name}} {{end}}' gpu1",
		Args:              arguments(1, -1),
		ValidArgsFunction: a.completeNames(0, nodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.inspect(c.Context(), format, args, (*connection).inspectNode)
		},
	}
	c.Flags().StringVarP(&format, "format", "f", "", "Format output: 'json' for one line, or a Go template")
	return c
}

func (c *connection) inspectNode(ctx context.Context, name string) (object, error) {
	var fields map[string]any
	return c.object(ctx, protocol.FillPath(protocol.PathNode, url.PathEscape(name)), nil, &fields)
}
