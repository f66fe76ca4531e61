package cli

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/fvbommel/sortorder"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// volumeRow is a row of "volume ls".
type volumeRow struct{ Driver, Name, Scope, Mountpoint, Host, Owner, Move, Backup string }

// ownVolumeField matches the fields of a volumeRow that docker's templates lack.
var ownVolumeField = regexp.MustCompile(`\.(Host|Owner|Move|Backup)\b[^"]`)

// extendVolumeList adds hosts, owners and moves to docker's "volume ls". A pipe gets docker's columns, on which scripts
// rely, and the moves go to standard error.
func (a *app) extendVolumeList(docker command.Cli, c *cobra.Command) {
	c.Long = "List volumes. A terminal also shows their hosts, owners, moves, and the age of their backups. Templates can use .Host .Owner .Move .Backup with .Name .Driver .Scope .Mountpoint."
	usual := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		l := listing{format: c.Flag("format").Value.String()}
		isDefault := l.format == "" && docker.ConfigFile().VolumesFormat == ""
		if c.Flag("quiet").Changed || c.Flag("cluster").Changed || !isDefault && !ownVolumeField.MatchString(l.format) {
			return usual(c, args)
		}
		cluster, err := a.connect()
		if err != nil {
			return err
		}
		var list struct {
			Volumes []struct {
				volumeRow
				Ddocker protocol.ObjectFacts
			}
		}
		if err := cluster.get(c.Context(), "/volumes", url.Values{"filters": {c.Flag("filter").Value.String()}}, &list); err != nil {
			return err
		}
		var rows []volumeRow
		for _, v := range list.Volumes {
			v.Host, v.Owner, v.Backup = v.Ddocker.Node, v.Ddocker.Owner, describeBackupAge(v.Ddocker.Backup)
			if m := v.Ddocker.Move; m != nil {
				if v.Move = m.Status(); isDefault && l.fitsTo(a.Stdout) == 0 {
					fmt.Fprintln(a.Stderr, oneLine(m.String()))
				}
			}
			rows = append(rows, v.volumeRow)
		}
		slices.SortFunc(rows, func(x, y volumeRow) int { return sortorder.NaturalCompare(x.Name, y.Name) })
		return write(a.Stdout, table{
			columns: "{{.Driver}}\t{{.Name}}", minWidth: 10, titles: titles{"Name": "VOLUME NAME"},
			screen: []column{
				{title: "DRIVER", cell: "{{.Driver}}", drop: 2},
				{title: "VOLUME NAME", cell: "{{.Name}}"},
				{title: "HOST", cell: `{{or .Host "-"}}`, optional: true},
				{title: "OWNER", cell: `{{or .Owner "-"}}`, optional: true, drop: 1},
				{title: "BACKUP", cell: "{{.Backup}}", optional: true, drop: 1},
				{title: "MOVE", cell: "{{.Move}}", optional: true, prose: true},
			},
		}, l, rows)
	}
}
