package syntax

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// HasRunFlags reports whether c takes the hundred flags with which docker describes a container.
func HasRunFlags(c *cobra.Command) bool { return c.Flags().Lookup("entrypoint") != nil }

// ShownFlags leaves out the hidden flags, and docker's flags for Windows containers.
func ShownFlags(flags *pflag.FlagSet) (shown []*pflag.Flag) {
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !slices.Contains(f.Annotations["ostype"], "windows") {
			shown = append(shown, f)
		}
	})
	return shown
}

// ShownCommands leaves out the hidden subcommands of c.
func ShownCommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

// CommandNames returns the names of the subcommands that the help shows.
func CommandNames(c *cobra.Command) (names []string) {
	for _, sub := range ShownCommands(c) {
		names = append(names, sub.Name())
	}
	return names
}

// NeedsCommand reports whether the first argument of c can only be the name of a subcommand.
func NeedsCommand(c *cobra.Command) bool {
	bare := c.HasSubCommands() && strings.TrimSuffix(c.Use, " COMMAND") == c.Name()
	return bare && c.ValidateArgs([]string{"word"}) == nil // one that refuses arguments does something by itself
}

// UseLine returns the whole usage line, such as "ddocker ps [OPTIONS]".
func UseLine(c *cobra.Command) string {
	if NeedsCommand(c) {
		return c.CommandPath() + " COMMAND"
	}
	return c.CommandPath() + strings.TrimPrefix(c.Use, c.Name())
}

// CommandWords returns the path of c without the program's name, such as "jobs rm".
func CommandWords(c *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(c.CommandPath(), "ddocker"))
}

// RunGroup is the body of a command that only has subcommands: it prints help, or an error for an
// unknown subcommand.
func RunGroup(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return c.Help()
	}
	return UsageError{c, 1, UnknownCommand(c, args[0])}
}

// NewGroup returns a command that only has subcommands.
func NewGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{Use: use, Short: short, Args: cobra.ArbitraryArgs, RunE: RunGroup}
	group.AddCommand(commands...)
	return group
}

// Visit calls do for a command and for all commands below it.
func Visit(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		Visit(sub, do)
	}
}
