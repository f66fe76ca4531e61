// Package network extends docker's command "network".
package network

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/fvbommel/sortorder"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// networkRow is a row of "network ls". The first fields are docker's, in its order.
type networkRow struct {
	CreatedAt, Driver, ID, IPv4, IPv6, Internal, Labels, Name, Scope string

	Host, Owner string
}

// ownField matches the fields of a networkRow that docker's templates lack.
var ownField = regexp.MustCompile(`\.(Host|Owner)\b[^"]`)

// ExtendList adds hosts and owners to docker's "network ls". A pipe gets docker's columns, on which scripts rely.
func ExtendList(a *command.App, docker dockercommand.Cli, c *cobra.Command) {
	c.Long = "List networks. A terminal also shows their hosts and owners. Templates can use .Host .Owner with .ID .Name .Driver .Scope."
	usual := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		l := table.Listing{Format: c.Flag("format").Value.String()}
		isScreen := l.Format == "" && docker.ConfigFile().NetworksFormat == "" && l.IsForPerson(a.Stdout)
		if c.Flag("quiet").Changed || !isScreen && !l.IsJSON() && !ownField.MatchString(l.Format) {
			return usual(c, args)
		}
		cluster, err := a.Connect()
		if err != nil {
			return err
		}
		var list []struct {
			ID, Name, Driver, Scope          string
			Created                          time.Time
			EnableIPv4, EnableIPv6, Internal bool
			Labels                           table.Labels
			Ddocker                          protocol.ObjectFacts
		}
		if err := cluster.Get(c.Context(), "/networks", url.Values{"filters": {c.Flag("filter").Value.String()}}, &list); err != nil {
			return err
		}
		l.NoTrunc, _ = c.Flags().GetBool("no-trunc")
		var rows []networkRow
		for _, n := range list {
			if !l.NoTrunc {
				n.ID = table.ShortID(n.ID)
			}
			rows = append(rows, networkRow{
				ID: n.ID, Name: n.Name, Driver: n.Driver, Scope: n.Scope, CreatedAt: n.Created.String(), Labels: n.Labels.String(),
				IPv4: strconv.FormatBool(n.EnableIPv4), IPv6: strconv.FormatBool(n.EnableIPv6), Internal: strconv.FormatBool(n.Internal),
				Host: cmp.Or(strings.Join(n.Ddocker.Hosts, ","), n.Ddocker.Node), Owner: n.Ddocker.Owner,
			})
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
	table.AddOwnerFilter(a, c, "networks")
}
