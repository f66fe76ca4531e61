package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// anyImage stands in a question for an image that does not matter.
const anyImage = "scratch"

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
	// Verdict is "unknown" if an older agent's answer does not tell.
	Verdict protocol.Verdict
	// RunsOn is the host on which it runs, or would run now.
	RunsOn, Explanation, Suggestion string
	// Job is set if the name was a job's. The rest is then about one of its members.
	Job      string             `json:",omitempty"`
	Failover *protocol.Failover `json:",omitempty"`
	Blocked  *protocol.Blocked  `json:",omitempty"`
	sizeFields
	preemptionFields
}

func newWhy(a *app) *cobra.Command {
	o := &createOptions{}
	list := &listing{}
	c := &cobra.Command{
		Use:   "why [OPTIONS] [NAME]",
		Short: "Explain why a container is queued, or where a new one could run",
		Long: "Explain why a container is queued, why it failed, where it runs, and whether it would fail\n" +
			"over. For a job, explain its first queued member, or else a failed one. Without a name, say\n" +
			"where a new container with the given options of \"ddocker create\" could run. Nothing is\n" +
			"created.\n\n" +
			"A row for each host shows what is free, what is lacking, which containers hold it, and the\n" +
			"estimated start. The last line is the smallest change with which the container would run now.\n" +
			"In a cluster with limits, the answer also says which containers can be preempted, and when.\n\n" +
			"--format json prints a line for each host, and at least one. Every line has the whole\n" +
			"answer, with a Verdict of now, later or never.",
		Example:           "  ddocker why sweep\n  ddocker why --type 1\n  ddocker why --gpus 2:A100 --cpus 8\n  ddocker why --gpus 1 --image IMAGE",
		Args:              named(0, 1, 1),
		ValidArgsFunction: a.completeNames(1, containerNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.why(c.Context(), o, *list, args)
		},
	}
	a.addCreateFlags(c, o)
	c.Flags().BoolVarP(&o.detach, "detach", "d", false, "Has no effect")
	shown := []string{"cpus", "env", "gpus", "image", "label", "memory", "network", "node", "ports", "publish", "spare", "time", "type", "volume"}
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(shown, f.Name) })
	c.Flag("image").Usage = "Rule out hosts whose GPUs or driver cannot run this `IMAGE`"
	list.formatFlag(c)
	list.truncFlag(c)
	return c
}

func (a *app) why(ctx context.Context, o *createOptions, l listing, names []string) error {
	o.secrets = nil // they change no answer
	if err := a.readFlags(ctx, o); err != nil {
		return err
	}
	asks := o.serviceType != "" || o.sized || len(o.hosts) > 0
	if len(names) == 0 {
		o.docker.create.Flags().VisitAll(func(f *pflag.Flag) { asks = asks || f.Changed })
	}
	if asks == (len(names) > 0) {
		return exitError{125, errors.New(`name either a container, as in "ddocker why NAME", or the resources of a new one, as in "ddocker why --gpus 1"; to name an image, use --image`)}
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var x protocol.Explanation
	var job *protocol.Job
	explain := func(name string) error { return cluster.get(ctx, protocol.FillPath(protocol.PathWhy, name), nil, &x) }
	if asks {
		o.image, o.command, o.name, o.ports = firstOf(o.image, anyImage), []string{"true"}, "", firstOf(o.ports, "0")
		err = a.whyNew(ctx, cluster, o, &x)
	} else {
		err = cluster.onContainerOrJob(ctx, names[0], func() error { return explain(names[0]) }, func(j *protocol.Job) error {
			job = j
			return explain(chooseTellingMember(j))
		})
	}
	if err != nil {
		return err
	}
	if x.Verdict == "" && x.Name != "" && l.format != "" { // an older agent does not say that it runs
		var found struct{ State struct{ Running bool } }
		if cluster.get(ctx, "/containers/"+x.Name+"/json", nil, &found) == nil && found.State.Running {
			x.Verdict = protocol.VerdictNow
		}
	}
	return a.writeWhy(&x, job, l)
}

// chooseTellingMember returns the member that someone most likely means who asks why about a job.
func chooseTellingMember(job *protocol.Job) string {
	for _, state := range []protocol.JobState{protocol.JobWaits, protocol.JobFailed, protocol.JobRuns} {
		if names := job.ListMembers(state); len(names) > 0 {
			return names[0]
		}
	}
	return job.Members[0].Name
}

func (a *app) whyNew(ctx context.Context, cluster *connection, o *createOptions, x *protocol.Explanation) error {
	cluster.variables = a.variables().Encode()
	if err := o.checkHosts(ctx, cluster); err != nil {
		return err
	}
	if o.serviceType != "" {
		if err := askType(ctx, cluster, o, &prompt{out: a.Stderr}); err != nil {
			return err
		}
	}
	return cluster.tryCreate(ctx, o.createRequest(), nil, x)
}

// tryCreate asks what would become of a create. Nothing is created.
func (c *connection) tryCreate(ctx context.Context, request client.ContainerCreateOptions, query url.Values, x *protocol.Explanation) error {
	if err := checkShare(ctx, c.creator, request.HostConfig.DeviceRequests, deviceOptions); err != nil {
		return err
	}
	body, err := json.Marshal(container.CreateRequest{Config: request.Config, HostConfig: request.HostConfig, NetworkingConfig: request.NetworkingConfig})
	if err != nil {
		return fmt.Errorf("write the request: %w", err)
	}
	text, err := c.read(ctx, http.MethodPost, protocol.PathWhyNew, query, body)
	if err != nil {
		return err
	}
	return understand(protocol.PathWhyNew, text, x)
}

// writeWhy prints an explanation. Job is nil unless the user has named a job.
func (a *app) writeWhy(x *protocol.Explanation, job *protocol.Job, l listing) error {
	now, name := time.Now(), firstOf(x.Name, "the new container")
	var says []string
	answer := whyAnswer{Name: x.Name, Wants: x.Wants, Verdict: findVerdict(x), RunsOn: x.Host, Suggestion: x.Change, Failover: x.Failover, Blocked: x.Blocked,
		sizeFields: newSizeFields(x.Size), preemptionFields: newPreemptionFields(x.Standing, x.Prospect)}
	if job != nil {
		answer.Job, says = job.Name, []string{oneLine(describeMembers(job))}
	}
	says = append(says, fmt.Sprintf("%s wants %s. %s", firstOf(x.Name, "A new container"), oneLine(x.Wants), strings.ReplaceAll(x.Says, "\n", " ")))
	if more := firstOf(turns.Explain(x.Standing, name, now), turns.ExplainProspect(x.Prospect, name, now)); more != "" {
		says = append(says, more)
	}
	answer.Explanation = strings.Join(says, " ")
	rows := make([]whyRow, len(x.Hosts))
	for i, h := range x.Hosts {
		rows[i] = whyRow{Host: h.Host, Free: h.Free, Lacks: h.Lacks, InTheWay: describeObstacles(&h, l.words(a.Stdout), now), Room: roomWords(h.Room, now),
			HostVerdict: findHostVerdict(&h), StartTime: h.Room, HeldBy: []string{}, whyAnswer: answer}
		if l.words(a.Stdout) == turns.Plain {
			rows[i].Free, rows[i].Lacks = cmp.Or(plainCells[h.Free], h.Free), cmp.Or(plainCells[h.Lacks], h.Lacks)
		}
		for _, holder := range h.InWay {
			rows[i].HeldBy = append(rows[i].HeldBy, dash(holder.Name))
		}
		if h.Never {
			rows[i].Room = "never"
		}
	}
	t := table{
		columns: "{{.Host}}\t{{.Free}}\t{{.Lacks}}\t{{.InTheWay}}\t{{.Room}}",
		titles:  titles{"Host": "HOST", "Free": "FREE", "Lacks": "LACKS", "InTheWay": "IN THE WAY", "Room": "ROOM"},
		screen: []column{
			{title: "HOST", cell: "{{.Host}}"},
			{title: "FREE", cell: "{{.Free}}", drop: 2},
			{title: "LACKS", cell: "{{.Lacks}}"},
			{title: "STARTS", cell: "{{.Room}}", drop: 1},
			{title: "BLOCKED BY", cell: "{{.InTheWay}}", optional: true, prose: true},
		},
	}
	switch {
	case slices.Contains([]string{"json", "{{json .}}"}, strings.TrimSpace(l.format)) && len(rows) == 0:
		return write(a.Stdout, t, l, []whyRow{{HeldBy: []string{}, whyAnswer: answer}})
	case needsOnlyAnswer(l, answer):
		return write(a.Stdout, t, l, []whyAnswer{answer})
	case l.format != "":
		return write(a.Stdout, t, l, rows)
	}
	width := l.fitsTo(a.Stdout)
	for _, text := range says {
		fmt.Fprintln(a.Stdout, foldWords(text, "", width))
	}
	if len(rows) > 0 {
		if err := write(a.Stdout, t, l, rows); err != nil {
			return err
		}
	}
	if words, command, found := strings.Cut(x.Change, ": "); found && width > 0 && len(x.Change) > width {
		fmt.Fprintln(a.Stdout, foldWords(words+":", "", width)+"\n"+belowIndent+command) // whole, to be copied
	} else if x.Change != "" {
		fmt.Fprintln(a.Stdout, foldWords(x.Change, "", width))
	}
	return nil
}

// needsOnlyAnswer reports whether a template uses fields, but none of a host. It is then printed once.
func needsOnlyAnswer(l listing, answer whyAnswer) bool {
	return write(io.Discard, table{}, l, []struct{}{{}}) != nil && write(io.Discard, table{}, l, []whyAnswer{answer}) == nil
}

// describeMembers returns a sentence such as "Job lr has 6 members: 4 queued, 2 running."
func describeMembers(job *protocol.Job) string {
	var counts []string
	for _, state := range []protocol.JobState{protocol.JobWaits, protocol.JobRuns, protocol.JobDone, protocol.JobFailed, protocol.JobStopped} {
		if n := len(job.ListMembers(state)); n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", turns.Plain.DescribeState(state)))
		}
	}
	if job.HasGivenUp() {
		counts = append(counts, fmt.Sprint(job.Size()-len(job.Members), " given up"))
	}
	return fmt.Sprintf(`Job %s has %s: %s. "ddocker jobs %[1]s" lists them.`, job.Name, count(job.Size(), "member"), strings.Join(counts, ", "))
}

// findVerdict returns the agent's verdict. For an older agent it is that of the best host.
func findVerdict(x *protocol.Explanation) protocol.Verdict {
	if x.Verdict != "" {
		return x.Verdict
	}
	for _, verdict := range []protocol.Verdict{protocol.VerdictNow, protocol.VerdictLater, protocol.VerdictNever} {
		if slices.ContainsFunc(x.Hosts, func(h protocol.HostReason) bool { return findHostVerdict(&h) == verdict }) {
			return verdict
		}
	}
	return "unknown"
}

func findHostVerdict(h *protocol.HostReason) protocol.Verdict {
	switch {
	case h.Never:
		return protocol.VerdictNever
	case h.Reason == "" && dash(h.Lacks) == "-":
		return protocol.VerdictNow
	}
	return protocol.VerdictLater
}

// plainCells has a terminal's words for released values of the table's cells.
var plainCells = map[string]string{
	"room": "-", "a core to share": "1 core (one must stay shared)", "it is too small, even when it is empty": "the host's hardware",
}

// plainExemptions has a terminal's words for why a container is never preempted.
var plainExemptions = map[protocol.Exemption]string{
	protocol.ExemptAutoRemove: "it has --rm", protocol.ExemptCompose: "a compose service",
	protocol.ExemptOutside: "made outside the cluster", protocol.ExemptNoLimits: "the lab has no limits",
}

// describeObstacles says what is in the way on the host.
func describeObstacles(h *protocol.HostReason, vocabulary turns.Words, now time.Time) string {
	if h.Reason != "" {
		return vocabulary.Choose(cmp.Or(plainCells[h.Reason], h.Reason), h.Reason)
	}
	var words []string
	for _, w := range h.InWay {
		word := firstOf(w.Name, "a container of "+w.User)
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
	return dash(strings.Join(words, "; "))
}
