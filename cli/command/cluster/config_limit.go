package cluster

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// limitFlags has a flag for each field of a user's limits.
var limitFlags = []struct{ name, usage string }{
	{"gpus", "GPU quota: containers beyond this `number` are preempted first"},
	{"hard-gpus", "Highest `number` of GPUs in --rm and compose containers, which are never preempted"},
	{"idle", "Idle `time` after which a container can be preempted, such as 2h"},
	{"time", "Running `time` after which a container can be preempted, such as 3d"},
	{"notice", "The `time` from the warning to SIGTERM (default 15m)"},
	{"grace", "The `time` from SIGTERM to SIGKILL (default 2m)"},
	{"max-grace", "The longest `time` to which --stop-timeout extends the grace (default 1h)"},
}

// NewUserLimit returns the command "ddocker user limit".
func NewUserLimit(a *command.App) *cobra.Command {
	change := settingsChange{app: a}
	var resets, forces bool
	c := &cobra.Command{
		Use:   "limit [OPTIONS] [USER]",
		Short: "Set the limits of everybody, or of one user",
		Long: "Set the limits of everybody, or of one user. Only the limits that you name change. " +
			"A container is preempted only while somebody else is queued for its resources.\n\n" +
			"The value \"none\" lifts a limit. The value \"default\" removes it, so that the one for everybody applies again. " +
			"\"ddocker user inspect\" shows the limits of a user.",
		Example: "  ddocker user limit --gpus 2 --hard-gpus 2 --idle 2h --time 3d\n" +
			"  ddocker user limit carol --gpus 4 --time none\n" +
			"  ddocker user limit carol --reset",
		Args:              syntax.Arguments(0, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.UserNames),
	}
	for _, f := range limitFlags {
		c.Flags().String(f.name, "", f.usage)
	}
	c.Flags().BoolVar(&resets, "reset", false, "Remove all other limits of the user, or those for everybody")
	c.Flags().BoolVarP(&forces, "force", "f", false, "Accept a user whom the cluster does not know yet")
	addReviewFlags(c, &change.review)

	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && slices.Contains([]string{"m", "mem", "memory", "cpu", "cpus", "cores"}, unknown.GetSpecifiedName()) {
			return syntax.UsageError{Command: c, Code: 125, Message: err.Error() + `: users have no limit on cores or memory, but containers get one with "ddocker config set defaults/mem 16g" or defaults/cpu`}
		}
		return syntax.FlagError(c, err)
	})

	c.RunE = func(c *cobra.Command, args []string) error {
		user := "*"
		if len(args) > 0 {
			user = args[0]
		}
		// An unset variable of a script must not change the limits of everybody.
		if strings.TrimSpace(user) == "" {
			return syntax.UsageError{Command: c, Code: 125, Message: "the name of the user is empty"}
		}

		var edits []protocol.SettingEdit
		for _, f := range limitFlags {
			flag := c.Flags().Lookup(f.name)
			value := flag.Value.String()
			if !flag.Changed && resets {
				value = protocol.DefaultValue
			} else if !flag.Changed {
				continue
			}

			edits = append(edits, protocol.SettingEdit{Name: "limits/" + user + "/" + f.name, Values: []string{value}})
			if value != protocol.DefaultValue && !forces {
				change.knownUser = user
			}
		}
		if len(edits) == 0 {
			return syntax.UsageError{Command: c, Code: 125, Message: `name a limit, such as --gpus 2; "ddocker config show" prints the present ones`}
		}
		return change.run(c, edits...)
	}
	return c
}
