package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// exitError ends the program with the given exit code. A nil err means that everything has been
// reported already.
type exitError struct {
	code int
	err  error
}

// Error returns the text of the cause, if there is one.
func (e exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

// Unwrap returns the cause.
func (e exitError) Unwrap() error { return e.err }

// refused marks err as a create or exec that was refused, which has its own exit code in docker.
func refused(err error) error {
	if err == nil {
		return nil
	}
	return exitError{code: 125, err: err}
}

// usageError is a command line that cannot be parsed.
type usageError struct {
	command *cobra.Command
	code    int
	message string
}

func (e usageError) Error() string {
	path := e.command.CommandPath()
	text := e.message + "\n\n"
	if !e.command.HasSubCommands() {
		text += "Usage:  " + useLine(e.command) + "\n\n"
	}
	return text + "Run '" + path + " --help' for more information"
}

// flagError adds to an error of the flag parser what the user has probably meant. It turns a -h without a value into a
// request for help, also where -h is short for --hostname.
func flagError(c *cobra.Command, err error) error {
	missing, lacksValue := errors.AsType[*pflag.ValueRequiredError](err)
	if errors.Is(err, pflag.ErrHelp) || lacksValue && missing.GetSpecifiedName() == "h" {
		return pflag.ErrHelp
	}
	unknown, isUnknown := errors.AsType[*pflag.NotExistError](err)
	switch {
	case isUnknown && needsCommand(c) && c.Flags().NArg() > 0: // the flag is meant for a command that does not exist
		return usageError{c, 125, unknownCommand(c, c.Flags().Arg(0))}
	case isUnknown:
		return usageError{c, 125, strings.TrimSpace(err.Error() + "\n" + adviseFlag(c, unknown))}
	}
	return usageError{c, 125, err.Error()}
}

// arguments accepts between least and most arguments; a negative most means any number.
func arguments(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		want := ""
		switch {
		case len(args) < least && least == most:
			want = "requires " + count(least, "argument")
		case len(args) < least:
			want = "requires at least " + count(least, "argument")
		case most == 0 && len(args) > 0:
			want = "accepts no arguments"
		case most > 0 && len(args) > most:
			want = "requires at most " + count(most, "argument")
		default:
			return nil
		}
		return usageError{c, 1, "'" + c.CommandPath() + "' " + want}
	}
}

// reference matches names and IDs of containers and images. Other texts could change the path of a
// request.
var reference = regexp.MustCompile(`^/?[a-zA-Z0-9][a-zA-Z0-9_.:@-]*(/[a-zA-Z0-9][a-zA-Z0-9_.:@-]*)*$`)

// named checks the number of arguments, and that the first names of them (all if names is -1) are
// valid names of containers or images.
func named(least, most, names int) cobra.PositionalArgs {
	number := arguments(least, most)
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

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// exit prints err unless it has been reported already, and returns the exit code for the process.
func (a *app) exit(ctx context.Context, err error) int {
	if err == nil {
		return 0
	}
	var own exitError
	isOwn := errors.As(err, &own)
	var docker dockercli.StatusError // from one of docker's commands
	isDocker := errors.As(err, &docker)
	if ctx.Err() != nil && (!isOwn && !isDocker || errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		return cmp.Or(interrupted(ctx), 130)
	}
	if errdefs.IsCanceled(err) && !errors.Is(err, context.Canceled) {
		return 0 // the user answered one of docker's questions with no
	}
	if isDocker && docker.Error() == "" {
		return docker.StatusCode
	}
	if !isOwn || own.err != nil {
		a.complain(err)
	}
	var usage usageError
	var unknown *pflag.NotExistError // a flag before the command's name
	switch {
	case isOwn:
		return own.code
	case isDocker:
		return cmp.Or(docker.StatusCode, 1)
	case errors.As(err, &usage):
		return usage.code
	case errors.As(err, &unknown):
		return 125
	}
	return 1
}

// complain prints err as one sentence on standard error.
func (a *app) complain(err error) {
	if errors.Is(err, io.ErrUnexpectedEOF) && !a.dialed.Load() {
		err = errors.New(err.Error()) // what has ended early is no answer of an agent
	}
	text := describe(err)
	fmt.Fprintln(a.Stderr, "Error: "+text+a.hintAtJob(text))
}

// warn prints a warning.
func (a *app) warn(text string) { fmt.Fprintln(cmp.Or(a.warnings, a.Stderr), "WARNING: "+text) }

// describe turns an error of any layer into the sentence that the user reads.
func describe(err error) string {
	var unreachable *unreachableError
	if errors.As(err, &unreachable) {
		return unreachable.Error()
	}
	var broken *url.Error // only for requests to the agent: the errors of extra commands describe themselves
	if errors.As(err, &broken) && strings.Contains(broken.URL, "//"+agentName+"/") {
		if errors.Is(err, context.DeadlineExceeded) {
			return `the ddocker agent did not answer in time: check the hosts with "ddocker nodes", or name another agent with -H HOST`
		}
		return "the ddocker agent closed the connection (" + broken.Err.Error() + "): check the result with \"ddocker ps -a\", or name another agent with -H HOST"
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return `the ddocker agent closed the connection in the middle of its answer: check the result with "ddocker ps -a" or "ddocker images"`
	}
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "docker: "), "ddocker: ") // prefixes of docker's own commands
	text = strings.ReplaceAll(text, "\nError response from daemon: ", "\nError: ")       // one of several errors
	text = strings.ReplaceAll(text, "Error response from daemon: ", "")
	text = strings.ReplaceAll(text, "Run 'docker ", "Run 'ddocker ")
	return strings.TrimPrefix(text, "Error: ")
}

// each calls do for every name. It reports a failure at once and continues with the next name,
// unless the agent is unreachable or the user interrupts the command.
func (a *app) each(ctx context.Context, names []string, do func(name string) error) error {
	var failed error
	for _, name := range names {
		err := do(name)
		if err == nil {
			continue
		}
		var unreachable *unreachableError
		if ctx.Err() != nil || errors.As(err, &unreachable) {
			return err
		}
		a.complain(err)
		failed = exitError{code: 1}
	}
	return failed
}
