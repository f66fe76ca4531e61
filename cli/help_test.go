package cli

import (
	"io"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func wholeTree() *cobra.Command {
	a := &app{Env: Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard, Getenv: url.Values{}.Get}}
	root := newRoot(a)
	root.InitDefaultHelpCmd()
	return root
}

// namedCommand matches a command line in a text of the help, up to its first placeholder.
var namedCommand = regexp.MustCompile(`(?:"|  )ddocker((?: [a-z-]+)*)`)

// wantRealCommands fails if text names a command or a long flag that does not exist.
func wantRealCommands(t *testing.T, root *cobra.Command, text string) {
	t.Helper()
	for _, found := range namedCommand.FindAllStringSubmatch(text, -1) {
		c, rest, _ := root.Find(strings.Fields(found[1]))
		if len(rest) == 0 {
			continue
		}
		if flag, isLong := strings.CutPrefix(rest[0], "--"); needsCommand(c) || isLong && c.Flag(flag) == nil {
			t.Errorf("there is no %q, which this names: %s", found[0], text)
		}
	}
}

func TestTheFirstPageOfTheHelpFitsAScreen(t *testing.T) {
	if lines := strings.Count(everydayHelp, "\n"); lines > 40 || !fitsHelp(everydayHelp) {
		t.Errorf("it has %d lines, or one is too long", lines)
	}
	wantRealCommands(t, wholeTree(), everydayHelp)
	for _, args := range []string{"", "-h", "--help", "help", "-h jobs wait"} {
		for _, clientOnly := range []bool{false, true} {
			var out strings.Builder
			env := Env{Args: strings.Fields(args), Stdin: unread{t}, Stdout: &out, Stderr: &out, Getenv: url.Values{}.Get, ClientOnly: clientOnly}
			if code := Execute(t.Context(), env); code != 0 || out.String() != everydayHelp {
				t.Errorf("ddocker %s: exit code %d:\n%s", args, code, &out)
			}
		}
	}
}

func TestTheListOfAllCommandsEndsWithTheAdministrators(t *testing.T) {
	r := newAgent(t).runs(t, "", "help", "--all")
	for _, c := range shownCommands(wholeTree()) {
		if c.GroupID == "" || !strings.Contains(r.stdout, "\n  "+c.Name()+" ") {
			t.Errorf("%s is under no title", c.Name())
		}
	}
	if !regexp.MustCompile(`\nAdministration:\n(  .*\n)*  raft (.+\n)+\nRun 'ddocker COMMAND --help'`).MatchString(r.stdout) {
		t.Error(r.stdout)
	}
}

func TestHelpHasDockersLayout(t *testing.T) {
	g := newAgent(t)
	g.runs(t, "", "--version").wants(t, 0, "ddocker version 1.2.3\n")
	g.runs(t, "", "unpause", "--help").wants(t, 0, `Usage:  ddocker unpause CONTAINER [CONTAINER...]

Unpause all processes within one or more containers

Global options:
      --help         Print usage
  -H, --host string  Agent to connect to: a socket path, HOST[:PORT] (over TLS)
                     or ssh://HOST. With a comma-separated list, the first agent
                     that answers
`)
	if r := g.runs(t, "", "help", "queue"); !strings.HasPrefix(r.stdout, "Usage:  ddocker queue [OPTIONS]\n") {
		t.Errorf("queue needs no subcommand:\n%s", r.stdout)
	}
}

func TestEveryCommandIsExplainedWithin80Columns(t *testing.T) {
	g := newAgent(t)
	visit(wholeTree(), func(c *cobra.Command) {
		if c.Short == "" || (c.Args == nil && c.Runnable()) {
			t.Errorf("%s lacks a description or a check of its arguments", c.CommandPath())
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s: --%s is not described", c.CommandPath(), f.Name)
			}
		})
		if help := commandHelp(c, true); !fitsHelp(help) {
			t.Errorf("a line is too long:\n%s", help)
		}
		if c.HasParent() {
			g.runs(t, "", append(strings.Fields(commandWords(c)), "-h")...).wants(t, 0, commandHelp(c, false))
		}
	})
}

func TestTheClustersFlagsComeFirstAndDockersOnRequest(t *testing.T) {
	g := newAgent(t)
	order := regexp.MustCompile(`(?s)\nCluster options:\n.* --gpus .* --type .*\nCommon Docker options:\n.* --volume `)
	for _, command := range []string{"run", "create", "submit", "why", "container run", "container create"} {
		short := g.runs(t, "", strings.Fields(command+" --help")...).stdout
		if !order.MatchString(short) || strings.Contains(short, " --label ") || !strings.Contains(short, "'ddocker help --all "+command+"'") {
			t.Errorf("%s --help:\n%s", command, short)
		}
		long := g.runs(t, "", strings.Fields("help --all "+command)...).stdout
		if !order.MatchString(long) || !strings.Contains(long, " --label ") || strings.Contains(long, "Windows only") {
			t.Errorf("help --all %s:\n%s", command, long)
		}
	}
	g.runs(t, "", "run", "--hostname").wants(t, 125, "", "flag needs an argument: --hostname")
}

func TestAFoldedExampleMeansTheSameToAShell(t *testing.T) {
	example := "  echo " + strings.Repeat("word 'two  words' ", 9) + "\\\n      last # a comment\n  echo second"
	folded := foldCommands(example)
	want, _ := exec.Command("sh", "-c", example).Output()
	if got, err := exec.Command("sh", "-c", folded).Output(); err != nil || string(got) != string(want) || !fitsHelp(folded) {
		t.Errorf("%s\nprints %q (%v), want %q", folded, got, err, want)
	}
}

func TestAListInTheHelpKeepsItsItems(t *testing.T) {
	long := strings.Repeat("word ", 15)
	if got, want := fill("States:\n  a   one\n  "+long+"more"), "States:\n  a   one\n  "+strings.TrimSpace(long)+"\n  more"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
