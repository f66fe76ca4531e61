package image

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// imageRow is one name of an image, as templates and --format json see it.
type imageRow struct {
	Copies       string
	CreatedAt    string
	CreatedSince string
	Digest       string
	Hosts        string
	ID           string
	Owner        string
	Repository   string
	Size         string
	Tag          string

	FullID      string
	CreatedTime time.Time `json:",omitzero"`
	SizeBytes   int64
	// HostNames have the image, and AwayHosts had it and do not answer. WantedCopies is 0 if the cluster does not copy it.
	HostNames, AwayHosts []string `json:",omitempty"`
	WantedCopies         int
	Shared               bool `json:",omitempty"`
}

// NewImages returns the command "ddocker images".
func NewImages(a *command.App) *cobra.Command {
	l, all, hosts := &table.Listing{}, false, false
	c := &cobra.Command{
		Use:   "images [OPTIONS] [REPOSITORY[:TAG]]",
		Short: "List images",
		Long: "List the images of all hosts, one line for each name.\n\n" +
			"HOSTS is the number of hosts that have the image; 1/2 means that one host has it and\n" +
			"the cluster will copy it to a second one. A tag with @HOST marks a host where\n" +
			"that name refers to a different image.\n\n" +
			"Templates for --format can use docker's fields and .Copies .Hosts .Owner .Shared.",
		Example: "  ddocker images --hosts\n" +
			"  ddocker images --format 'table {{.Repository}}:{{.Tag}}\\t{{.Hosts}}'",
		Args:              syntax.Arguments(0, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.ImageNames),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				l.Filters = append(l.Filters, "reference="+args[0])
			}
			return runImages(c.Context(), a, l, all, hosts)
		},
	}
	c.Flags().BoolVarP(&all, "all", "a", false, "Show all images (default hides intermediate images, and submitted code on a terminal)")
	c.Flags().BoolVar(&hosts, "hosts", false, "Show host names instead of a count")
	l.Flags(c, "Only show image IDs")
	l.FilterFlag(c)
	l.TruncFlag(c)
	return c
}

func runImages(ctx context.Context, a *command.App, l *table.Listing, all, hosts bool) error {
	query, err := table.FilterQuery(l.Filters)
	if err != nil {
		return err
	}
	if all {
		query.Set("all", "1")
	}
	isByName := slices.ContainsFunc(l.Filters, func(filter string) bool { return strings.HasPrefix(filter, "reference=") })
	foldsCode := l.IsForPerson(a.Stdout) && !all && !isByName
	if !foldsCode {
		query.Set(protocol.QueryArchivedCode, "1")
	}

	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	images, err := cluster.Images(ctx, query)
	if err != nil {
		return err
	}
	var rows []imageRow
	for _, i := range images {
		rows = append(rows, imageRows(i, !l.NoTrunc)...)
	}

	listed := len(rows)
	if foldsCode {
		rows = slices.DeleteFunc(rows, func(r imageRow) bool { return IsCodeImage(r.Repository) })
	}
	defer table.TellFolded(a.Stderr, listed-len(rows), "recent code image", "ddocker images -a")

	t := imageTable(hosts)
	if l.NoTrunc { // a fitted table has this beside the owner
		t.Screen = append(t.Screen, table.Column{Title: "SHARED", Cell: "{{if and .Owner .Shared}}yes{{end}}", Optional: true})
	}
	return table.Write(a.Stdout, t, *l, rows)
}

func imageTable(hosts bool) table.Layout {
	last := "{{.Copies}}"
	if hosts {
		last = "{{.Hosts}}"
	}
	return table.Layout{
		Columns:  "{{.Repository}}\t{{.Tag}}\t{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.Owner}}\t" + last,
		Quiet:    "{{.ID}}",
		MinWidth: 10,
		Titles: table.Titles{
			"Copies": "HOSTS", "CreatedAt": "CREATED AT", "CreatedSince": "CREATED", "Digest": "DIGEST",
			"Hosts": "HOSTS", "ID": "IMAGE ID", "Owner": "OWNER", "Repository": "REPOSITORY", "Shared": "SHARED", "Size": "SIZE", "Tag": "TAG",
		},
		Screen: []table.Column{
			{Title: "REPOSITORY", Cell: "{{.Repository}}"}, {Title: "TAG", Cell: "{{.Tag}}"}, {Title: "IMAGE ID", Cell: "{{.ID}}", Drop: 2},
			{Title: "CREATED", Cell: "{{.CreatedSince}}", Drop: 3}, {Title: "SIZE", Cell: "{{.Size}}"},
			{Title: "OWNER", Cell: "{{.Owner}}{{if and .Owner .Shared}} (shared){{end}}", Optional: true, Drop: 1, IsAbridged: true},
			{Title: "HOSTS", Cell: last, Prose: hosts},
		},
	}
}

// imageRows returns one row for each name of an image, or a single row if it has no name.
func imageRows(i apiclient.ImageSummary, trunc bool) []imageRow {
	created := time.Unix(i.Created, 0)
	row := imageRow{
		CreatedAt:    created.String(),
		CreatedSince: units.HumanDuration(time.Since(created)) + " ago",
		Digest:       "<none>",
		ID:           i.ID,
		Repository:   "<none>",
		Size:         units.HumanSizeWithPrecision(float64(i.Size), 3),
		Tag:          "<none>",
		FullID:       i.ID,
		SizeBytes:    i.Size,
	}
	if i.Created > 0 {
		row.CreatedTime = created
	}
	if trunc {
		row.ID = table.ShortID(i.ID)
	}
	digests := map[string]string{}
	for _, text := range i.RepoDigests {
		repository, digest, _ := strings.Cut(text, "@")
		digests[repository] = digest
		row.Repository, row.Digest = repository, digest
	}
	var rows []imageRow
	for _, name := range i.RepoTags {
		row.Repository, row.Tag = SplitTag(name)
		row.Digest, row.Owner = cmp.Or(digests[row.Repository], "<none>"), i.Ddocker.Owners[name]
		row.Shared = slices.Contains(i.Ddocker.Shared, name)
		row.fillHosts(&i.Ddocker, localTo(name))
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		row.fillHosts(&i.Ddocker, "")
		rows = append(rows, row)
	}
	return rows
}

// fillHosts sets which hosts have the image. Copies reads "1/2" while there are too few of them. If local is not empty,
// the name exists on that host only.
func (r *imageRow) fillHosts(x *protocol.ImageExtra, local string) {
	elsewhere := func(host string) bool { return local != "" && host != local }
	r.HostNames, r.AwayHosts = slices.DeleteFunc(slices.Clone(x.Hosts), elsewhere), slices.DeleteFunc(slices.Clone(x.Away), elsewhere)
	r.Copies, r.WantedCopies = strconv.Itoa(len(r.HostNames)), 0
	if local == "" {
		r.WantedCopies = x.Replicas
	}
	if len(r.HostNames) < r.WantedCopies {
		r.Copies += "/" + strconv.Itoa(r.WantedCopies)
	}
	hosts := slices.Clone(r.HostNames)
	for _, away := range r.AwayHosts {
		hosts = append(hosts, away+" (away)")
	}
	r.Hosts = strings.Join(hosts, ", ")
}

// localTo returns the HOST of NAME@HOST, or "" for other names.
func localTo(name string) string {
	_, host, _ := strings.Cut(name, "@")
	if strings.Contains(host, ":") {
		return "" // a digest
	}
	return host
}

// SplitTag splits an image name at the colon of its tag. The colon before a registry's port does
// not count.
func SplitTag(name string) (repository, tag string) {
	colon := strings.LastIndex(name, ":")
	if colon < strings.LastIndex(name, "/") || colon < 0 {
		return name, ""
	}
	return name[:colon], name[colon+1:]
}
