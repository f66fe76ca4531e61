package cli_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

func TestTheFirstPageOfTheHelpFitsAScreen(t *testing.T) {
	if lines := strings.Count(cli.EverydayHelp, "\n"); lines > 40 || !cli.FitsHelp(cli.EverydayHelp) {
		t.Errorf("it has %d lines, or one is too long", lines)
	}
	clitest.WantRealCommands(t, clitest.WholeTree(), cli.EverydayHelp)
	for _, args := range []string{"", "-h", "--help", "help", "-h jobs wait"} {
		for _, clientOnly := range []bool{false, true} {
			var out strings.Builder
			env := command.Env{Args: strings.Fields(args), Stdin: clitest.Unread{T: t}, Stdout: &out, Stderr: &out, Getenv: url.Values{}.Get, ClientOnly: clientOnly}
			if code := cli.Execute(t.Context(), env); code != 0 || out.String() != cli.EverydayHelp {
				t.Errorf("ddocker %s: exit code %d:\n%s", args, code, &out)
			}
		}
	}
}

func TestTheListOfAllCommandsEndsWithTheAdministrators(t *testing.T) {
	r := clitest.NewAgent(t).Runs(t, "", "help", "--all")
	for _, c := range syntax.ShownCommands(clitest.WholeTree()) {
		if c.GroupID == "" || !strings.Contains(r.Stdout, "\n  "+c.Name()+" ") {
			t.Errorf("%s is under no title", c.Name())
		}
	}
	if !regexp.MustCompile(`\nAdministration:\n(  .*\n)*  raft (.+\n)+\nRun 'ddocker COMMAND --help'`).MatchString(r.Stdout) {
		t.Error(r.Stdout)
	}
}

func TestHelpHasDockersLayout(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Runs(t, "", "--version").Wants(t, 0, "ddocker version 1.2.3\n")
	g.Runs(t, "", "unpause", "--help").Wants(t, 0, `Usage:  ddocker unpause CONTAINER [CONTAINER...]

Unpause all processes within one or more containers

Global options:
      --help         Print usage
  -H, --host string  Agent to connect to: a socket path, HOST[:PORT] (over TLS)
                     or ssh://HOST. With a comma-separated list, the first agent
                     that answers
`)
	if r := g.Runs(t, "", "help", "queue"); !strings.HasPrefix(r.Stdout, "Usage:  ddocker queue [OPTIONS]\n") {
		t.Errorf("queue needs no subcommand:\n%s", r.Stdout)
	}
}

func TestEveryCommandIsExplainedWithin80Columns(t *testing.T) {
	g := clitest.NewAgent(t)
	syntax.Visit(clitest.WholeTree(), func(c *cobra.Command) {
		if c.Short == "" || (c.Args == nil && c.Runnable()) {
			t.Errorf("%s lacks a description or a check of its arguments", c.CommandPath())
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s: --%s is not described", c.CommandPath(), f.Name)
			}
		})
		if help := cli.CommandHelp(c, true); !cli.FitsHelp(help) {
			t.Errorf("a line is too long:\n%s", help)
		}
		if c.HasParent() {
			g.Runs(t, "", append(strings.Fields(syntax.CommandWords(c)), "-h")...).Wants(t, 0, cli.CommandHelp(c, false))
		}
	})
}

func TestFlagsAreGroupedByPurposeAndRareOnesComeOnRequest(t *testing.T) {
	g := clitest.NewAgent(t)
	order := regexp.MustCompile(`(?s)\nResources:\n.* --gpus .* --type .*\nCode and data:\n.* --volume `)
	for _, command := range []string{"run", "create", "submit", "why", "container run", "container create"} {
		short := g.Runs(t, "", strings.Fields(command+" --help")...).Stdout
		if !order.MatchString(short) || strings.Contains(short, " --label ") || strings.Contains(short, " --backup ") || !strings.Contains(short, "'ddocker help --all "+command+"'") {
			t.Errorf("%s --help:\n%s", command, short)
		}
		long := g.Runs(t, "", strings.Fields("help --all "+command)...).Stdout
		if !order.MatchString(long) || !strings.Contains(long, " --label ") || strings.Contains(long, "Windows only") {
			t.Errorf("help --all %s:\n%s", command, long)
		}

		c, _, _ := clitest.WholeTree().Find(strings.Fields(command))
		_, others, _ := strings.Cut(long, "\nOther Docker options:\n")
		for _, f := range cli.ListClusterFlags(c) {
			if strings.Contains(others, "  --"+f.Name+" ") {
				t.Errorf("--%s of %s is in no group", f.Name, command)
			}
		}
	}
	g.Runs(t, "", "run", "--hostname").Wants(t, 125, "", "flag needs an argument: --hostname")
}
