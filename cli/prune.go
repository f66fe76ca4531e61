package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// pruneStep is the prune of one kind of thing, with what its dry run has found.
type pruneStep struct {
	group, noun, path string
	plan              protocol.PrunePlan
}

// listPruneSteps returns the steps of a prune command, in their order.
func listPruneSteps(c *cobra.Command) []pruneStep {
	group := c.Parent().Name()
	volumes, _ := c.Flags().GetBool("volumes") // only "system prune" has the flag
	return slices.DeleteFunc([]pruneStep{
		{group: "container", noun: "stopped container", path: protocol.PathPruneContainers},
		{group: "network", noun: "network", path: protocol.PathPruneNetworks},
		{group: "volume", noun: "volume", path: protocol.PathPruneVolumes},
		{group: "image", noun: "image", path: protocol.PathPruneImages},
		{group: "builder", noun: "build cache", path: protocol.PathPruneBuilds},
	}, func(s pruneStep) bool {
		if group == "system" {
			return s.group == "volume" && !volumes
		}
		return s.group != group
	})
}

// prunePreview has the flags of a prune's dry run.
type prunePreview struct {
	listing
	isAsked bool
}

func addPrunePreview(c *cobra.Command) *prunePreview {
	p := &prunePreview{}
	c.Flags().BoolVar(&p.isAsked, "dry-run", false, "Only list what would be removed")
	p.formatFlag(c)
	return p
}

func (p *prunePreview) check(c *cobra.Command) error {
	if p.format != "" && !p.isAsked {
		return usageError{c, 125, "--format needs --dry-run"}
	}
	return nil
}

// extendPrune makes a prune command ask with the result of a dry run, and then remove no more than that.
func (a *app) extendPrune(docker *command.DockerCli, c *cobra.Command) {
	var o protocol.Prune
	preview := addPrunePreview(c)
	c.Flags().StringArrayVar(&o.Nodes, "node", nil, "Only prune on this `host`")
	c.RegisterFlagCompletionFunc("node", a.completeNames(0, nodeNames))
	if c.Parent().Name() != "builder" { // build caches have no owners
		c.Flags().BoolVar(&o.Mine, "mine", false, "Only remove your own things")
		c.Flags().BoolVar(&o.AllUsers, "all-users", false, "Also remove other users' things (administrators only)")
	}
	run, isDockers := c.RunE, c.Parent().Name() != "image"
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := preview.check(c); err != nil {
			return err
		}
		o.DryRun = preview.isAsked
		force, _ := c.Flags().GetBool("force") // every prune has the flag
		hasOwnFlags := o.DryRun || o.Mine || o.AllUsers || len(o.Nodes) > 0
		if force && !hasOwnFlags {
			return run(c, args)
		}
		steps, err := a.planPrune(docker, c, o)
		switch isOld := refusalKind(err) == protocol.KindNoRoute; {
		case isOld && hasOwnFlags:
			return errors.New("the agent is too old for --dry-run, --mine, --node and --all-users, so nothing was done: " + adviseUpgrade)
		case isOld:
			a.warn("the agent is too old to list what would be removed: an administrator's prune takes the things of all users, on all hosts")
			return run(c, args)
		case err != nil:
			return err
		}
		a.warnOfUnpruned(steps)
		if o.DryRun {
			return writePrunePlan(a.Stdout, preview.listing, steps)
		}
		if summary := summarizePrune(steps); !force && summary != "" {
			fmt.Fprintf(a.Stderr, "WARNING! This will remove:\n%s", summary)
			yes, err := a.askToContinue(c.Context(), "--force")
			if isDockers { // docker's own commands take the end of the input for a no
				err = c.Context().Err()
			}
			if !yes {
				return err
			}
		}
		if isDockers {
			limited, err := a.dockerClientOver(pruneLimiter{a.transport()}, client.WithAPIVersion(docker.CurrentVersion()))
			if err = cmp.Or(err, command.WithAPIClient(limited)(docker)); err != nil {
				return err
			}
		}
		c.Flags().Set("force", "true")
		c.SetContext(context.WithValue(c.Context(), pruneKey{}, approvedPrune{o, steps}))
		return run(c, args)
	}
}

// planPrune makes the dry runs of a prune command.
func (a *app) planPrune(docker command.Cli, c *cobra.Command, o protocol.Prune) ([]pruneStep, error) {
	wanted, version := client.Filters{}, ""
	if flag, isDockers := c.Flag("filter").Value.(*opts.FilterOpt); isDockers {
		maps.Copy(wanted, command.PruneFilters(docker, flag.Value()))
		version = "/v" + docker.CurrentVersion() // it decides which volumes are anonymous
	} else {
		typed, _ := c.Flags().GetStringArray("filter")
		conditions, err := filterArgs(typed)
		if err != nil {
			return nil, err
		}
		for _, key := range conditions.Keys() {
			wanted.Add(key, conditions.Get(key)...)
		}
	}
	cluster, err := a.connect()
	if err != nil {
		return nil, err
	}
	all, _ := c.Flags().GetBool("all") // false without the flag
	steps := listPruneSteps(c)
	o.DryRun = true
	for i := range steps {
		step, conditions := &steps[i], wanted.Clone()
		if step.group == "image" {
			conditions.Add("dangling", strconv.FormatBool(!all))
		} else if all && c.Parent().Name() == "volume" {
			conditions.Add("all", "true")
		}
		text, _ := json.Marshal(conditions) // both always encode
		body, _ := json.Marshal(o)
		answer, err := cluster.read(c.Context(), http.MethodPost, version+step.path, url.Values{"filters": {string(text)}}, body)
		if err == nil {
			err = understand(step.path, answer, &step.plan)
		}
		if err != nil {
			return nil, err
		}
		if step.group == "container" {
			o.Without = step.keys()
		}
	}
	return steps, nil
}

func (s *pruneStep) keys() (keys []string) {
	for _, t := range s.plan.Things {
		keys = append(keys, t.Key)
	}
	return keys
}

type pruneKey struct{}

type approvedPrune struct {
	request protocol.Prune
	steps   []pruneStep
}

// pruneLimiter is for docker's client, whose hooks cannot change a body.
type pruneLimiter struct{ http.RoundTripper }

// RoundTrip sends the request as limitPrune has changed it.
func (t pruneLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	limitPrune(r)
	return t.RoundTripper.RoundTrip(r)
}

// limitPrune turns Docker's request for a prune into one for what was approved, if its context says so. An older agent
// refuses the path.
func limitPrune(r *http.Request) {
	approved, ok := r.Context().Value(pruneKey{}).(approvedPrune)
	if !ok || !strings.HasSuffix(r.URL.Path, "/prune") {
		return
	}
	at := strings.LastIndexByte(strings.TrimSuffix(r.URL.Path, "/prune"), '/')
	version, path := r.URL.Path[:at], "/ddocker"+r.URL.Path[at:]
	for _, step := range approved.steps {
		if step.path == path {
			approved.request.Only = step.keys()
		}
	}
	body, _ := json.Marshal(approved.request) // it always encodes
	r.URL.Path, r.URL.RawPath = version+path, ""
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
}

func (a *app) warnOfUnpruned(steps []pruneStep) {
	var away, spared []string
	for _, step := range steps {
		away = append(away, step.plan.Away...)
		if step.plan.Spared > 0 {
			spared = append(spared, count(step.plan.Spared, step.noun))
		}
	}
	if len(away) > 0 {
		a.warn(fmt.Sprintf(`hosts that do not answer are skipped (%s): see "ddocker nodes"`, joinDistinct(away)))
	}
	if len(spared) > 0 {
		fmt.Fprintf(a.Stderr, "Other users keep %s. To list those, too, add --all-users --dry-run.\n", strings.Join(spared, ", "))
	}
}

func joinDistinct(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}

func describeBackupFate(t protocol.Prunable) string {
	switch {
	case t.KeepsBackup:
		return "kept"
	case t.LosesBackup:
		return "deleted"
	}
	return "-"
}

func writePrunePlan(w io.Writer, l listing, steps []pruneStep) error {
	type row struct{ Kind, Name, Owner, Host, Backup string }
	var rows []row
	for _, step := range steps {
		for _, t := range step.plan.Things {
			rows = append(rows, row{step.group, oneLine(t.Name), dash(t.Owner), strings.Join(t.Hosts, ","), describeBackupFate(t)})
		}
	}
	return write(w, table{columns: "{{.Kind}}\t{{.Name}}\t{{.Owner}}\t{{.Host}}\t{{.Backup}}"}, l, rows)
}

// summarizePrune returns a line for each kind of thing and each owner.
func summarizePrune(steps []pruneStep) (lines string) {
	const mostNames = 3
	for _, step := range steps {
		owned := map[string][]protocol.Prunable{}
		for _, t := range step.plan.Things {
			owned[t.Owner] = append(owned[t.Owner], t)
		}
		for _, owner := range slices.Sorted(maps.Keys(owned)) {
			var names, hosts []string
			backups := map[string]int{}
			for _, t := range owned[owner] {
				names, hosts = append(names, oneLine(t.Name)), append(hosts, t.Hosts...)
				backups[describeBackupFate(t)]++
			}
			whose := "of " + owner
			if owner == "" {
				whose = "without an owner"
			}
			lines += fmt.Sprintf("  - %s %s on %s: %s", count(len(names), step.noun), whose, joinDistinct(hosts), joinDistinct(names[:min(len(names), mostNames)]))
			if len(names) > mostNames {
				lines += ", ..."
			}
			for _, fate := range []string{"kept", "deleted"} {
				if backups[fate] > 0 {
					lines += fmt.Sprintf(" (%s will be %s)", count(backups[fate], "backup"), fate)
				}
			}
			lines += "\n"
		}
	}
	return lines
}
