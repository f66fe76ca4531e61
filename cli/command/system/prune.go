package system

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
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

// pruneStep is the prune of one kind of thing.
type pruneStep struct{ group, path string }

// listPruneSteps returns the steps of a prune command, in their order.
func listPruneSteps(c *cobra.Command) []pruneStep {
	group := c.Parent().Name()
	volumes, _ := c.Flags().GetBool("volumes") // only "system prune" has the flag
	return slices.DeleteFunc([]pruneStep{
		{group: "container", path: protocol.PathPruneContainers},
		{group: "network", path: protocol.PathPruneNetworks},
		{group: "volume", path: protocol.PathPruneVolumes},
		{group: "image", path: protocol.PathPruneImages},
		{group: "builder", path: protocol.PathPruneBuilds},
	}, func(s pruneStep) bool {
		if group == "system" {
			return s.group == "volume" && !volumes
		}
		return s.group != group
	})
}

// ExtendPrune makes a prune command ask with the agent's plan, and then remove no more than that.
func ExtendPrune(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command) {
	var o protocol.Prune
	preview := approval.AddPruneFlags(c)
	c.Flags().StringArrayVar(&o.Nodes, "node", nil, "Only prune on this `host`")
	c.Flags().BoolVar(&o.Mine, "mine", false, "Only remove your own things, which is the default")
	c.Flags().BoolVar(&o.AllUsers, "all-users", false, "Also remove other users' things, and those without an owner (administrators only)")

	run, isDockers := c.RunE, c.Parent().Name() != "image"
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := preview.Check(c); err != nil {
			return err
		}
		if o.Mine && o.AllUsers {
			return errors.New("choose either --mine or --all-users")
		}
		preview.Yes, _ = c.Flags().GetBool("force") // every prune has the flag
		hasOwnFlags := preview.DryRun || o.Mine || o.AllUsers || len(o.Nodes) > 0
		if preview.Yes && !hasOwnFlags {
			return run(c, args)
		}

		plan, err := planPrune(a, docker, c, o)
		if err != nil {
			return err
		}
		if preview.DryRun {
			return listPruned(a, preview.Listing, plan)
		}
		isApproved, err := preview.ApprovePrune(c.Context(), a, plan)
		if isDockers && err != nil && c.Context().Err() == nil { // docker's own commands take the lack of an answer for a no, and succeed
			a.Warn(err.Error())
			return nil
		}
		if !isApproved {
			return err
		}

		if isDockers {
			limited, err := a.DockerClientOver(apiclient.PruneLimiter{RoundTripper: a.Transport()}, client.WithAPIVersion(docker.CurrentVersion()))
			if err = cmp.Or(err, dockercommand.WithAPIClient(limited)(docker)); err != nil {
				return err
			}
		}
		c.Flags().Set("force", "true")
		o.Only = plan.Keys()
		c.SetContext(apiclient.WithApprovedPrune(c.Context(), o))
		return run(c, args)
	}
}

// planPrune asks for the plan of all steps of a prune command.
func planPrune(a *command.App, docker dockercommand.Cli, c *cobra.Command, o protocol.Prune) (plan protocol.Plan, err error) {
	wanted := client.Filters{}
	if flag, isDockers := c.Flag("filter").Value.(*opts.FilterOpt); isDockers {
		maps.Copy(wanted, dockercommand.PruneFilters(docker, flag.Value()))
	} else {
		typed, _ := c.Flags().GetStringArray("filter")
		conditions, err := table.FilterArgs(typed)
		if err != nil {
			return plan, err
		}
		for _, key := range conditions.Keys() {
			wanted.Add(key, conditions.Get(key)...)
		}
	}
	cluster, err := a.Connect()
	if err != nil {
		return plan, err
	}
	tellUntil(a, wanted)

	all, _ := c.Flags().GetBool("all") // false without the flag
	var requests []protocol.PlannedRequest
	for _, step := range listPruneSteps(c) {
		conditions := wanted.Clone()
		if step.group == "image" {
			conditions.Add("dangling", strconv.FormatBool(!all))
		} else if all && c.Parent().Name() == "volume" {
			conditions.Add("all", "true")
		}
		requests = append(requests, apiclient.Planned(http.MethodPost, step.path, apiclient.PruneQuery(conditions, o)))
	}
	return cluster.PlanPatiently(c.Context(), requests...)
}

// listPruned prints a dry run. Its table has released columns, which only fit removals.
func listPruned(a *command.App, l table.Listing, plan protocol.Plan) error {
	type row struct{ Kind, Name, Owner, Host, Backup string }
	var rows []row
	rest := protocol.Plan{Warnings: plan.Warnings}
	for _, e := range plan.Effects {
		switch {
		case e.Change == protocol.ChangeBlocked:
			rest.Add(e)
		case e.IsOfBackup(): // it follows its thing
			rows[len(rows)-1].Backup = "kept"
		default:
			group := strings.Replace(string(e.Kind), string(protocol.ItemBuildCache), "builder", 1)
			rows = append(rows, row{group, console.OneLine(e.Name), table.Dash(e.Owner), strings.Join(e.Hosts, ","), "-"})
		}
	}

	approval.Show(a, &rest)
	return table.Write(a.Stdout, table.Layout{Columns: "{{.Kind}}\t{{.Name}}\t{{.Owner}}\t{{.Host}}\t{{.Backup}}"}, l, rows)
}

// tellUntil says how the filter until= was understood, if it is an age.
func tellUntil(a *command.App, filters client.Filters) {
	for text := range filters["until"] {
		length, _ := protocol.ParseDuration(text) // 0 for a date
		(&approval.Age{Length: length}).Tell(a)
	}
}
