package table

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
)

// AddOwnerFilter gives one of docker's own lists --mine, --user and the filter user=NAME. It runs before what c does so far.
func AddOwnerFilter(a *command.App, c *cobra.Command, things string) {
	var s Selection
	s.AddOwnerFlags(c, things)

	filter, run := c.Flag("filter").Value.(*opts.FilterOpt), c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, err := a.Connect()
		if err != nil {
			return err
		}

		var conditions []string
		for key, values := range filter.Value() {
			for value := range values {
				conditions = append(conditions, key+"="+value)
			}
		}
		if conditions, err = s.ResolveFilters(c.Context(), cluster, conditions); err != nil {
			return err
		}

		clear(filter.Value())
		for _, condition := range conditions {
			if err := filter.Set(condition); err != nil {
				return err
			}
		}
		return run(c, args)
	}
}

// Labels are those of a row in one of docker's lists, which shows them as one text.
type Labels map[string]string

// String returns the sorted KEY=VALUE pairs, between commas.
func (l Labels) String() string {
	var pairs []string
	for key, value := range maps.All(l) {
		pairs = append(pairs, fmt.Sprintf("%s=%s", key, value))
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}
