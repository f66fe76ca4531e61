package cluster

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"

	"github.com/google/shlex"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

const editHeader = `// Save and quit to apply these settings to the whole cluster. An empty file cancels.
// "ddocker config template" explains the fields. Hosts and comments are not stored.
`

func newConfigEdit(a *command.App) *cobra.Command {
	var review approval.Options
	c := &cobra.Command{
		Use:   "edit [OPTIONS]",
		Short: "Change the cluster's settings in an editor",
		Long: "Open the cluster's settings in VISUAL or EDITOR, and apply the result.\n" +
			"Your info.json, with its list of hosts, stays as it is.",
		Example:           "  ddocker config edit",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return editConfig(c.Context(), a, &review) },
	}
	addReviewFlags(c, &review)
	return c
}

// configDraft is a copy of the settings in a temporary file.
type configDraft struct {
	app     *command.App
	cluster *apiclient.Connection
	review  *approval.Options
	file    string
	base    []byte // the cluster's settings when the copy was made

	isApplied bool
}

func editConfig(ctx context.Context, a *command.App, review *approval.Options) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	base, err := fetchConfig(ctx, cluster)
	if err != nil {
		return err
	}
	// A dry run tells users who are no administrators so before they have typed anything.
	if _, err := cluster.Read(ctx, http.MethodPost, protocol.PathTrial, nil, []byte("{}")); hasStatus(err, http.StatusForbidden) {
		return err
	}
	file, err := os.CreateTemp("", "ddocker-settings-*.jsonc") // only for this user: webhooks are secrets
	if err != nil {
		return fmt.Errorf("create a file for the editor: %w", err)
	}
	_, err = file.WriteString(editHeader + string(base))
	if err := cmp.Or(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	a.Lingers.Store(true) // Ctrl-C must not leave the editor behind on the terminal
	draft := configDraft{app: a, cluster: cluster, review: review, file: file.Name(), base: base}
	err = draft.editAndApply(ctx)
	if !draft.isApplied && draft.hasEdits() {
		fmt.Fprintf(a.Stderr, "Your edits are saved in %s\n", draft.file)
		return err
	}
	return errors.Join(err, os.Remove(draft.file))
}

// editAndApply opens the editor until the cluster accepts the draft or the user gives up.
func (d *configDraft) editAndApply(ctx context.Context) error {
	prompt := &console.Prompt{In: bufio.NewReader(d.app.Stdin), Out: d.app.Stderr, Typed: console.IsTerminal(d.app.Stdin)}
	for {
		if err := runEditor(d.app, d.file); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		if !d.hasEdits() {
			fmt.Fprintln(d.app.Stderr, "Nothing was changed.")
			return nil
		}
		err := d.apply(ctx)
		if !prompt.Typed || !hasStatus(err, http.StatusBadRequest) {
			return err
		}
		fmt.Fprintln(d.app.Stderr, err)
		again, err := console.Ask(ctx, prompt, console.Question{Text: "Edit again? [Y/n] "}, console.YesOr(true))
		if err != nil || !again {
			return errors.New(`nothing was changed: correct the file, and run "ddocker config apply FILE"`)
		}
	}
}

// hasEdits reports whether the file may have something that the user wants to keep.
func (d *configDraft) hasEdits() bool {
	text, err := readConfig(d.app, d.file)
	if err != nil {
		return true
	}
	return len(bytes.TrimSpace(text)) > 0 && string(text) != editHeader+string(d.base)
}

// apply applies the draft, unless that would undo a change that was made while the editor was open.
func (d *configDraft) apply(ctx context.Context) error {
	current, err := fetchConfig(ctx, d.cluster)
	if err != nil {
		return err
	}
	if !bytes.Equal(current, d.base) {
		return errors.New(`your edits were not applied, because somebody else has changed the settings meanwhile: run "ddocker config edit" again, and copy your changes over`)
	}

	text, err := readConfig(d.app, d.file)
	if err != nil {
		return err
	}
	edited := proposal{d.app, d.cluster, d.file, text, d.base}
	d.isApplied, err = edited.submit(ctx, d.review)
	return err
}

func runEditor(a *command.App, file string) error {
	words, err := findEditor(cmp.Or(a.Getenv("VISUAL"), a.Getenv("EDITOR")))
	if err != nil {
		return err
	}
	editor := exec.Command(words[0], append(words[1:], file)...)
	editor.Stdin, editor.Stdout, editor.Stderr = a.Stdin, console.Raw(a.Stdout), console.Raw(a.Stderr)
	if err := editor.Run(); err != nil {
		return fmt.Errorf("the editor %s failed (VISUAL or EDITOR chooses another): %w", words[0], err)
	}
	return nil
}

// findEditor returns the program and arguments of the user's chosen editor, or of a common one.
func findEditor(chosen string) ([]string, error) {
	programs := []string{"editor", "nano", "vi", "notepad"}
	if chosen != "" {
		programs = []string{chosen} // a path may have spaces and backslashes
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err == nil {
			return []string{program}, nil
		}
	}
	words, err := shlex.Split(chosen)
	if err != nil || len(words) == 0 {
		return nil, errors.New("cannot find an editor: set VISUAL or EDITOR to a command, such as nano")
	}
	return words, nil
}
