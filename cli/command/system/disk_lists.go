package system

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/protocol"
)

const unknown = "unknown"

const removalAdvice = `
To remove what you no longer need, with its files on all hosts:
  container       ddocker rm NAME
  job             ddocker jobs rm NAME
  volume          ddocker volume rm NAME
  image           ddocker rmi NAME
  dataset         ddocker dataset rm NAME
  backup          ddocker backup NAME off
  volume backup   ddocker volume backup NAME off
An image that is kept by jobs or other images frees its bytes only with them.
To remove your unused environments and code:
  ddocker image prune -a --filter "reference=*.ddocker/*"
`

// spaceRow is a row of the table by disk. Its numbers are null if the host has not reported them.
type spaceRow struct {
	Host, Path, Size, Free, Status           string
	SizeBytes, FreeBytes, Inodes, FreeInodes *int64
	IsClosed                                 bool
}

func writeSpace(a *command.App, disks []protocol.DiskSpace, l table.Listing) error {
	var rows []spaceRow
	for _, d := range disks {
		row := spaceRow{Host: d.Host, Path: d.Path, Size: unknown, Free: unknown, Status: describeSpace(d), IsClosed: d.Closed}
		if d.Missing == "" {
			row.Size, row.Free = table.DiskSize(d.Total), table.DiskSize(d.Free)
			row.SizeBytes, row.FreeBytes, row.Inodes, row.FreeInodes = &d.Total, &d.Free, &d.TotalInodes, &d.FreeInodes
		}
		rows = append(rows, row)
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.Host}}\t{{or .Path `-`}}\t{{.Size}}\t{{.Free}}\t{{.Status}}",
		Screen: []table.Column{
			{Title: "HOST", Cell: "{{.Host}}"}, {Title: "PATH", Cell: "{{or .Path `-`}}", Cut: 20},
			{Title: "SIZE", Cell: "{{.Size}}"}, {Title: "FREE", Cell: "{{.Free}}"}, {Title: "STATUS", Cell: "{{.Status}}", Prose: true},
		},
	}, l, rows)
}

// warnOfOtherFiles names the full hosts on which the tables explain less than half of the used space.
func warnOfOtherFiles(a *command.App, owned *protocol.Disks) {
	used, listed := map[string]int64{}, map[string]int64{}
	for _, d := range owned.Space {
		if d.Shortage == protocol.ShortOfSpace {
			used[d.Host] += d.Total - d.Free
		}
	}
	for _, row := range owned.Rows {
		listed[row.Host] += row.Total()
	}
	for _, host := range table.SortedKeys(used) {
		if other := used[host] - listed[host]; other > listed[host] {
			a.Warn(fmt.Sprintf(`%s on host %s are not in these tables, such as files outside Docker: an administrator sees more in "ddocker doctor"`, table.DiskSize(other), host))
		}
	}
}

func describeSpace(d protocol.DiskSpace) string {
	status := cmp.Or(d.Missing, "ok")
	switch d.Shortage {
	case protocol.ShortOfSpace:
		status = "full"
	case protocol.ShortOfInodes:
		status = fmt.Sprintf("full (%d of %d inodes free)", d.FreeInodes, d.TotalInodes)
	}
	if d.Closed {
		status += "; host takes no new work"
	}
	return status
}

// itemRow is the part of an item that is on one host. SizeBytes is -1 if it is unknown.
type itemRow struct {
	Kind                                                 protocol.ItemKind
	Name, Host, Owner, Size, LastUsed, Created, NeededBy string
	Project, KeptBy                                      string
	SizeBytes                                            int64
	LastUsedTime, CreatedTime                            *time.Time
	IsInUse                                              bool
}

func writeItems(a *command.App, items []protocol.DiskItem, l table.Listing) error {
	var rows []itemRow
	for _, item := range items {
		row := itemRow{
			Kind: item.Kind, Name: console.OneLine(item.Name), Owner: console.OneLine(item.Owner), NeededBy: item.NeededBy, IsInUse: item.InUse,
			Project: console.OneLine(item.Project), KeptBy: console.OneLine(strings.Trim(item.NeededBy+", "+item.SharedWith, ", ")),
			LastUsed: describeAge(item.LastUsed), LastUsedTime: table.KnownTime(item.LastUsed),
			Created: describeAge(item.Created), CreatedTime: table.KnownTime(item.Created),
		}
		if item.InUse {
			row.LastUsed = "in use"
		}
		for _, host := range table.SortedKeys(item.Sizes) {
			row.Host, row.SizeBytes, row.Size = host, item.Sizes[host], unknown
			if item.ID == host+"/"+item.Name { // a volume from outside the cluster: its bare name may mean the reader's own
				row.Name = item.ID
			}
			if row.SizeBytes >= 0 {
				row.Size = table.DiskSize(row.SizeBytes)
			}
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(x, y itemRow) int { return cmp.Compare(y.SizeBytes, x.SizeBytes) })

	columns := "{{.Name}}\t{{.Kind}}\t{{.Host}}\t{{or .Owner `-`}}\t{{.Size}}\t{{.LastUsed}}\t{{.Created}}"
	if slices.ContainsFunc(rows, func(r itemRow) bool { return r.Project != "" || r.KeptBy != "" }) {
		columns += "\t{{or .Project `-`}}\t{{or .KeptBy `-`}}" // scripts count the other columns
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: columns,
		Titles:  table.Titles{"LastUsed": "LAST USED", "KeptBy": "KEPT BY"},
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"}, {Title: "KIND", Cell: "{{.Kind}}"}, {Title: "HOST", Cell: "{{.Host}}"},
			{Title: "OWNER", Cell: "{{or .Owner `-`}}"}, {Title: "SIZE", Cell: "{{.Size}}"},
			{Title: "LAST USED", Cell: "{{.LastUsed}}"}, {Title: "CREATED", Cell: "{{.Created}}", Drop: 1},
			{Title: "PROJECT", Cell: "{{or .Project `-`}}", Optional: true},
			{Title: "NOTE", Cell: "{{with .KeptBy}}kept by {{.}}{{end}}", Optional: true, Prose: true},
		},
	}, l, rows)
}

func describeAge(at time.Time) string {
	if at.IsZero() {
		return unknown
	}
	return table.BriefAges(units.HumanDuration(time.Since(at))) + " ago"
}
