package system

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// pruneStep is the prune of one kind of thing, with what its dry run has found.
type pruneStep struct {
	group, path string
	kind        protocol.ItemKind
	plan        protocol.PrunePlan
}

// listPruneSteps returns the steps of a prune command, in their order.
func listPruneSteps(c *cobra.Command) []pruneStep {
	group := c.Parent().Name()
	volumes, _ := c.Flags().GetBool("volumes") // only "system prune" has the flag
	return slices.DeleteFunc([]pruneStep{
		{group: "container", kind: protocol.ItemContainer, path: protocol.PathPruneContainers},
		{group: "network", kind: protocol.ItemNetwork, path: protocol.PathPruneNetworks},
		{group: "volume", kind: protocol.ItemVolume, path: protocol.PathPruneVolumes},
		{group: "image", kind: protocol.ItemImage, path: protocol.PathPruneImages},
		{group: "builder", kind: protocol.ItemBuildCache, path: protocol.PathPruneBuilds},
	}, func(s pruneStep) bool {
		if group == "system" {
			return s.group == "volume" && !volumes
		}
		return s.group != group
	})
}

// ExtendPrune makes a prune command ask with the result of a dry run, and then remove no more than that.
func ExtendPrune(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command) {
	var o protocol.Prune
	preview := approval.AddPruneFlags(c)
	c.Flags().StringArrayVar(&o.Nodes, "node", nil, "Only prune on this `host`")
	if c.Parent().Name() != "builder" { // administrators get the whole cache, and users their own entries
		c.Flags().BoolVar(&o.Mine, "mine", false, "Only remove your own things")
		c.Flags().BoolVar(&o.AllUsers, "all-users", false, "Also remove other users' things (administrators only)")
	}
	run, isDockers := c.RunE, c.Parent().Name() != "image"
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := preview.Check(c); err != nil {
			return err
		}
		o.DryRun = preview.DryRun
		force, _ := c.Flags().GetBool("force") // every prune has the flag
		hasOwnFlags := o.DryRun || o.Mine || o.AllUsers || len(o.Nodes) > 0
		if force && !hasOwnFlags {
			return run(c, args)
		}
		steps, err := planPrune(a, docker, c, o)
		if err != nil {
			return err
		}
		warnOfUnpruned(a, steps)

		var plan protocol.Plan
		for _, step := range steps {
			plan.Merge(step.plan.Plan(step.kind))
		}
		if o.DryRun { // the table has released columns, which only fit removals
			approval.Show(a, plan.Select(func(e protocol.Effect) bool { return e.Change == protocol.ChangeBlocked }))
			return writePrunePlan(a.Stdout, preview.Listing, steps)
		}

		approval.Show(a, &plan)
		if !force && plan.ChangesAnything() {
			yes, err := a.AskToContinue(c.Context(), "--force")
			if isDockers { // docker's own commands take the end of the input for a no
				err = c.Context().Err()
			}
			if !yes {
				return err
			}
		}
		if isDockers {
			limited, err := a.DockerClientOver(apiclient.PruneLimiter{RoundTripper: a.Transport()}, client.WithAPIVersion(docker.CurrentVersion()))
			if err = cmp.Or(err, dockercommand.WithAPIClient(limited)(docker)); err != nil {
				return err
			}
		}
		c.Flags().Set("force", "true")
		c.SetContext(apiclient.WithApprovedPrune(c.Context(), o, keysByPath(steps)))
		return run(c, args)
	}
}

// planPrune makes the dry runs of a prune command.
func planPrune(a *command.App, docker dockercommand.Cli, c *cobra.Command, o protocol.Prune) ([]pruneStep, error) {
	wanted, version := client.Filters{}, ""
	if flag, isDockers := c.Flag("filter").Value.(*opts.FilterOpt); isDockers {
		maps.Copy(wanted, dockercommand.PruneFilters(docker, flag.Value()))
		version = "/v" + docker.CurrentVersion() // it decides which volumes are anonymous
	} else {
		typed, _ := c.Flags().GetStringArray("filter")
		conditions, err := table.FilterArgs(typed)
		if err != nil {
			return nil, err
		}
		for _, key := range conditions.Keys() {
			wanted.Add(key, conditions.Get(key)...)
		}
	}
	cluster, err := a.Connect()
	if err != nil {
		return nil, err
	}
	tellUntil(a, wanted)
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
		answer, err := cluster.Read(c.Context(), http.MethodPost, version+step.path, url.Values{"filters": {string(text)}}, body)
		if err == nil {
			err = apiclient.Understand(step.path, answer, &step.plan)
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

func keysByPath(steps []pruneStep) map[string][]string {
	keys := map[string][]string{}
	for _, step := range steps {
		keys[step.path] = step.keys()
	}
	return keys
}

func warnOfUnpruned(a *command.App, steps []pruneStep) {
	var away, spared, warnings []string
	for _, step := range steps {
		away = append(away, step.plan.Away...)
		warnings = append(warnings, step.plan.Warnings...)
		if step.plan.Spared > 0 {
			spared = append(spared, console.Count(step.plan.Spared, string(step.kind)))
		}
	}
	for _, warning := range slices.Compact(warnings) {
		a.Warn(console.OneLine(warning))
	}
	if len(away) > 0 {
		a.Warn(fmt.Sprintf(`hosts that do not answer are skipped (%s): see "ddocker nodes"`, joinDistinct(away)))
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

func writePrunePlan(w io.Writer, l table.Listing, steps []pruneStep) error {
	type row struct{ Kind, Name, Owner, Host, Backup string }
	var rows []row
	for _, step := range steps {
		for _, t := range step.plan.Things {
			rows = append(rows, row{step.group, console.OneLine(t.Name), table.Dash(t.Owner), strings.Join(t.Hosts, ","), describeBackupFate(t)})
		}
	}
	return table.Write(w, table.Layout{Columns: "{{.Kind}}\t{{.Name}}\t{{.Owner}}\t{{.Host}}\t{{.Backup}}"}, l, rows)
}

// tellUntil says how the filter until= was understood, if it is an age.
func tellUntil(a *command.App, filters client.Filters) {
	for text := range filters["until"] {
		length, _ := protocol.ParseDuration(text) // 0 for a date
		(&approval.Age{Length: length}).Tell(a)
	}
}
