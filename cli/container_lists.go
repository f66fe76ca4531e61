package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"
)

// addListFormats gives --format to those of docker's commands under parent that list something of a container without it.
func (a *app) addListFormats(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		switch c.Name() {
		case "port":
			addListFormat(a, c, (*connection).listPorts)
		case "diff":
			addListFormat(a, c, (*connection).listChanges)
		case "top":
			addListFormat(a, c, (*connection).listProcesses)
		}
	}
}

// addListFormat prints the rows of list if the command has a container and --format. Otherwise the command runs as before.
func addListFormat[Row any](a *app, c *cobra.Command, list func(*connection, context.Context, string, []string) ([]Row, error)) {
	if c.Flags().Lookup("format") == nil {
		new(answerFormat).flag(c)
	}
	usual := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		format := c.Flag("format").Value.String()
		// What follows the container of top is for ps, which has no JSON.
		if n := len(args); n > 2 && args[n-2] == "--format" && args[n-1] == "json" {
			format, args = "json", args[:n-2]
		} else if n > 1 && args[n-1] == "--format=json" {
			format, args = "json", args[:n-1]
		}
		if len(args) == 0 || (listing{format: format}).isPlain() {
			return usual(c, args)
		}
		if err := named(1, -1, 1)(c, args); err != nil {
			return err
		}
		cluster, err := a.connect()
		if err != nil {
			return err
		}
		rows, err := list(cluster, c.Context(), args[0], args[1:])
		if err != nil {
			return err
		}
		return write(a.Stdout, table{}, listing{format: format}, rows)
	}
}

// portRow is one address at which a container's port is published.
type portRow struct {
	Port             int
	Protocol, HostIP string
	HostPort         int
}

// listPorts returns the published ports of a container. Only may name one, as PORT[/PROTOCOL].
func (c *connection) listPorts(ctx context.Context, name string, only []string) (rows []portRow, err error) {
	var found container.InspectResponse
	if err := c.get(ctx, "/containers/"+name+"/json", acceptUnreachable(), &found); err != nil || found.NetworkSettings == nil {
		return nil, err
	}
	wanted := strings.ToLower(strings.Join(only, ""))
	if wanted != "" && !strings.Contains(wanted, "/") {
		wanted += "/tcp"
	}
	for port, bindings := range found.NetworkSettings.Ports {
		for _, b := range bindings {
			if hostPort, _ := strconv.Atoi(b.HostPort); wanted == "" || wanted == string(port) {
				rows = append(rows, portRow{port.Int(), port.Proto(), b.HostIP, hostPort})
			}
		}
	}
	if wanted != "" && len(rows) == 0 {
		return nil, fmt.Errorf("no public port '%s' published for %s", only[0], name) // docker's own text
	}
	slices.SortStableFunc(rows, func(x, y portRow) int { return cmp.Or(x.Port-y.Port, cmp.Compare(x.Protocol, y.Protocol)) })
	return rows, nil
}

// changeRow is a file that a container has added (A), changed (C) or deleted (D).
type changeRow struct{ Type, Path string }

func (c *connection) listChanges(ctx context.Context, name string, _ []string) (rows []changeRow, err error) {
	changes, err := c.docker.ContainerDiff(ctx, name)
	for _, change := range changes {
		rows = append(rows, changeRow{change.Kind.String(), change.Path})
	}
	return rows, err
}

// listProcesses returns a container's processes. The options of ps choose the columns, whose titles are the keys of a row.
func (c *connection) listProcesses(ctx context.Context, name string, options []string) (rows []map[string]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	top, err := c.docker.ContainerTop(ctx, name, options)
	for _, cells := range top.Processes {
		row := map[string]string{}
		for i := range min(len(cells), len(top.Titles)) {
			row[top.Titles[i]] = cells[i]
		}
		rows = append(rows, row)
	}
	return rows, err
}
