package container

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
)

// AddListFormats gives --format to those of docker's commands under parent that list something of a container without it.
func AddListFormats(a *command.App, parent *cobra.Command) {
	for _, c := range parent.Commands() {
		switch c.Name() {
		case "port":
			addListFormat(a, c, listPortRows)
		case "diff":
			addListFormat(a, c, listChanges)
		case "top":
			addListFormat(a, c, listProcesses)
		}
	}
}

// addListFormat prints the rows of list if the command has a container and --format. Otherwise the command runs as before.
func addListFormat[Row any](a *command.App, c *cobra.Command, list func(context.Context, *apiclient.Connection, string, []string) ([]Row, error)) {
	if c.Flags().Lookup("format") == nil {
		new(table.AnswerFormat).Flag(c)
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
		if len(args) == 0 || (table.Listing{Format: format}).IsPlain() {
			return usual(c, args)
		}
		if err := syntax.Named(1, -1, 1)(c, args); err != nil {
			return err
		}
		cluster, err := a.Connect()
		if err != nil {
			return err
		}
		rows, err := list(c.Context(), cluster, args[0], args[1:])
		if err != nil {
			return err
		}
		return table.Write(a.Stdout, table.Layout{}, table.Listing{Format: format}, rows)
	}
}

// portRow is one address at which a container's port is published.
type portRow struct {
	Port             int
	Protocol, HostIP string
	HostPort         int
}

// listPortRows returns the published ports of a container. Only may name one, as PORT[/PROTOCOL].
func listPortRows(ctx context.Context, c *apiclient.Connection, name string, only []string) (rows []portRow, err error) {
	var found container.InspectResponse
	if err := c.Get(ctx, "/containers/"+name+"/json", apiclient.AcceptUnreachable(), &found); err != nil || found.NetworkSettings == nil {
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

func listChanges(ctx context.Context, c *apiclient.Connection, name string, _ []string) (rows []changeRow, err error) {
	changes, err := c.Docker.ContainerDiff(ctx, name)
	for _, change := range changes {
		rows = append(rows, changeRow{change.Kind.String(), change.Path})
	}
	return rows, err
}

// listProcesses returns a container's processes. The options of ps choose the columns, whose titles are the keys of a row.
func listProcesses(ctx context.Context, c *apiclient.Connection, name string, options []string) (rows []map[string]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	top, err := c.Docker.ContainerTop(ctx, name, options)
	for _, cells := range top.Processes {
		row := map[string]string{}
		for i := range min(len(cells), len(top.Titles)) {
			row[top.Titles[i]] = cells[i]
		}
		rows = append(rows, row)
	}
	return rows, err
}
