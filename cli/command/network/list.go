// Package network extends docker's command "network".
package network

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/fvbommel/sortorder"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// networkRow is a row of "network ls".
type networkRow struct{ ID, Name, Driver, Scope, Host, Owner string }

// ownField matches the fields of a networkRow that docker's templates lack.
var ownField = regexp.MustCompile(`\.(Host|Owner)\b[^"]`)

// ExtendList adds hosts and owners to docker's "network ls". A pipe gets docker's columns, on which scripts rely.
func ExtendList(a *command.App, docker dockercommand.Cli, c *cobra.Command) {
	c.Long = "List networks. A terminal also shows their hosts and owners. Templates can use .Host .Owner with .ID .Name .Driver .Scope."
	usual := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		l := table.Listing{Format: c.Flag("format").Value.String()}
		isScreen := l.Format == "" && docker.ConfigFile().NetworksFormat == "" && l.FitsTo(a.Stdout) > 0
		if c.Flag("quiet").Changed || !isScreen && !ownField.MatchString(l.Format) {
			return usual(c, args)
		}
		cluster, err := a.Connect()
		if err != nil {
			return err
		}
		var list []struct {
			networkRow
			Ddocker protocol.ObjectFacts
		}
		if err := cluster.Get(c.Context(), "/networks", url.Values{"filters": {c.Flag("filter").Value.String()}}, &list); err != nil {
			return err
		}
		l.NoTrunc, _ = c.Flags().GetBool("no-trunc")
		var rows []networkRow
		for _, n := range list {
			n.Host, n.Owner = cmp.Or(strings.Join(n.Ddocker.Hosts, ","), n.Ddocker.Node), n.Ddocker.Owner
			if !l.NoTrunc {
				n.ID = table.ShortID(n.ID)
			}
			rows = append(rows, n.networkRow)
		}
		slices.SortStableFunc(rows, func(x, y networkRow) int { return sortorder.NaturalCompare(x.Name, y.Name) })
		return table.Write(a.Stdout, table.Layout{
			Columns: "{{.ID}}\t{{.Name}}\t{{.Driver}}\t{{.Scope}}", MinWidth: 10, Titles: table.Titles{"ID": "NETWORK ID"},
			Screen: []table.Column{
				{Title: "NETWORK ID", Cell: "{{.ID}}"},
				{Title: "NAME", Cell: "{{.Name}}"},
				{Title: "DRIVER", Cell: "{{.Driver}}", Drop: 2},
				{Title: "SCOPE", Cell: "{{.Scope}}", Drop: 3},
				{Title: "HOST", Cell: `{{or .Host "-"}}`, Optional: true},
				{Title: "OWNER", Cell: `{{or .Owner "-"}}`, Optional: true, Drop: 1},
			},
		}, l, rows)
	}
}
