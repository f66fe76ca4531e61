package cluster

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

var errHostDown = errors.New(`the host is down: see "ddocker nodes"`)

// selectNodes returns the nodes with these names, or all nodes if there are no names.
func selectNodes(all []protocol.Node, names []string) ([]protocol.Node, error) {
	for _, name := range names {
		if !slices.ContainsFunc(all, func(n protocol.Node) bool { return n.Name == name }) {
			return nil, fmt.Errorf(`--node: there is no host %q: see "ddocker nodes"`, name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(n protocol.Node) bool { return len(names) > 0 && !slices.Contains(names, n.Name) }), nil
}

// askHosts calls ask for several hosts at a time, and returns an answer and an error for each node.
func askHosts[T any](nodes []protocol.Node, ask func(host string, answer *T) error) ([]T, []error) {
	answers, errs := make([]T, len(nodes)), make([]error, len(nodes))
	var all errgroup.Group
	all.SetLimit(apiclient.AtOnce)
	for i, n := range nodes {
		if n.State == "down" {
			errs[i] = errHostDown
			continue
		}
		all.Go(func() error {
			errs[i] = ask(n.Name, &answers[i])
			return nil
		})
	}
	all.Wait()
	return answers, errs
}
