package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// configLimit is the largest accepted settings file, in bytes.
const configLimit = 1 << 20

// NewConfig returns the command "ddocker config".
func NewConfig(a *command.App) *cobra.Command {
	var format table.AnswerFormat
	show := &cobra.Command{
		Use:               "show [OPTIONS]",
		Short:             "Print the cluster's settings as an info.json without hosts",
		Example:           "  ddocker config show",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return showConfig(c.Context(), a, format) },
	}
	format.Flag(show)
	var review approval.Options
	apply := &cobra.Command{
		Use:     "apply [OPTIONS] FILE",
		Short:   "Apply settings from a file or standard input (-)",
		Example: "  ddocker config apply --dry-run info.json\n  ddocker config apply info.json",
		Args:    syntax.Arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			if review.Listing.Format != "" && !review.DryRun {
				return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
			}

			p, err := readProposal(c.Context(), a, args[0])
			if err == nil {
				_, err = p.submit(c.Context(), &review)
			}
			return err
		},
	}
	addReviewFlags(apply, &review)
	template := &cobra.Command{
		Use:               "template",
		Short:             "Print an example info.json with explanations",
		Example:           "  ddocker config template > info.json",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := io.WriteString(a.Stdout, a.Template)
			return err
		},
	}
	return syntax.NewGroup("config", "Show or change the cluster's settings", show, newConfigSet(a), newConfigUnset(a), newConfigEdit(a), apply, template)
}

func addReviewFlags(c *cobra.Command, review *approval.Options) {
	c.Flags().BoolVar(&review.DryRun, "dry-run", false, "Only check the settings, and list what they would change and preempt")
	c.Flags().BoolVarP(&review.Yes, "yes", "y", false, "Do not ask, even if somebody loses files or privacy")
	(*table.AnswerFormat)(&review.Listing.Format).Flag(c)
}

// fetchConfig returns the cluster's settings as the text of an info.json without hosts.
func fetchConfig(ctx context.Context, cluster *apiclient.Connection) ([]byte, error) {
	return cluster.Read(ctx, http.MethodGet, protocol.PathSettings, url.Values{"format": {"file"}}, nil)
}

func showConfig(ctx context.Context, a *command.App, format table.AnswerFormat) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	text, err := fetchConfig(ctx, cluster)
	if err != nil {
		return err
	}
	switch format {
	case "":
		_, err = a.Stdout.Write(text)
		return err
	case "json":
		return format.Print(a.Stdout, json.RawMessage(text)) // it keeps the order of the types, which is that of their menu
	}
	var settings any
	if err := apiclient.Understand(protocol.PathSettings, text, &settings); err != nil {
		return err
	}
	return format.Print(a.Stdout, settings)
}

// proposal is a file of settings on its way to the cluster.
type proposal struct {
	app     *command.App
	cluster *apiclient.Connection
	file    string
	text    []byte
	base    []byte // the cluster's settings, which it is to replace
}

func readProposal(ctx context.Context, a *command.App, file string) (p proposal, err error) {
	p.app, p.file = a, file
	if p.text, err = readConfig(a, file); err != nil {
		return p, err
	}
	if p.cluster, err = a.Connect(); err != nil {
		return p, err
	}
	p.base, err = fetchConfig(ctx, p.cluster)
	return p, err
}

func (p *proposal) post(ctx context.Context, path string, query url.Values) ([]byte, error) {
	query.Set("name", p.file)
	answer, err := p.cluster.Read(ctx, http.MethodPost, path, query, p.text)
	if hasStatus(err, http.StatusBadRequest) {
		return nil, fmt.Errorf("nothing was changed, because %s has mistakes:\n%w", p.file, err)
	}
	return answer, err
}

// findChanges compares the file with the cluster's settings. The agent judges the file, so a failed comparison stops nothing.
func (p *proposal) findChanges() []protocol.SettingChange {
	if p.app.CompareSettings == nil {
		return nil
	}

	changes, err := p.app.CompareSettings(p.base, p.text)
	if err != nil {
		p.app.Warn("cannot list all fields that change: " + command.Describe(err))
	}
	return changes
}

func printChanges(a *command.App, changes []protocol.SettingChange) {
	for _, c := range changes {
		fmt.Fprintf(a.Stderr, "%s: %s -> %s\n", c.Field, c.Old, c.New)
	}
}

// submit applies the file, or tries it in a dry run.
func (p *proposal) submit(ctx context.Context, review *approval.Options) (isApplied bool, err error) {
	if !review.DryRun {
		return p.apply(ctx, review)
	}

	answer, err := p.post(ctx, protocol.PathTrial, url.Values{})
	if err != nil {
		return false, err
	}
	changes, format := p.findChanges(), table.AnswerFormat(review.Listing.Format)
	if format == "" {
		printChanges(p.app, changes)
	}
	return false, writeTrial(p.app, p.file, answer, changes, format)
}

// tryPlan is the quick part of a trial.
func (p *proposal) tryPlan(ctx context.Context) (trial protocol.Trial, err error) {
	answer, err := p.post(ctx, protocol.PathTrial, url.Values{protocol.QueryPlanOnly: {"1"}})
	if err == nil {
		err = apiclient.Understand(protocol.PathTrial, answer, &trial)
	}
	return trial, err
}

// apply replaces the settings, and asks first if somebody loses files or privacy.
func (p *proposal) apply(ctx context.Context, review *approval.Options) (isApplied bool, err error) {
	// The changes come before the question, and only once the agent has accepted the file.
	showChanges := sync.OnceFunc(func() { printChanges(p.app, p.findChanges()) })
	verdict, err := review.Approve(ctx, p.app, func() (protocol.Plan, error) {
		trial, err := p.tryPlan(ctx)
		if trial.Plan.ChangesAnything() {
			showChanges()
		}
		return trial.Plan, err
	})
	if !verdict.IsApproved {
		return false, err
	}

	answer, err := p.post(ctx, protocol.PathSettings, url.Values{protocol.QueryReplaces: {protocol.SettingsDigest(p.base)}})
	if err != nil {
		return false, err
	}
	showChanges()

	var applied protocol.Settings
	if json.Unmarshal(answer, &applied) == nil {
		shown := append(verdict.Plan.Sentences(), verdict.Plan.Warnings...)
		for _, warning := range applied.Warnings {
			if !slices.Contains(shown, warning) {
				fmt.Fprintln(p.app.Stderr, "WARNING: "+withoutPlace(warning))
			}
		}
	}
	fmt.Fprintln(p.app.Stderr, `Applied the settings to the whole cluster. "ddocker config show" prints them.`)
	return true, nil
}

// hasStatus reports whether err is the agent's refusal with this HTTP status.
func hasStatus(err error, status int) bool {
	refusal, ok := errors.AsType[*apiclient.APIError](err)
	return ok && refusal.Status == status
}

// trialAnswer is what settings would do, as --format sees it.
type trialAnswer struct {
	HasLimits              bool
	Containers             []trialRow
	MissingHosts, Warnings []string                 `json:",omitempty"`
	Changes                []protocol.SettingChange `json:",omitempty"`
}

// trialRow is a container that could be preempted.
type trialRow struct {
	Name, User, Host, Reason, Now string
	Reasons                       []protocol.Reason
	IsPreempted                   bool      // with the queue as it is
	StopTime                      time.Time `json:",omitzero"`
}

// writeTrial says what the settings of a file would do.
func writeTrial(a *command.App, file string, answer []byte, changes []protocol.SettingChange, format table.AnswerFormat) error {
	var trial protocol.Trial
	if err := apiclient.Understand(protocol.PathTrial, answer, &trial); err != nil {
		return err
	}
	for _, warning := range trial.Warnings {
		a.Warn(withoutPlace(warning))
	}
	if len(trial.Silent) > 0 {
		a.Warn("containers on these hosts were not checked, because the hosts do not answer: " + strings.Join(trial.Silent, ", "))
	}
	words := table.Listing{Format: string(format)}.Words(a.Stdout)
	rows, now, preempted := []trialRow{}, time.Now(), 0
	for _, c := range trial.Touched {
		one, stop := trialRow{Name: c.Name, User: table.Dash(c.User), Host: c.Host, Now: words.Choose("keeps running", "runs on"), Reasons: c.Standing.Reasons}, c.Standing.Stop
		if c.Standing.Stop = nil; stop != nil {
			one.Now, one.IsPreempted, one.StopTime = words.DescribeStop(stop, now), true, stop.At
			preempted++
		}
		one.Reason = table.Dash(words.Note(&c.Standing, now))
		rows = append(rows, one)
	}
	if format != "" {
		return format.Print(a.Stdout, trialAnswer{trial.Limited, rows, trial.Silent, trial.Warnings, changes})
	}
	says := fmt.Sprintf("These limits make %s preemptible. For the containers that are queued now, %d would be preempted.", console.Count(len(rows), "container"), preempted)
	if !trial.Limited {
		says = "The file sets no limits, so only spare containers can be preempted."
	} else if len(rows) == 0 {
		says = "With these limits, no container could be preempted now."
	}
	if fmt.Fprintf(a.Stdout, "Nothing was changed; %s has no mistakes. %s\n", file, says); len(rows) == 0 {
		return nil
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.Name}}\t{{.User}}\t{{.Host}}\t{{.Reason}}\t{{.Now}}",
		Titles:  table.Titles{"Name": "NAME", "User": "USER", "Host": "HOST", "Reason": "REASON", "Now": "WITH THE PRESENT LINE"},
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"}, {Title: "USER", Cell: "{{.User}}"}, {Title: "HOST", Cell: "{{.Host}}"},
			{Title: "REASON", Cell: "{{.Reason}}"}, {Title: "WITH THE CURRENT QUEUE", Cell: "{{.Now}}", Prose: true},
		},
	}, table.Listing{}, rows)
}

func readConfig(a *command.App, file string) ([]byte, error) {
	text, err := a.ReadLimited(file, configLimit)
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	return text, nil
}
