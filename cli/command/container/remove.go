package container

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// NewRm returns the command "ddocker rm".
func NewRm(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm [OPTIONS] CONTAINER [CONTAINER...]",
		Short: "Remove one or more containers",
		Long: "Remove one or more containers.\n\n" +
			"If a container runs or is queued, a terminal asks whether to stop and remove it. A script\n" +
			"needs --force, which kills it.\n\nIts backup stays until it expires: see \"ddocker backup ls\".\n\n" +
			"If its machine is down, the container is given up: its name and ports are free at once,\n" +
			"and its backup is kept. When the host is back, the container is there as NAME-on-HOST,\n" +
			"stopped and with its files.\n\n" +
			"With the name of a job, remove all its members.",
		Example:           "  ddocker rm NAME\n  ddocker rm -f NAME",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.ContainerNames),
	}
	c.Flags().BoolP("force", "f", false, "Also remove running and queued containers, and kill them")
	c.Flags().BoolP("volumes", "v", false, "Remove anonymous volumes associated with the container")
	return ExtendRm(a, c)
}

// ExtendRm makes a command with docker's flags remove containers as "ddocker rm" does, and gives it --dry-run and --yes.
func ExtendRm(a *command.App, c *cobra.Command) *cobra.Command {
	removeLinks := c.RunE
	c.RunE = func(c *cobra.Command, names []string) error {
		if isSet(c, "link") {
			return removeLinks(c, names)
		}
		return runRm(a, c, names)
	}

	approval.AddPreview(a, c, func(ctx context.Context, cluster *apiclient.Connection, name string) (protocol.Plan, error) {
		r := planRemoval(ctx, cluster, c, name)
		return r.plan, r.err
	})
	c.Flag("yes").Usage, c.Flag("yes").Hidden = "Stop running and queued containers first, without a question", false
	return c
}

func isSet(c *cobra.Command, flag string) bool {
	is, _ := c.Flags().GetBool(flag) // false if the command lacks it
	return is
}

// WarnOfVolumes adds to the plan of a removal what --volumes takes.
func WarnOfVolumes(c *cobra.Command, plan *protocol.Plan) {
	if isSet(c, "volumes") && len(plan.Effects) > 0 {
		plan.Warn("--volumes also removes the anonymous volumes of these containers")
	}
}

func runRm(a *command.App, c *cobra.Command, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	ctx, o := c.Context(), &apiclient.RmOptions{Force: isSet(c, "force"), Volumes: isSet(c, "volumes")}

	// Where a plan fails, the removal gives the reason. No engine removes a running container without force.
	var stops plannedStops
	if !o.Force {
		stops = planStops(ctx, cluster, names, "stop", nil)
	}
	if stops.merge().ChangesAnything() && (isSet(c, "yes") || console.IsTerminal(a.Stdin)) {
		return stopAndRemove(a, c, cluster, names, o)
	}

	return a.Each(ctx, names, func(name string) error {
		if stop := stops[name]; stop != nil && stop.plan.ChangesAnything() {
			return refuseLive(name, &stop.plan)
		}

		var head apiclient.AnswerHead
		err := cluster.Remove(head.Record(ctx), name, o)
		a.PassWarning(head.Header)
		if job := cluster.JobNamed(ctx, name, err); job != nil {
			if err = cluster.CheckJobRemoval(ctx, job, o.Force); err == nil {
				err = cluster.RemoveJob(ctx, job, o)
			}
		}
		if o.Force && errdefs.IsNotFound(err) {
			a.Complain(err) // not a failure: the container is gone
			return nil
		}
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}

func refuseLive(name string, stop *protocol.Plan) error {
	state := "queued"
	if stop.Has(protocol.ChangeStopped) {
		state = "running"
	}
	return fmt.Errorf("cannot remove container %s: it is %s: stop it first, or add --force", name, state)
}

// stopAndRemove asks one question for all names, of which some run or are queued.
func stopAndRemove(a *command.App, c *cobra.Command, cluster *apiclient.Connection, names []string, o *apiclient.RmOptions) error {
	ctx, review := c.Context(), approval.Options{Yes: isSet(c, "yes")}
	var stops plannedStops
	removals := map[string]plannedRemoval{}
	verdict, err := review.Approve(ctx, a, func() (protocol.Plan, error) {
		stops = planStops(ctx, cluster, names, "stop", nil)
		whole := stops.merge().Select(func(e protocol.Effect) bool { return e.Change != protocol.ChangeRemoved })
		for _, name := range slices.Sorted(maps.Keys(stops)) {
			removals[name] = planRemoval(ctx, cluster, c, name)
			whole.Merge(removals[name].plan)
		}
		return *whole, nil
	})
	if !verdict.IsApproved {
		return err
	}

	return a.Each(ctx, names, func(name string) error {
		var head apiclient.AnswerHead
		r := removals[name]
		err := r.send(head.Record(ctx), cluster, stops[name], o)
		a.PassWarning(head.Header)
		if err == nil {
			fmt.Fprintln(a.Stdout, name)
		}
		return err
	})
}

// plannedRemoval is the removal of a container or a job, with its plan or the refusal of that.
type plannedRemoval struct {
	path  string
	query url.Values
	job   *protocol.Job
	plan  protocol.Plan
	err   error
}

func planRemoval(ctx context.Context, cluster *apiclient.Connection, c *cobra.Command, name string) plannedRemoval {
	r := plannedRemoval{path: "/containers/" + name}
	if isSet(c, "volumes") {
		r.query = url.Values{"v": {"1"}}
	}

	r.plan, r.err = cluster.PlanOne(ctx, http.MethodDelete, r.path, r.query)
	if r.job = cluster.JobNamed(ctx, name, r.err); r.job != nil {
		if r.err = cluster.CheckJobRemoval(ctx, r.job, isSet(c, "force")); r.err == nil {
			r.plan, r.err = cluster.PlanJobRemoval(ctx, r.job)
		}
	}
	WarnOfVolumes(c, &r.plan)
	return r
}

// send stops what runs, and then removes what was planned.
func (r *plannedRemoval) send(ctx context.Context, cluster *apiclient.Connection, stop *plannedStop, o *apiclient.RmOptions) error {
	if r.err != nil {
		return r.err
	}
	isLive := stop.plan.ChangesAnything()
	if isLive {
		if err := stop.send(ctx, cluster); err != nil {
			return err
		}
	}

	switch {
	case r.job != nil:
		return cluster.RemoveJob(ctx, r.job, o)
	case !isLive:
		return cluster.Delete(ctx, r.path, apiclient.Sealed(r.query, &r.plan))
	}

	// The stop has changed its plan, but not its ID.
	err := cluster.Remove(ctx, r.plan.Effects[0].ID, o)
	if stop.plan.Has(protocol.ChangeRemoved) && (errdefs.IsNotFound(err) || errdefs.IsConflict(err)) {
		return nil // it has --rm, and its engine was first
	}
	return err
}
