package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referenceHead = `# Commands

This page is generated from the program's help: ` + "`go test . -run TestCommandReference -update`" + `.
` + "`ddocker COMMAND --help`" + ` has more, with examples. Options without a description are Docker's, or are under "Shared options".
`

// commandPage is the manual's page of all commands while it is written.
type commandPage struct {
	strings.Builder
	docker map[string]*cobra.Command // docker's originals, by their paths
	uses   map[string]int            // how many commands have an option, by its entry
	shared []string                  // the entries of the options that several commands have
}

// Reference returns the manual's page of all commands, in Markdown. It describes what is ddocker's own, and only names
// what docker's manual describes. env.Args must be empty.
func Reference(env Env) string {
	root := newRoot(&app{Env: env})
	r := &commandPage{docker: map[string]*cobra.Command{}, uses: map[string]int{}}
	for _, top := range dockerCommands(new(command.DockerCli)) {
		visit(top, func(c *cobra.Command) { r.docker[c.CommandPath()] = c })
	}
	for _, c := range descendants(root) {
		for _, f := range r.ownFlags(c) {
			r.uses[optionEntry(f)]++
		}
	}
	r.WriteString(referenceHead)
	for _, group := range root.Groups() {
		fmt.Fprintf(r, "\n## %s\n\n", group.Title)
		var unchanged []string
		for _, top := range shownCommands(root) {
			if top.GroupID == group.ID {
				unchanged = append(unchanged, r.writeTree(top)...)
			}
		}
		if len(unchanged) > 0 {
			fmt.Fprintf(r, "- As in Docker: `%s`.\n", strings.Join(unchanged, "`, `"))
		}
	}
	slices.Sort(r.shared)
	run, _, _ := root.Find([]string{"run"})
	_, common, other := splitRunFlags(run)
	fmt.Fprintf(r, "\n## Shared options\n\n- %s\n", strings.Join(append(r.shared, optionEntry(root.Flag("host"))), "\n- "))
	fmt.Fprintf(r, "\n## Docker's options of run, create and submit\n\n%s.\n", optionNames(slices.Concat(common, other)))
	return r.String()
}

// writeTree writes the entries of a command and of those below it. It returns those that need none, such as "volume ls|rm".
func (r *commandPage) writeTree(top *cobra.Command) (unchanged []string) {
	var below []string
	for _, c := range append([]*cobra.Command{top}, descendants(top)...) {
		switch {
		case needsCommand(c):
		case c != top && (r.isDockers(c) || isSecondName(c)):
			below = append(below, c.Name())
		case r.isDockers(c):
			unchanged = append(unchanged, c.Name())
		default:
			r.writeCommand(c)
		}
	}
	if len(below) > 0 {
		unchanged = append(unchanged, top.Name()+" "+strings.Join(below, "|"))
	}
	return unchanged
}

func (r *commandPage) writeCommand(c *cobra.Command) {
	var named []*pflag.Flag
	var described []string
	own := r.ownFlags(c)
	for _, f := range shownFlags(c.LocalFlags()) {
		switch entry := optionEntry(f); {
		case !slices.Contains(own, f):
			if !hasRunFlags(c) {
				named = append(named, f)
			}
		case r.uses[entry] == 1:
			described = append(described, entry)
		default:
			named = append(named, f)
			if !slices.Contains(r.shared, entry) {
				r.shared = append(r.shared, entry)
			}
		}
	}
	usage, _, _ := strings.Cut(useLine(c), "\n")
	usage = strings.NewReplacer("ddocker ", "", " [OPTIONS]", "").Replace(usage)
	fmt.Fprintln(r, strings.TrimSpace(fmt.Sprintf("- `%s`: %s. %s", usage, c.Short, optionNames(named))))
	for _, entry := range described {
		fmt.Fprintf(r, "  - %s\n", entry)
	}
}

// ownFlags returns the flags of c that docker's manual does not describe.
func (r *commandPage) ownFlags(c *cobra.Command) []*pflag.Flag {
	if hasRunFlags(c) {
		cluster, _, _ := splitRunFlags(c)
		return cluster
	}
	original := r.docker[commandWords(c)]
	return slices.DeleteFunc(shownFlags(c.LocalFlags()), func(f *pflag.Flag) bool {
		return f.Name == "host" || original != nil && original.Flags().Lookup(f.Name) != nil
	})
}

// isDockers reports whether docker has the command, and ddocker has added nothing to its help.
func (r *commandPage) isDockers(c *cobra.Command) bool {
	original := r.docker[commandWords(c)]
	return original != nil && c.Short == original.Short && (c.Example == "") == (original.Example == "") && len(r.ownFlags(c)) == 0
}

// isSecondName reports whether c is docker's longer name for a command, such as "container run" or "image ls".
func isSecondName(c *cobra.Command) bool {
	return c.Parent().Name() == "container" || c.Parent().Name() == "image" && slices.Contains([]string{"ls", "rm", "tag"}, c.Name())
}

// descendants returns all commands below c that the help shows.
func descendants(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range shownCommands(c) {
		all = append(append(all, sub), descendants(sub)...)
	}
	return all
}

// aside matches a remark in brackets, and all that follows the first sentence.
var aside = regexp.MustCompile(` \([^)]*\)|\. .*`)

// optionEntry returns a flag's name and the main part of its description.
func optionEntry(f *pflag.Flag) string {
	_, text := pflag.UnquoteUsage(f)
	text = aside.ReplaceAllString(text, "")
	return optionNames([]*pflag.Flag{f}) + ": " + strings.ReplaceAll(text, "<", `\<`)
}

func optionNames(flags []*pflag.Flag) string {
	var names []string
	for _, f := range flags {
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + "/" + name
		}
		names = append(names, "`"+name+"`")
	}
	return strings.Join(names, ", ")
}
