package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

// everydayHelp is the first page of the help. It has to fit a screen of 40 lines.
const everydayHelp = `Usage: ddocker COMMAND [ARGUMENTS]

Run containers on your lab's machines and GPUs as if they were one.

Start work:
  ddocker run IMAGE [COMMAND]      Run a container on a host with free resources
  ddocker create                   Create and start a container, step by step
  ddocker submit IMAGE COMMAND     Queue a job or a sweep with this directory

See what is going on:
  ddocker ps [-a]                  List running containers; with -a, all
  ddocker jobs [JOB]               List jobs, or the members of one job
  ddocker queue                    List the queued containers
  ddocker why CONTAINER            Explain why a container is still queued
  ddocker nodes                    List the hosts and their free resources
  ddocker nvidia-smi [HOST]        Show GPU usage
  ddocker top                      Watch GPUs, containers and the queue
  ddocker whoami                   Show your role, GPU quota and what you use
  ddocker web                      Open the cluster in a browser

Work with a container:
  ddocker logs CONTAINER           Show its output
  ddocker exec CONTAINER           Open a shell in it
  ddocker forward CONTAINER        Reach its ports, such as Jupyter's, from here
  ddocker cp CONTAINER:PATH .      Copy files out of it, or into it
  ddocker stop CONTAINER           Stop it
  ddocker start CONTAINER          Start it again
  ddocker rm CONTAINER             Remove it

Images and data:
  ddocker images                   List images
  ddocker commit CONTAINER IMAGE   Save a container as an image
  ddocker dataset                  Keep data that any host can mount

More:
  ddocker login ssh://HOST         Use the cluster from your laptop
  ddocker setup FILE               Start a cluster on your lab's machines
  ddocker COMMAND --help           Show a command's options and examples
  ddocker help --all               List all commands, also for administrators
`

// The titles in the list of all commands.
const (
	containerTitle = "Containers"
	jobTitle       = "Jobs and the queue"
	clusterTitle   = "The cluster"
	imageTitle     = "Images"
	storageTitle   = "Datasets, networks and volumes"
	clientTitle    = "This machine"
	adminTitle     = "Administration"
)

func newHelp(a *command.App) *cobra.Command {
	all := false
	c := &cobra.Command{
		Use:   "help [OPTIONS] [COMMAND]",
		Short: "Show the help of ddocker or of a command",
		Args:  cobra.ArbitraryArgs,
		ValidArgsFunction: func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			topic, _, _ := c.Root().Find(args)
			return syntax.CommandNames(topic), cobra.ShellCompDirectiveNoFileComp
		},
		Run: func(c *cobra.Command, args []string) {
			topic, rest, _ := c.Root().Find(args) // every command checks its own arguments, so this cannot fail
			writeHelp(a, topic, rest, all)
		},
	}
	c.Flags().BoolVarP(&all, "all", "a", false, "List all commands, or all options of the command")
	return c
}

// writeHelp prints the help of c, which args have followed on the command line. Without all, the two longest kinds of
// pages show only what most users need.
func writeHelp(a *command.App, c *cobra.Command, args []string, all bool) {
	if syntax.NeedsCommand(c) && len(args) > 0 {
		a.Warn(syntax.UnknownCommand(c, args[0]))
	}
	if !c.HasParent() && !all {
		io.WriteString(a.Stdout, everydayHelp)
		return
	}
	io.WriteString(a.Stdout, commandHelp(c, all))
}

// commandHelp returns the help of one command, in docker's layout.
func commandHelp(c *cobra.Command, all bool) string {
	blocks := []string{fill("Usage:  " + syntax.UseLine(c))}
	for text := range strings.SplitSeq(strings.TrimSpace(cmp.Or(c.Long, c.Short)), "\n\n") {
		blocks = append(blocks, fill(text))
	}
	section := func(title, body string) {
		if body != "" {
			blocks = append(blocks, title+":\n"+body)
		}
	}
	section("Examples", foldCommands(strings.TrimRight(c.Example, "\n")))
	for _, group := range c.Groups() {
		section(group.Title, commandList(c, group.ID))
	}
	section("Commands", commandList(c, ""))
	if c.HasSubCommands() {
		blocks = append(blocks, fill("Run '"+c.CommandPath()+" COMMAND --help' for more information on a command."))
	}
	if !syntax.HasRunFlags(c) {
		section("Options", flagList(syntax.ShownFlags(c.LocalFlags())))
		section("Global options", flagList(syntax.ShownFlags(c.InheritedFlags())))
		return strings.Join(blocks, "\n\n") + "\n"
	}
	for _, group := range groupRunFlags(c, all) {
		section(group.title, flagList(group.flags))
	}
	if !all {
		blocks = append(blocks, fill(fmt.Sprintf("Run 'ddocker help --all %s' to see the rarer options, such as those for backups and failover, and Docker's others.", syntax.CommandWords(c))))
	}
	return strings.Join(blocks, "\n\n") + "\n"
}

// commandList lists the subcommands of c that are in one group.
func commandList(c *cobra.Command, group string) string {
	var rows []helpRow
	for _, sub := range syntax.ShownCommands(c) {
		if sub.GroupID == group {
			rows = append(rows, helpRow{fmt.Sprintf("  %-10s", sub.Name()), sub.Short})
		}
	}
	return twoColumns(rows)
}

func flagList(flags []*pflag.Flag) string {
	var rows []helpRow
	for _, f := range flags {
		rows = append(rows, helpRow{flagName(f), flagText(f)})
	}
	return twoColumns(rows)
}

// flagName returns a flag and the type of its value, such as "-n, --last int". A word in
// back-quotes in the flag's description replaces the type.
func flagName(f *pflag.Flag) string {
	name := "      --" + f.Name
	if f.Shorthand != "" {
		name = "  -" + f.Shorthand + ", --" + f.Name
	}
	kind, _ := pflag.UnquoteUsage(f)
	if kind == "stringArray" || kind == "strings" {
		kind = "list"
	}
	if f.NoOptDefVal != "" && f.Value.Type() == "string" { // a value after a blank would be read as an argument
		return name + "[=" + kind + "]"
	}
	return strings.TrimRight(name+" "+kind, " ")
}

func flagText(f *pflag.Flag) string {
	_, usage := pflag.UnquoteUsage(f)
	switch f.DefValue {
	case "", "0", "0s", "false", "[]", "map[]", "<nil>":
		return usage
	}
	if f.Value.Type() == "string" {
		return fmt.Sprintf("%s (default %q)", usage, f.DefValue)
	}
	return usage + " (default " + f.DefValue + ")"
}
