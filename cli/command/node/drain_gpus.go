package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

// checkGPUFlag refuses an empty --gpu, as an unset variable leaves it. That must not mean the whole host.
func checkGPUFlag(c *cobra.Command, gpus []string) error {
	isEmpty := len(gpus) == 0 || slices.Contains(gpus, "")
	if c.Flags().Changed("gpu") && isEmpty {
		return command.ExitError{Code: 125, Err: errors.New(`--gpu needs an index or a UUID: see "ddocker nvidia-smi"`)}
	}
	return nil
}

// changeService drains or activates hosts, or the GPUs of the query, and prints the result.
func changeService(ctx context.Context, a *command.App, hosts []string, path string, query url.Values) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}

	return a.Each(ctx, hosts, func(host string) error {
		var head apiclient.AnswerHead
		path := protocol.FillPath(path, url.PathEscape(host))
		text, err := cluster.Read(head.Record(ctx), http.MethodPost, path, query, nil)
		if err != nil {
			return err
		}
		defer a.PassWarning(head.Header)

		if !query.Has(protocol.QueryGPU) {
			fmt.Fprintln(a.Stdout, host)
			return nil
		}
		var gpus []protocol.DrainedGPU
		if err := apiclient.Understand(path, text, &gpus); err != nil {
			return err
		}
		for _, g := range gpus {
			fmt.Fprintln(a.Stdout, console.OneLine(describeService(host, &g)))
		}
		return nil
	})
}

// describeService says what has become of a GPU.
func describeService(host string, g *protocol.DrainedGPU) string {
	name := protocol.NameGPU(g.Index, g.UUID) + " of " + host
	switch {
	case g.By == "" && g.Index == "":
		return "The drain of " + name + " is forgotten. The host does not offer that GPU."
	case g.By == "":
		return name + " is not drained any more."
	case len(g.Holders) == 0:
		return name + " is drained, and no container holds it."
	}

	var holders []string
	for _, c := range g.Holders {
		holders = append(holders, queuetext.NameContainer(c.Name, c.User))
	}
	return fmt.Sprintf("%s is drained, but still held by %s. A container keeps the GPU until it stops or moves.", name, console.JoinFew(shownNames, holders))
}
