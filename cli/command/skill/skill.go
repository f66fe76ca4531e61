// Package skill has the instructions for coding agents, and the command that prints them.
package skill

import (
	_ "embed" // for text
	"io"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

//go:embed SKILL.md
var text string

// NewCommand returns the command "ddocker skill".
func NewCommand(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:     "skill",
		Short:   "Print instructions for a coding agent",
		Long:    "Print a SKILL.md that tells a coding agent how to run, compare and repeat experiments on the cluster. Save it where your agent looks for skills.",
		Example: "  mkdir -p .agents/skills/ddocker\n  ddocker skill > .agents/skills/ddocker/SKILL.md",
		Args:    syntax.Arguments(0, 0),
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.Stdout, text)
			return err
		},
	}
}
