package clitest

import (
	"io"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

// WholeTree returns the root command with docker's commands and the help.
func WholeTree() *cobra.Command {
	a := &command.App{Env: command.Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: io.Discard, Getenv: url.Values{}.Get}}
	root := cli.NewRoot(a)
	root.InitDefaultHelpCmd()
	return root
}

// namedCommand matches a command line in a text of the help, up to its first placeholder.
var namedCommand = regexp.MustCompile(`(?:"|  )ddocker((?: [a-z-]+)*)`)

// WantRealCommands fails if text names a command or a long flag that does not exist.
func WantRealCommands(t *testing.T, root *cobra.Command, text string) {
	t.Helper()
	for _, found := range namedCommand.FindAllStringSubmatch(text, -1) {
		c, rest, _ := root.Find(strings.Fields(found[1]))
		if len(rest) == 0 {
			continue
		}
		if flag, isLong := strings.CutPrefix(rest[0], "--"); syntax.NeedsCommand(c) || isLong && c.Flag(flag) == nil {
			t.Errorf("there is no %q, which this names: %s", found[0], text)
		}
	}
}
