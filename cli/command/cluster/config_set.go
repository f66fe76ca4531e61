package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// maxEditTries is how often an edit is tried while other administrators change the settings. One of them wins each time.
const maxEditTries = 20

// editedFile is what the agent's errors call settings that were edited here.
const editedFile = "the change"

func newConfigSet(a *command.App) *cobra.Command {
	change := settingsChange{app: a}
	var adds, removes bool
	c := &cobra.Command{
		Use:   "set [OPTIONS] NAME VALUE...",
		Short: "Change one setting",
		Long: "Change one setting of the cluster, and leave the others as they are. \"ddocker config template\" explains them. " +
			"A setting inside another has a name such as buffer/mem.\n\n" +
			"A list takes several values, or \"none\". Write -- before values that begin with a dash. " +
			"The value - is read from standard input, which keeps a webhook out of the shell's history.",
		Example: "  ddocker config set volume_backup 24h\n" +
			"  ddocker config set defaults/mem 16g\n" +
			"  ddocker config set --add allow cap-add=SYS_PTRACE\n" +
			"  ddocker config set --add additional_options -- '-v /data:/data:ro'\n" +
			"  ddocker config set type/small 8 48 'RTX 3090'",
		Args:              syntax.Arguments(1, -1),
		ValidArgsFunction: completeSettings(a),
		RunE: func(c *cobra.Command, args []string) error {
			edit := protocol.SettingEdit{Name: args[0], Values: args[1:]}
			if name, value, isPair := strings.Cut(edit.Name, "="); isPair && len(args) == 1 {
				edit.Name, edit.Values = name, []string{value}
			}
			switch {
			case len(edit.Values) == 0:
				return syntax.UsageError{Command: c, Code: 125, Message: `the setting needs a value: "ddocker config show" prints the present one, and "ddocker config unset" returns to the default`}
			case adds && removes:
				return syntax.UsageError{Command: c, Code: 125, Message: "give either --add or --remove"}
			case adds:
				edit.Action = protocol.EditAdd
			case removes:
				edit.Action = protocol.EditRemove
			}

			if slices.Equal(edit.Values, []string{"-"}) {
				text, err := readConfig(a, "-")
				if err != nil {
					return err
				}
				// An empty value would clear a list.
				if edit.Values[0] = strings.TrimSpace(string(text)); edit.Values[0] == "" {
					return errors.New("nothing was changed, because standard input has no value")
				}
			}
			return change.run(c, edit)
		},
	}
	c.Flags().BoolVar(&adds, "add", false, "Add the values to a list, and keep its other entries")
	c.Flags().BoolVar(&removes, "remove", false, "Remove the values from a list")
	addReviewFlags(c, &change.review)
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if _, isUnknown := errors.AsType[*pflag.NotExistError](err); isUnknown && c.Flags().NArg() > 0 {
			return syntax.UsageError{Command: c, Code: 125, Message: err.Error() + ": if that is a value, write -- before it"}
		}
		return syntax.FlagError(c, err)
	})
	return c
}

func newConfigUnset(a *command.App) *cobra.Command {
	change := settingsChange{app: a}
	c := &cobra.Command{
		Use:               "unset [OPTIONS] NAME",
		Short:             "Return one setting to its default",
		Example:           "  ddocker config unset buffer/disk\n  ddocker config unset type/small",
		Args:              syntax.Arguments(1, 1),
		ValidArgsFunction: completeSettings(a),
		RunE: func(c *cobra.Command, args []string) error {
			return change.run(c, protocol.SettingEdit{Name: args[0], Values: []string{protocol.DefaultValue}})
		},
	}
	addReviewFlags(c, &change.review)
	return c
}

func completeSettings(a *command.App) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.SettingNames, cobra.ShellCompDirectiveNoFileComp
	}
}

// settingsChange is a command that changes single settings.
type settingsChange struct {
	app    *command.App
	review approval.Options
	// knownUser, unless it is empty, is a name in the new limits that the cluster must know.
	knownUser string
}

// placeInFile matches the beginning of a mistake in the edited settings. Their lines mean nothing to the user.
var placeInFile = regexp.MustCompile(`(?m)^` + editedFile + `:\d+:\d+: /?`)

func withoutPlace(message string) string { return placeInFile.ReplaceAllString(message, "") }

// run makes the edits in the cluster's settings. If somebody else is quicker, it makes them again in that person's result.
func (s *settingsChange) run(c *cobra.Command, edits ...protocol.SettingEdit) error {
	if s.review.Listing.Format != "" && !s.review.DryRun {
		return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
	}
	cluster, err := s.app.Connect()
	if err != nil {
		return err
	}

	for range maxEditTries {
		if err = s.try(c.Context(), cluster, edits); !hasStatus(err, http.StatusConflict) {
			break
		}
	}
	if refusal, ok := errors.AsType[*apiclient.APIError](err); ok && refusal.Status == http.StatusBadRequest {
		return errors.New("nothing was changed: " + withoutPlace(refusal.Message))
	}
	return err
}

func (s *settingsChange) try(ctx context.Context, cluster *apiclient.Connection, edits []protocol.SettingEdit) (err error) {
	p := proposal{app: s.app, cluster: cluster, file: editedFile}
	if p.base, err = fetchConfig(ctx, cluster); err != nil {
		return err
	}
	if p.text, err = s.app.EditSettings(p.base, edits); err != nil {
		return err
	}

	// The trial comes first, because it also tells users that they are no administrators.
	trial, err := p.tryPlan(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(trial.UnknownUsers, s.knownUser) {
		return fmt.Errorf(`nothing was changed, because neither the cluster nor this host knows a user %s: see "ddocker user ls", or add --force for somebody who comes later`, s.knownUser)
	}

	if changes, err := s.app.CompareSettings(p.base, p.text); err == nil && len(changes) == 0 && !s.review.DryRun {
		fmt.Fprintln(s.app.Stderr, `Nothing was changed, because the settings are like that already. "ddocker config show" prints them.`)
		return nil
	}
	_, err = p.submit(ctx, &s.review)
	return err
}
