package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ddocker/cli/code"
	"ddocker/cli/jobs"
)

// jobPlan is what submit would do, as templates and --format json see it.
type jobPlan struct {
	Name, Image string // Name is "NAME" without --name
	Members     []plannedMember
	Directory   string // empty if none is sent
	Files       []plannedFile
	Bytes       int64
	Warnings    []string // about the files
}

type plannedMember struct {
	Name    string
	Values  map[string]string
	Command []string
}

type plannedFile struct {
	Path  string
	Bytes int64
}

func (o *submitOptions) plan(points []jobs.Point, tree *code.Tree) jobPlan {
	o.name = firstOf(o.name, "NAME")
	plan := jobPlan{Name: o.name, Image: o.image, Files: []plannedFile{}, Warnings: []string{}}
	for _, p := range points {
		request := o.memberRequest(p)
		m := plannedMember{request.Name, map[string]string{}, append([]string{}, slices.Concat(request.Config.Entrypoint, request.Config.Cmd)...)}
		for i, name := range p.Names {
			m.Values[name] = p.Values[i]
		}
		plan.Members = append(plan.Members, m)
	}
	if tree != nil {
		plan.Directory, plan.Bytes, plan.Warnings = tree.Root, tree.Bytes, append(plan.Warnings, tree.Warnings...)
		for _, file := range tree.Files {
			plan.Files = append(plan.Files, plannedFile{file.Path, file.Size})
		}
	}
	return plan
}

// writePlan lists the members and the files.
func (a *app) writePlan(o *submitOptions, points []jobs.Point, tree *code.Tree) error {
	plan := o.plan(points, tree)
	if o.list.format != "" && o.list.format != "table" {
		return write(a.Stdout, table{}, o.list, []jobPlan{plan})
	}
	type row struct{ Name, Values, Command string }
	var rows []row
	for at, m := range plan.Members {
		for i, word := range m.Command {
			if word == "" || strings.ContainsAny(word, " \t\n\"'") {
				m.Command[i] = strconv.Quote(word)
			}
		}
		rows = append(rows, row{m.Name, dash(points[at].String()), dash(strings.Join(m.Command, " "))})
	}
	t := table{columns: "{{.Name}}\t{{.Values}}\t{{.Command}}", titles: titles{"Name": "NAME", "Values": "VALUES", "Command": "COMMAND"}}
	if err := write(a.Stdout, t, listing{}, rows); err != nil || tree == nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "\nIt would send %s, %s:\n", count(len(plan.Files), "file"), formatCodeSize(plan.Bytes))
	for _, file := range plan.Files {
		fmt.Fprintf(a.Stdout, "%10s  %s\n", formatCodeSize(file.Bytes), file.Path)
	}
	for _, warning := range plan.Warnings {
		a.warn(warning)
	}
	return nil
}
