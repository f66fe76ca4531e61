package cli

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// imageSummary is one element of /images/json, with the cluster's additions.
type imageSummary struct {
	image.Summary
	Ddocker protocol.ImageExtra
}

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
}

func newImages(a *app) *cobra.Command {
	l, all, hosts := &listing{}, false, false
	c := &cobra.Command{
		Use:   "images [OPTIONS] [REPOSITORY[:TAG]]",
		Short: "List images",
		Long: "List the images of all hosts, one line for each name.\n\n" +
			"HOSTS is the number of hosts that have the image; 1/2 means that one host has it and\n" +
			"the cluster will copy it to a second one. A tag with @HOST marks a host where\n" +
			"that name refers to a different image.\n\n" +
			"Templates for --format can use docker's fields and .Copies .Hosts .Owner.",
		Example: "  ddocker images --hosts\n" +
			"  ddocker images --format 'table {{.Repository}}:{{.Tag}}\\t{{.Hosts}}'",
		Args:              arguments(0, 1),
		ValidArgsFunction: a.completeNames(1, imageNames),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				l.filters = append(l.filters, "reference="+args[0])
			}
			return a.images(c.Context(), l, all, hosts)
		},
	}
	c.Flags().BoolVarP(&all, "all", "a", false, "Show all images (default hides intermediate images)")
	c.Flags().BoolVar(&hosts, "hosts", false, "Show host names instead of a count")
	l.flags(c, "Only show image IDs")
	l.filterFlag(c)
	l.truncFlag(c)
	return c
}

func (a *app) images(ctx context.Context, l *listing, all, hosts bool) error {
	query, err := filterQuery(l.filters)
	if err != nil {
		return err
	}
	if all {
		query.Set("all", "1")
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	images, err := cluster.images(ctx, query)
	if err != nil {
		return err
	}
	var rows []imageRow
	for _, i := range images {
		rows = append(rows, imageRows(i, !l.noTrunc)...)
	}
	return write(a.Stdout, imageTable(hosts), *l, rows)
}

func (c *connection) images(ctx context.Context, query url.Values) ([]imageSummary, error) {
	var list []imageSummary
	err := c.get(ctx, "/images/json", query, &list)
	return list, err
}

func imageTable(hosts bool) table {
	last := "{{.Copies}}"
	if hosts {
		last = "{{.Hosts}}"
	}
	return table{
		columns:  "{{.Repository}}\t{{.Tag}}\t{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.Owner}}\t" + last,
		quiet:    "{{.ID}}",
		minWidth: 10,
		titles: titles{
			"Copies": "HOSTS", "CreatedAt": "CREATED AT", "CreatedSince": "CREATED", "Digest": "DIGEST",
			"Hosts": "HOSTS", "ID": "IMAGE ID", "Owner": "OWNER", "Repository": "REPOSITORY", "Size": "SIZE", "Tag": "TAG",
		},
		screen: []column{
			{title: "REPOSITORY", cell: "{{.Repository}}"}, {title: "TAG", cell: "{{.Tag}}"}, {title: "IMAGE ID", cell: "{{.ID}}", drop: 2},
			{title: "CREATED", cell: "{{.CreatedSince}}", drop: 3}, {title: "SIZE", cell: "{{.Size}}"},
			{title: "OWNER", cell: "{{.Owner}}", optional: true, drop: 1}, {title: "HOSTS", cell: last, prose: hosts},
		},
	}
}

// imageRows returns one row for each name of an image, or a single row if it has no name.
func imageRows(i imageSummary, trunc bool) []imageRow {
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
		row.ID = shortID(i.ID)
	}
	digests := map[string]string{}
	for _, text := range i.RepoDigests {
		repository, digest, _ := strings.Cut(text, "@")
		digests[repository] = digest
		row.Repository, row.Digest = repository, digest
	}
	var rows []imageRow
	for _, name := range i.RepoTags {
		row.Repository, row.Tag = splitTag(name)
		row.Digest, row.Owner = firstOf(digests[row.Repository], "<none>"), i.Ddocker.Owners[name]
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

// splitTag splits an image name at the colon of its tag. The colon before a registry's port does
// not count.
func splitTag(name string) (repository, tag string) {
	colon := strings.LastIndex(name, ":")
	if colon < strings.LastIndex(name, "/") || colon < 0 {
		return name, ""
	}
	return name[:colon], name[colon+1:]
}
