package volume

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/fvbommel/sortorder"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// volumeRow is a row of "volume ls". The first fields are docker's, in its order.
type volumeRow struct {
	Availability, Driver, Group, Labels, Links, Mountpoint, Name, Scope, Size, Status string

	Host, Owner, Move, Backup string
}

// ownVolumeField matches the fields of a volumeRow that docker's templates lack.
var ownVolumeField = regexp.MustCompile(`\.(Host|Owner|Move|Backup)\b[^"]`)

// extendVolumeList adds hosts, owners and moves to docker's "volume ls". A pipe gets docker's columns, on which scripts
// rely, and the moves go to standard error.
func extendVolumeList(a *command.App, docker dockercommand.Cli, c *cobra.Command) {
	c.Long = "List volumes. A terminal also shows their hosts, owners, moves, and the age of their backups. Templates can use .Host .Owner .Move .Backup with .Name .Driver .Scope .Mountpoint."
	var l table.Listing
	l.TruncFlag(c)
	usual := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		l.Format = c.Flag("format").Value.String()
		isDefault := l.Format == "" && docker.ConfigFile().VolumesFormat == ""
		if c.Flag("quiet").Changed || c.Flag("cluster").Changed || !isDefault && !l.IsJSON() && !ownVolumeField.MatchString(l.Format) {
			return usual(c, args)
		}
		cluster, err := a.Connect()
		if err != nil {
			return err
		}
		var list struct {
			Volumes []struct {
				Name, Driver, Scope, Mountpoint string
				Labels                          table.Labels
				Ddocker                         protocol.ObjectFacts
			}
		}
		if err := cluster.Get(c.Context(), "/volumes", url.Values{"filters": {c.Flag("filter").Value.String()}}, &list); err != nil {
			return err
		}
		var rows []volumeRow
		for _, v := range list.Volumes {
			const none = "N/A" // docker's list has these only for the volumes of a swarm, and in "system df"
			row := volumeRow{
				Availability: none, Group: none, Links: none, Size: none, Status: none,
				Name: v.Name, Driver: v.Driver, Scope: v.Scope, Mountpoint: v.Mountpoint, Labels: v.Labels.String(),
				Host: v.Ddocker.Node, Owner: v.Ddocker.Owner, Backup: describeBackupAge(v.Ddocker.Backup),
			}
			if m := v.Ddocker.Move; m != nil {
				if row.Move = m.Status(); isDefault && !l.IsForPerson(a.Stdout) {
					fmt.Fprintln(a.Stderr, console.OneLine(m.String()))
				}
			}
			rows = append(rows, row)
		}
		slices.SortStableFunc(rows, func(x, y volumeRow) int { return sortorder.NaturalCompare(x.Name, y.Name) })
		return table.Write(a.Stdout, table.Layout{
			Columns: "{{.Driver}}\t{{.Name}}", MinWidth: 10, Titles: table.Titles{"Name": "VOLUME NAME"},
			Screen: []table.Column{
				{Title: "DRIVER", Cell: "{{.Driver}}", Drop: 2},
				{Title: "VOLUME NAME", Cell: "{{.Name}}"},
				{Title: "HOST", Cell: `{{or .Host "-"}}`, Optional: true},
				{Title: "OWNER", Cell: `{{or .Owner "-"}}`, Optional: true, Drop: 1},
				{Title: "BACKUP", Cell: "{{.Backup}}", Optional: true, Drop: 1},
				{Title: "MOVE", Cell: "{{.Move}}", Optional: true, Prose: true},
			},
		}, l, rows)
	}
	table.AddOwnerFilter(a, c, "volumes")
}
