package container

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/queuetext"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// AnyImage stands in a question for an image that does not matter.
const AnyImage = "scratch"

// whyRow is one host as templates and --format json see it. Scripts rely on a line for each host, so every line has the
// whole answer, too. If the answer has no hosts, there is one line whose Host is empty.
type whyRow struct {
	Host, Free, Lacks, InTheWay, Room string

	HostVerdict protocol.Verdict `json:",omitempty"`
	StartTime   *time.Time       // an estimate for this host
	HeldBy      []string         // names
	whyAnswer
}

// whyAnswer is the part of the answer that is not about one host.
type whyAnswer struct {
	Name, Wants string
	Verdict     protocol.Verdict
	// RunsOn is the host on which it runs, or would run now.
	RunsOn, Explanation, Suggestion string
	// Job is set if the name was a job's. The rest is then about one of its members.
	Job      string             `json:",omitempty"`
	Failover *protocol.Failover `json:",omitempty"`
	Blocked  *protocol.Blocked  `json:",omitempty"`
	table.SizeFields
	table.PreemptionFields
}

// NewWhy returns the command "ddocker why".
func NewWhy(a *command.App) *cobra.Command {
	o := &CreateOptions{}
	list := &table.Listing{}
	c := &cobra.Command{
		Use:   "why [OPTIONS] [NAME]",
		Short: "Explain why a container is queued, or where a new one could run",
		Long: "Explain why a container is queued, why it failed, where it runs, and whether it would fail\n" +
			"over. For a job, explain its first queued member, or else a failed one, and what holds its\n" +
			"GPUs back. Without a name, say where a new container with the given options of\n" +
			"\"ddocker create\" could run. Nothing is created.\n\n" +
			"A row for each host shows what is free, what is lacking, which containers hold it, and the\n" +
			"estimated start. The last line is the smallest change with which the container would run now.\n" +
			"In a cluster with limits, the answer also says which containers can be preempted, and when.\n\n" +
			"--format json prints a line for each host, and at least one. Every line has the whole\n" +
			"answer, with a Verdict of now, later or never.",
		Example:           "  ddocker why sweep\n  ddocker why --type 1\n  ddocker why --gpus 2:A100 --cpus 8\n  ddocker why --gpus 1 --image IMAGE",
		Args:              syntax.Named(0, 1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.ContainerNames),
		RunE: func(c *cobra.Command, args []string) error {
			return runWhy(c.Context(), a, o, *list, args)
		},
	}
	AddCreateFlags(a, c, o)
	c.Flags().BoolVarP(&o.Detach, "detach", "d", false, "Has no effect")
	shown := []string{"cpus", "env", "gpus", "image", "label", "memory", "network", "node", "ports", "publish", "spare", "time", "type", "volume"}
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(shown, f.Name) })
	c.Flag("image").Usage = "Rule out hosts whose GPUs or driver cannot run this `IMAGE`"
	list.FormatFlag(c)
	list.TruncFlag(c)
	return c
}

func runWhy(ctx context.Context, a *command.App, o *CreateOptions, l table.Listing, names []string) error {
	o.secrets = nil // they change no answer
	if err := ReadFlags(ctx, a, o); err != nil {
		return err
	}
	asks := o.ServiceType != "" || o.Sized || len(o.Hosts) > 0
	if len(names) == 0 {
		o.Docker.create.Flags().VisitAll(func(f *pflag.Flag) { asks = asks || f.Changed })
	}
	if asks == (len(names) > 0) {
		return command.ExitError{Code: 125, Err: errors.New(`name either a container, as in "ddocker why NAME", or the resources of a new one, as in "ddocker why --gpus 1"; to name an image, use --image`)}
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var x protocol.Explanation
	var job *protocol.Job
	explain := func(name string) error { return cluster.Get(ctx, protocol.FillPath(protocol.PathWhy, name), nil, &x) }
	if asks {
		o.Image, o.Command, o.Name, o.Ports = cmp.Or(o.Image, AnyImage), []string{"true"}, "", cmp.Or(o.Ports, "0")
		err = WhyNew(ctx, a, cluster, o, &x)
	} else {
		err = cluster.OnContainerOrJob(ctx, names[0], func() error { return explain(names[0]) }, func(j *protocol.Job) error {
			job = j
			return explainJob(ctx, cluster, j, &x)
		})
	}
	if err != nil {
		return err
	}
	return writeWhy(a, &x, job, l)
}

// explainJob explains the member that someone most likely means who asks why about a job. It adds what holds back the slowest.
func explainJob(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job, x *protocol.Explanation) error {
	members := job.Members
	if job.Runs > 0 {
		detailed, err := cluster.AskJob(ctx, job.Name, url.Values{protocol.QueryDetails: {"1"}})
		if err != nil {
			return err
		}
		members = detailed.Members
	}

	slowest := findSlowestMember(members)
	telling := slices.Concat(job.ListMembers(protocol.JobWaits), job.ListMembers(protocol.JobFailed), []string{slowest},
		job.ListMembers(protocol.JobRuns), []string{job.Members[0].Name})
	name := cmp.Or(telling...)
	if err := cluster.Get(ctx, protocol.FillPath(protocol.PathWhy, name), nil, x); err != nil || slowest == "" || slowest == name {
		return err
	}

	var slow protocol.Explanation
	err := cluster.Get(ctx, protocol.FillPath(protocol.PathWhy, slowest), nil, &slow)
	if slow.Work != "" {
		x.Says += fmt.Sprintf(" The job's slowest member is %s. %s", slowest, slow.Work)
	}
	return err
}

// findSlowestMember returns the name of the member whose GPUs have worked least, of those that something holds back, or "".
func findSlowestMember(members []protocol.Member) (name string) {
	least := math.Inf(1)
	for _, m := range members {
		if worked, _ := m.GPUWorkedRatio.Mean(); m.Limit != "" && worked < least {
			name, least = m.Name, worked
		}
	}
	return name
}

// WhyNew asks the cluster where a container with these options could run, and stores the answer in x.
func WhyNew(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *CreateOptions, x *protocol.Explanation) error {
	cluster.Variables = a.Variables().Encode()
	if err := o.checkHosts(ctx, cluster); err != nil {
		return err
	}
	if o.ServiceType != "" {
		if err := AskType(ctx, cluster, o, &console.Prompt{Out: a.Stderr}); err != nil {
			return err
		}
	}
	return TryCreate(ctx, cluster, o.CreateRequest(), nil, x)
}

// TryCreate asks what would become of a create. Nothing is created.
func TryCreate(ctx context.Context, c *apiclient.Connection, request client.ContainerCreateOptions, query url.Values, x *protocol.Explanation) error {
	body, err := json.Marshal(container.CreateRequest{Config: request.Config, HostConfig: request.HostConfig, NetworkingConfig: request.NetworkingConfig})
	if err != nil {
		return fmt.Errorf("write the request: %w", err)
	}
	text, err := c.Read(ctx, http.MethodPost, protocol.PathWhyNew, query, body)
	if err != nil {
		return err
	}
	return apiclient.Understand(protocol.PathWhyNew, text, x)
}

// writeWhy prints an explanation. Job is nil unless the user has named a job.
func writeWhy(a *command.App, x *protocol.Explanation, job *protocol.Job, l table.Listing) error {
	now, name := time.Now(), cmp.Or(x.Name, "the new container")
	var says []string
	answer := whyAnswer{Name: x.Name, Wants: l.Words(a.Stdout).Resources(x.Wants), Verdict: x.Verdict, RunsOn: x.Host, Suggestion: x.Change, Failover: x.Failover, Blocked: x.Blocked,
		SizeFields: table.NewSizeFields(x.Size), PreemptionFields: table.NewPreemptionFields(x.Standing, x.Prospect)}
	if job != nil {
		answer.Job, says = job.Name, []string{console.OneLine(describeMembers(job))}
	}
	says = append(says, fmt.Sprintf("%s wants %s. %s", cmp.Or(x.Name, "A new container"), console.OneLine(x.Wants), strings.ReplaceAll(x.Says, "\n", " ")))
	if more := cmp.Or(queuetext.Explain(x.Standing, name, now), queuetext.ExplainProspect(x.Prospect, name, now)); more != "" {
		says = append(says, more)
	}
	if x.TimeLimit > 0 {
		says = append(says, queuetext.ExplainLimit(x.RunLimit, name, now))
	}
	answer.Explanation = strings.Join(says, " ")
	rows, words := make([]whyRow, len(x.Hosts)), l.Words(a.Stdout)
	for i, h := range x.Hosts {
		rows[i] = whyRow{Host: h.Host, Free: words.Resources(h.Free), Lacks: words.Resources(h.Lacks), InTheWay: describeObstacles(&h, words, now), Room: FitTimeWords(h.FitsAt, now),
			HostVerdict: findHostVerdict(&h), StartTime: h.FitsAt, HeldBy: []string{}, whyAnswer: answer}
		if words != queuetext.Stable {
			rows[i].Free, rows[i].Lacks = cmp.Or(plainCells[h.Free], rows[i].Free), cmp.Or(plainCells[h.Lacks], rows[i].Lacks)
		}
		for _, holder := range h.InWay {
			rows[i].HeldBy = append(rows[i].HeldBy, table.Dash(holder.Name))
		}
		if h.Never {
			rows[i].Room = "never"
		}
	}
	t := table.Layout{
		Columns: "{{.Host}}\t{{.Free}}\t{{.Lacks}}\t{{.InTheWay}}\t{{.Room}}",
		Titles:  table.Titles{"Host": "HOST", "Free": "FREE", "Lacks": "LACKS", "InTheWay": "IN THE WAY", "Room": "ROOM"},
		Screen: []table.Column{
			{Title: "HOST", Cell: "{{.Host}}"},
			{Title: "FREE", Cell: "{{.Free}}", Drop: 2},
			{Title: "LACKS", Cell: "{{.Lacks}}"},
			{Title: "STARTS", Cell: "{{.Room}}", Drop: 1},
			{Title: "BLOCKED BY", Cell: "{{.InTheWay}}", Optional: true, Prose: true},
		},
	}
	switch {
	case slices.Contains([]string{"json", "{{json .}}"}, strings.TrimSpace(l.Format)) && len(rows) == 0:
		return table.Write(a.Stdout, t, l, []whyRow{{HeldBy: []string{}, whyAnswer: answer}})
	case needsOnlyAnswer(l, answer):
		return table.Write(a.Stdout, t, l, []whyAnswer{answer})
	case l.Format != "":
		return table.Write(a.Stdout, t, l, rows)
	}
	width := l.FitsTo(a.Stdout)
	for _, text := range says {
		fmt.Fprintln(a.Stdout, table.FoldWords(text, "", width))
	}
	if len(rows) > 0 {
		if err := table.Write(a.Stdout, t, l, rows); err != nil {
			return err
		}
	}
	if words, command, found := strings.Cut(x.Change, ": "); found && width > 0 && len(x.Change) > width {
		fmt.Fprintln(a.Stdout, table.FoldWords(words+":", "", width)+"\n"+table.BelowIndent+command) // whole, to be copied
	} else if x.Change != "" {
		fmt.Fprintln(a.Stdout, table.FoldWords(x.Change, "", width))
	}
	return nil
}

// needsOnlyAnswer reports whether a template uses fields, but none of a host. It is then printed once.
func needsOnlyAnswer(l table.Listing, answer whyAnswer) bool {
	return table.Write(io.Discard, table.Layout{}, l, []struct{}{{}}) != nil && table.Write(io.Discard, table.Layout{}, l, []whyAnswer{answer}) == nil
}

// describeMembers returns a sentence such as "Job lr has 6 members: 4 queued, 2 running."
func describeMembers(job *protocol.Job) string {
	var counts []string
	for _, state := range []protocol.JobState{protocol.JobWaits, protocol.JobRuns, protocol.JobDone, protocol.JobFailed, protocol.JobStopped} {
		if n := len(job.ListMembers(state)); n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", queuetext.Plain.DescribeState(state)))
		}
	}
	if len(job.Removed) > 0 {
		counts = append(counts, fmt.Sprint(len(job.Removed), " removed"))
	}
	if job.Missing > 0 {
		counts = append(counts, fmt.Sprint(job.Missing, " missing"))
	}
	return fmt.Sprintf(`Job %s has %s: %s. "ddocker jobs %[1]s" lists them.`, job.Name, console.Count(job.Size(), "member"), strings.Join(counts, ", "))
}

func findHostVerdict(h *protocol.HostReason) protocol.Verdict {
	switch {
	case h.Never:
		return protocol.VerdictNever
	case h.Reason == "" && table.Dash(h.Lacks) == "-":
		return protocol.VerdictNow
	}
	return protocol.VerdictLater
}

// plainCells has the table's words for values of JSON.
var plainCells = map[string]string{
	"room": "-", "a core to share": "1 core (one must stay shared)", "it is too small, even when it is empty": "the host's hardware",
}

// plainExemptions has the table's words for why a container is never preempted.
var plainExemptions = map[protocol.Exemption]string{
	protocol.ExemptAutoRemove: "it has --rm", protocol.ExemptCompose: "a compose service",
	protocol.ExemptOutside: "made outside the cluster", protocol.ExemptNoLimits: "the lab has no limits",
}

// describeObstacles says what is in the way on the host.
func describeObstacles(h *protocol.HostReason, vocabulary queuetext.Words, now time.Time) string {
	if h.Reason != "" {
		return vocabulary.Choose(cmp.Or(plainCells[h.Reason], h.Reason), h.Reason)
	}
	var words []string
	for _, w := range h.InWay {
		word := cmp.Or(w.Name, "a container of "+w.User)
		if w.Name != "" && w.User != "" {
			word += " (" + w.User + ")"
		}
		if w.Stopped {
			word, w.Until = word+", stopped", nil
		}
		notes := vocabulary.ListTerms(w.Until, w.Spare, w.Standing, now)
		if s := w.Standing; s != nil && s.Exempt != "" && s.Exempt != protocol.ExemptSmall {
			notes = append(notes, vocabulary.Choose("never preempted ("+cmp.Or(plainExemptions[s.Exempt], string(s.Exempt)), "never makes way ("+string(s.Exempt))+")")
		}
		words = append(words, strings.Join(append([]string{word}, notes...), ", "))
	}
	if h.MoreInWay > 0 {
		words = append(words, fmt.Sprintf("and %d more", h.MoreInWay))
	}
	return table.Dash(strings.Join(words, "; "))
}

// FitTimeWords returns when there should be capacity: "now", "~14:20", or "-" if that is not known.
func FitTimeWords(at *time.Time, now time.Time) string {
	switch {
	case at == nil:
		return "-"
	case !at.After(now):
		return "now"
	}
	return "~" + queuetext.FormatClock(*at, now)
}
