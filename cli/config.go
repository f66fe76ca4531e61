package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tailscale/hujson"

	"ddocker/protocol"
)

// configLimit is the largest accepted settings file, in bytes.
const configLimit = 1 << 20

// sharesInSettings matches a type with a share, which an older agent would take for a GPU model, and a quota with a fraction.
var sharesInSettings = regexp.MustCompile(`:\[[0-9.]+,[0-9.]+,"([^"]|\\")*\bshare *=|gpus":[0-9]+\.[0-9]*[1-9]`)

func newConfig(a *app) *cobra.Command {
	var format answerFormat
	show := &cobra.Command{
		Use:               "show [OPTIONS]",
		Short:             "Print the cluster's settings in the format of info.json",
		Example:           "  ddocker config show > info.json",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.showConfig(c.Context(), format) },
	}
	format.flag(show)
	dryRun := false
	apply := &cobra.Command{
		Use:     "apply [OPTIONS] FILE",
		Short:   "Apply the settings in a file, or from standard input (-)",
		Example: "  ddocker config apply --dry-run info.json\n  ddocker config apply info.json",
		Args:    arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if format != "" && !dryRun {
				return usageError{c, 125, "--format needs --dry-run"}
			}
			return a.applyConfig(c.Context(), args[0], dryRun, format)
		},
	}
	format.flag(apply)
	apply.Flags().BoolVar(&dryRun, "dry-run", false, "Only check the file, and list what its limits could preempt")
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
	return newGroup("config", "Show or change the cluster's settings", show, apply, template)
}

func (a *app) showConfig(ctx context.Context, format answerFormat) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	text, err := cluster.read(ctx, http.MethodGet, protocol.PathSettings, url.Values{"format": {"file"}}, nil)
	if err != nil {
		return err
	}
	switch format {
	case "":
		_, err = a.Stdout.Write(text)
		return err
	case "json":
		return format.print(a.Stdout, json.RawMessage(text)) // it keeps the order of the types, which is that of their menu
	}
	var settings any
	if err := understand(protocol.PathSettings, text, &settings); err != nil {
		return err
	}
	return format.print(a.Stdout, settings)
}

func (a *app) applyConfig(ctx context.Context, file string, dryRun bool, format answerFormat) error {
	text, err := a.readConfig(file)
	if err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	if bare, _ := hujson.Minimize(slices.Clone(text)); sharesInSettings.Match(bare) { // the agent names mistakes of syntax
		if err := requireFeature(ctx, cluster.creator, protocol.FeatureShares, "types with a share of a GPU, and quotas with fractions"); err != nil {
			return err
		}
	}
	path := protocol.PathSettings
	if dryRun {
		path = protocol.PathTrial
	}
	answer, err := cluster.read(ctx, http.MethodPost, path, url.Values{"name": {file}}, text)
	var refusal *apiError
	if errors.As(err, &refusal) && refusal.status == http.StatusBadRequest {
		return fmt.Errorf("nothing was changed, because %s has mistakes:\n%w", file, err)
	}
	if dryRun && refusalKind(err) == protocol.KindNoRoute {
		return errors.New("nothing was changed: the agent is too old for --dry-run, and for limits: " + adviseUpgrade)
	}
	if dryRun && err == nil {
		return a.writeTrial(file, answer, format)
	}
	if err != nil {
		return err
	}
	var applied protocol.Settings
	if json.Unmarshal(answer, &applied) == nil {
		for _, warning := range applied.Warnings {
			fmt.Fprintln(a.Stderr, "WARNING: "+warning)
		}
	}
	fmt.Fprintln(a.Stderr, `Applied the settings to the whole cluster. "ddocker config show" prints them.`)
	return nil
}

// trialAnswer is what settings would do, as --format sees it.
type trialAnswer struct {
	HasLimits              bool
	Containers             []trialRow
	MissingHosts, Warnings []string `json:",omitempty"`
}

// trialRow is a container that could be preempted.
type trialRow struct {
	Name, User, Host, Reason, Now string
	Reasons                       []protocol.Reason
	IsPreempted                   bool      // with the queue as it is
	StopTime                      time.Time `json:",omitzero"`
}

// writeTrial says what the settings of a file would do.
func (a *app) writeTrial(file string, answer []byte, format answerFormat) error {
	var trial protocol.Trial
	if err := understand(protocol.PathTrial, answer, &trial); err != nil {
		return err
	}
	for _, warning := range trial.Warnings {
		a.warn(warning)
	}
	if len(trial.Silent) > 0 {
		a.warn("containers on these hosts were not checked, because the hosts do not answer or run an older ddocker: " + strings.Join(trial.Silent, ", "))
	}
	words := listing{format: string(format)}.words(a.Stdout)
	rows, now, preempted := []trialRow{}, time.Now(), 0
	for _, c := range trial.Touched {
		one, stop := trialRow{Name: c.Name, User: dash(c.User), Host: c.Host, Now: words.Choose("keeps running", "runs on"), Reasons: c.Standing.Reasons}, c.Standing.Stop
		if c.Standing.Stop = nil; stop != nil {
			one.Now, one.IsPreempted, one.StopTime = words.DescribeStop(stop, now), true, stop.At
			preempted++
		}
		one.Reason = dash(words.Note(&c.Standing, now))
		rows = append(rows, one)
	}
	if format != "" {
		return format.print(a.Stdout, trialAnswer{trial.Limited, rows, trial.Silent, trial.Warnings})
	}
	says := fmt.Sprintf("These limits make %s preemptible. For the containers that are queued now, %d would be preempted.", count(len(rows), "container"), preempted)
	if !trial.Limited {
		says = "The file sets no limits, so no container would be preempted."
	} else if len(rows) == 0 {
		says = "With these limits, no container could be preempted now."
	}
	if fmt.Fprintf(a.Stdout, "Nothing was changed; %s has no mistakes. %s\n", file, says); len(rows) == 0 {
		return nil
	}
	return write(a.Stdout, table{
		columns: "{{.Name}}\t{{.User}}\t{{.Host}}\t{{.Reason}}\t{{.Now}}",
		titles:  titles{"Name": "NAME", "User": "USER", "Host": "HOST", "Reason": "REASON", "Now": "WITH THE PRESENT LINE"},
		screen: []column{
			{title: "NAME", cell: "{{.Name}}"}, {title: "USER", cell: "{{.User}}"}, {title: "HOST", cell: "{{.Host}}"},
			{title: "REASON", cell: "{{.Reason}}"}, {title: "WITH THE CURRENT QUEUE", cell: "{{.Now}}", prose: true},
		},
	}, listing{}, rows)
}

func (a *app) readConfig(file string) ([]byte, error) {
	text, err := a.readLimited(file, configLimit)
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	return text, nil
}
