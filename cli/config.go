package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// configLimit is the largest accepted settings file, in bytes.
const configLimit = 1 << 20

func newConfig(a *app) *cobra.Command {
	show := &cobra.Command{
		Use:               "show",
		Short:             "Print the cluster's settings in the format of info.json",
		Example:           "  ddocker config show > info.json",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.printText(c.Context(), protocol.PathSettings, url.Values{"format": {"file"}})
		},
	}
	dryRun := false
	apply := &cobra.Command{
		Use:     "apply [OPTIONS] FILE",
		Short:   "Apply the settings in a file, or from standard input (-)",
		Example: "  ddocker config apply --dry-run info.json\n  ddocker config apply info.json",
		Args:    arguments(1, 1),
		RunE:    func(c *cobra.Command, args []string) error { return a.applyConfig(c.Context(), args[0], dryRun) },
	}
	apply.Flags().BoolVar(&dryRun, "dry-run", false, "Change nothing: check the file, and say which containers its limits would touch now")
	template := &cobra.Command{
		Use:               "template",
		Short:             "Print an example info.json with explanations",
		Example:           "  ddocker config template > info.json",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := io.WriteString(a.Stdout, a.Template)
			return err
		},
	}
	return newGroup("config", "Show or change the cluster's service types and other settings", show, apply, template)
}

// printText prints the response of a route unchanged.
func (a *app) printText(ctx context.Context, path string, query url.Values) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	text, err := cluster.read(ctx, http.MethodGet, path, query, nil)
	if err != nil {
		return err
	}
	_, err = a.Stdout.Write(text)
	return err
}

func (a *app) applyConfig(ctx context.Context, file string, dryRun bool) error {
	text, err := a.readConfig(file)
	if err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	path := protocol.PathSettings
	if dryRun {
		path = protocol.PathTrial
	}
	answer, err := cluster.read(ctx, http.MethodPost, path, url.Values{"name": {file}}, text)
	var refusal *apiError
	if errors.As(err, &refusal) && refusal.status == http.StatusBadRequest {
		return fmt.Errorf("nothing was changed, %s has mistakes:\n%w", file, err)
	}
	if dryRun && refusalKind(err) == protocol.KindNoRoute {
		return errors.New("nothing was changed: the agent is too old for --dry-run, and for limits: " + adviseUpgrade)
	}
	if dryRun && err == nil {
		return a.writeTrial(file, answer)
	}
	var applied protocol.Settings
	if err == nil && json.Unmarshal(answer, &applied) == nil {
		for _, warning := range applied.Warnings {
			fmt.Fprintln(a.Stderr, "WARNING: "+warning)
		}
	}
	return err
}

// writeTrial says what the settings of a file would do.
func (a *app) writeTrial(file string, answer []byte) error {
	var trial protocol.Trial
	if err := understand(protocol.PathTrial, answer, &trial); err != nil {
		return err
	}
	for _, warning := range trial.Warnings {
		a.warn(warning)
	}
	if len(trial.Silent) > 0 {
		a.warn("the containers of these hosts are left out, which do not answer or are too old: " + strings.Join(trial.Silent, ", "))
	}
	type row struct{ Name, User, Host, Reason, Now string }
	var rows []row
	now, asked := time.Now(), 0
	for _, c := range trial.Touched {
		one, stop := row{Name: c.Name, User: dash(c.User), Host: c.Host, Now: "runs on"}, c.Standing.Stop
		if c.Standing.Stop = nil; stop != nil {
			one.Now, asked = listing{}.words(a.Stdout).DescribeStop(stop, now), asked+1
		}
		one.Reason = dash(listing{}.words(a.Stdout).Note(&c.Standing, now))
		rows = append(rows, one)
	}
	says := fmt.Sprintf("With its limits, %s would have a reason to make way, and %d would be asked to now.", count(len(rows), "container"), asked)
	if !trial.Limited {
		says = "It has no limits, so no container would make way."
	} else if len(rows) == 0 {
		says = "With its limits, no container would have a reason to make way now."
	}
	if fmt.Fprintf(a.Stdout, "Nothing was changed; %s has no mistakes. %s\n", file, says); len(rows) == 0 {
		return nil
	}
	return write(a.Stdout, table{
		columns: "{{.Name}}\t{{.User}}\t{{.Host}}\t{{.Reason}}\t{{.Now}}",
		titles:  titles{"Name": "NAME", "User": "USER", "Host": "HOST", "Reason": "REASON", "Now": "WITH THE PRESENT LINE"},
	}, listing{}, rows)
}

func (a *app) readConfig(file string) ([]byte, error) {
	text, err := a.readLimited(file, configLimit)
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	return text, nil
}
