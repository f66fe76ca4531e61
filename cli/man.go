package cli

import (
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

// newMan returns the hidden command that writes the manual pages, for packages. Their text is that
// of --help.
func newMan(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use: "man DIRECTORY", Short: "Write the manual pages", Hidden: true, Args: syntax.Arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			keepUseLines(c.Root())
			header := &doc.GenManHeader{Section: "1", Source: "ddocker " + a.Version, Manual: "Distributed Docker"}
			return doc.GenManTree(c.Root(), header, args[0])
		},
	}
}

// keepUseLines stops cobra from adding "[flags]" to usage lines: they already name their options.
func keepUseLines(c *cobra.Command) {
	c.DisableFlagsInUseLine = true
	for _, sub := range c.Commands() {
		keepUseLines(sub)
	}
}
