package syntax

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/console"
)

// UsageError is a command line that cannot be parsed.
type UsageError struct {
	Command *cobra.Command
	Code    int
	Message string
}

// Error returns the message, the usage line and where to find help.
func (e UsageError) Error() string {
	path := e.Command.CommandPath()
	text := e.Message + "\n\n"
	if !e.Command.HasSubCommands() {
		text += "Usage:  " + UseLine(e.Command) + "\n\n"
	}
	return text + "Run '" + path + " --help' for more information"
}

// FlagError adds to an error of the flag parser what the user has probably meant. It turns a -h without a value into a
// request for help, also where -h is short for --hostname.
func FlagError(c *cobra.Command, err error) error {
	missing, lacksValue := errors.AsType[*pflag.ValueRequiredError](err)
	if errors.Is(err, pflag.ErrHelp) || lacksValue && missing.GetSpecifiedName() == "h" {
		return pflag.ErrHelp
	}
	unknown, isUnknown := errors.AsType[*pflag.NotExistError](err)
	switch {
	case isUnknown && NeedsCommand(c) && c.Flags().NArg() > 0: // the flag is meant for a command that does not exist
		return UsageError{c, 125, UnknownCommand(c, c.Flags().Arg(0))}
	case isUnknown:
		return UsageError{c, 125, strings.TrimSpace(err.Error() + "\n" + adviseFlag(c, unknown))}
	}
	return UsageError{c, 125, err.Error()}
}

// Arguments accepts between least and most arguments; a negative most means any number.
func Arguments(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		want := ""
		switch {
		case len(args) < least && least == most:
			want = "requires " + console.Count(least, "argument")
		case len(args) < least:
			want = "requires at least " + console.Count(least, "argument")
		case most == 0 && len(args) > 0:
			want = "accepts no arguments"
		case most > 0 && len(args) > most:
			want = "requires at most " + console.Count(most, "argument")
		default:
			return nil
		}
		return UsageError{c, 1, "'" + c.CommandPath() + "' " + want}
	}
}

// reference matches names and IDs of containers and images. Other texts could change the path of a
// request.
var reference = regexp.MustCompile(`^/?[a-zA-Z0-9][a-zA-Z0-9_.:@-]*(/[a-zA-Z0-9][a-zA-Z0-9_.:@-]*)*$`)

// IsName reports whether a text can be the name or ID of a container or an image.
func IsName(text string) bool { return reference.MatchString(text) }

// Named checks the number of arguments, and that the first names of them (all if names is -1) are
// valid names of containers or images.
func Named(least, most, names int) cobra.PositionalArgs {
	number := Arguments(least, most)
	return func(c *cobra.Command, args []string) error {
		if err := number(c, args); err != nil {
			return err
		}
		for i, arg := range args {
			if (names < 0 || i < names) && !reference.MatchString(arg) {
				return fmt.Errorf("%q is not a valid name of a container or image: nothing was done", arg)
			}
		}
		return nil
	}
}
