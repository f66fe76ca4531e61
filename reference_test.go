//go:build linux && cgo

package main

import (
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

var update = flag.Bool("update", false, "rewrite the command reference")

const updateCommands = "go test . -run TestCommandReference -update"

// hostEnv returns the surroundings of the program on a host, which has the agent's commands, too.
func hostEnv() command.Env {
	env := command.Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard, Getenv: url.Values{}.Get}
	completeEnv(&env)
	return env
}

func TestCommandReferenceIsUpToDate(t *testing.T) {
	const (
		page   = "docs/reference/commands.md"
		marker = "<!-- The rest of this page is generated: " + updateCommands + " -->\n"
	)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	written, got, found := strings.Cut(string(text), marker)
	if !found {
		t.Fatalf("%s lacks the line %s", page, marker)
	}

	switch want := describeCommands(cli.NewRoot(&command.App{Env: hostEnv()})); {
	case *update:
		if err := os.WriteFile(page, []byte(written+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s is out of date: run %s", page, updateCommands)
	}
}

// describeCommands returns a line of Markdown for each command, under the titles of the help.
func describeCommands(root *cobra.Command) string {
	var page strings.Builder
	for _, group := range root.Groups() {
		var commands []*cobra.Command
		for _, top := range syntax.ShownCommands(root) {
			if top.GroupID == group.ID {
				commands = append(commands, listRunnable(top)...)
			}
		}

		fmt.Fprintf(&page, "\n### %s\n\n", group.Title)
		for _, same := range groupSynonyms(commands) {
			fmt.Fprintf(&page, "- `%s`: %s.\n", strings.Join(same.names, "`, `"), same.summary)
		}
	}
	return page.String()
}

// listRunnable returns c and the commands below it that do something by themselves, without Docker's longer names.
func listRunnable(c *cobra.Command) (all []*cobra.Command) {
	if !syntax.NeedsCommand(c) && !isLongerName(c) {
		all = append(all, c)
	}
	for _, sub := range syntax.ShownCommands(c) {
		all = append(all, listRunnable(sub)...)
	}
	return all
}

// isLongerName reports whether c only repeats another command, as "container run" and "image ls" do.
func isLongerName(c *cobra.Command) bool {
	if noun := c.Parent().Name(); noun != "container" && noun != "image" {
		return false
	}

	// Unlike "create", Docker's "container create" asks nothing and starts nothing.
	if c.Name() == "create" {
		return false
	}
	return c.Name() == "ls" || slices.Contains(syntax.CommandNames(c.Root()), c.Name())
}

// synonyms are the commands that have one summary, such as "jobs" and "jobs ls".
type synonyms struct {
	names   []string
	summary string
}

func groupSynonyms(commands []*cobra.Command) (all []*synonyms) {
	bySummary := map[string]*synonyms{}
	for _, c := range commands {
		same := bySummary[c.Short]
		if same == nil {
			same = &synonyms{summary: c.Short}
			bySummary[c.Short] = same
			all = append(all, same)
		}
		same.names = append(same.names, syntax.CommandWords(c))
	}
	return all
}
