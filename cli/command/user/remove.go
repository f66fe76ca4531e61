package user

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/approval"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// maxNamed is how many things of a kind a message names.
const maxNamed = 10

// userRemoval has the flags of "user rm".
type userRemoval struct {
	to            string
	rename, purge bool
	review        *approval.Options
}

func newUserRemove(a *command.App) *cobra.Command {
	var o userRemoval
	c := &cobra.Command{
		Use: "rm [OPTIONS] NAME [NAME...]", Short: "Remove users; their certificates stop working at once",
		Long: "Remove users. Their certificates stop working at once, and their containers are removed from the queue. Running containers keep running, but none starts again.\n\n" +
			"The command lists what the users still own. --to gives those things to another user, and --purge deletes them. " +
			"Both also work later, and for users who were never added.\n\n" +
			"A user with an account on a host can still use the cluster while that account is in the group ddocker.",
		Example: "  ddocker user rm NAME\n  ddocker user rm NAME --to OTHER",
		Args:    syntax.Arguments(1, -1), ValidArgsFunction: completion.Names(a, 0, completion.UserNames),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case c.Flags().Changed("to") && (o.purge || o.to == "" || slices.Contains(args, o.to)):
				return syntax.UsageError{Command: c, Code: 1, Message: "--to needs a user who is not being removed, and cannot be combined with --purge"}
			case o.rename && o.to == "":
				return syntax.UsageError{Command: c, Code: 1, Message: "--rename needs --to"}
			}
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			return a.Each(c.Context(), args, func(name string) error { return removeUser(c.Context(), a, cluster, name, o) })
		},
	}
	o.review = approval.AddFlags(c)
	c.Flags().BoolVarP(&o.review.Yes, "force", "f", false, "Same as --yes")
	c.Flags().StringVar(&o.to, "to", "", "Give everything that they own to this user")
	c.Flags().BoolVar(&o.rename, "rename", false, renameUsage)
	c.Flags().BoolVar(&o.purge, "purge", false, "Permanently delete their containers (even running), backups, volumes, networks, images and datasets")
	c.RegisterFlagCompletionFunc("to", completion.Names(a, 0, completion.UserNames))
	return c
}

// removeUser removes one user. Standard output gets only the name.
func removeUser(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string, o userRemoval) error {
	next := url.Values{"to": {o.to}, "rename": {strconv.FormatBool(o.rename)}, "purge": {strconv.FormatBool(o.purge)}}
	request := apiclient.Planned(http.MethodDelete, protocol.FillPath(protocol.PathUser, name), next)
	verdict, err := o.review.Review(ctx, a, cluster, request)
	if !verdict.IsApproved {
		return err
	}

	var has protocol.Things
	err = cluster.Get(ctx, protocol.FillPath(protocol.PathUserThings, name), nil, &has)
	if err == nil && o.to != "" && !verdict.HasPlan { // first, so that a refusal changes nothing
		err = cluster.Get(ctx, protocol.PathChown, chownQuery(o.to, name, o.rename), &protocol.Things{})
	}
	if err == nil && o.purge && !verdict.HasPlan { // a purge takes only what a plan has
		verdict.Plan, err = cluster.PlanPatiently(ctx, request)
	}
	if err != nil && (o.to != "" || o.purge) {
		return err
	}
	unlisted := err // a failed list must not keep the user in
	var expected url.Values
	if verdict.IsAnswer && !o.purge { // a purge checks each thing by itself
		expected = verdict.Expect(next)
	}
	if _, err := cluster.Read(ctx, http.MethodDelete, protocol.FillPath(protocol.PathUser, name), expected, nil); err != nil {
		return err
	}
	fmt.Fprintln(a.Stdout, name)
	if unlisted != nil {
		a.Warn(fmt.Sprintf("cannot list what %s leaves behind (%s): see \"ddocker ps -a\" and \"ddocker queue\"", name, command.Describe(unlisted)))
	}
	for _, warning := range has.Warnings {
		a.Warn(console.OneLine(warning))
	}
	left := has.Things
	if waited := slices.DeleteFunc(slices.Clone(left), func(t protocol.Thing) bool { return !t.Waits }); len(waited) > 0 {
		fmt.Fprintf(a.Stderr, "Removed from the queue: %s\n", listThings(waited))
	}
	var failed error
	switch {
	case o.to != "":
		var given []protocol.Thing
		if given, failed = runChown(ctx, a, cluster, chownQuery(o.to, name, o.rename), &verdict); failed == nil {
			printThings(a, o.to+" now has:", given)
			left = nil
		}
	case o.purge:
		left, failed = purgeThings(ctx, a, cluster, name, &verdict.Plan)
	}
	if printThings(a, name+" leaves behind:", left); len(left) > 0 {
		other := `To delete them instead, see --purge in "ddocker user rm --help".`
		if o.purge {
			other = "Or run this command again when their hosts are up and no other user needs them."
		}
		fmt.Fprintf(a.Stderr, "Give them to another user with: ddocker chown USER --from %s\n%s\n", advice.Shell(name), other)
	}
	fmt.Fprintf(a.Stderr, "If %s has an account on a host, the group ddocker still gives access. To end that, run on the host: sudo gpasswd -d %s ddocker\n", name, advice.Shell(name))
	return failed
}

// printThings prints a title and a line for each kind on standard error, or nothing if there are no things.
func printThings(a *command.App, title string, all []protocol.Thing) {
	if len(all) > 0 {
		fmt.Fprintln(a.Stderr, title)
	}
	for _, kind := range ownedKinds() {
		if some := slices.DeleteFunc(slices.Clone(all), func(t protocol.Thing) bool { return t.Kind != kind }); len(some) > 0 {
			fmt.Fprintf(a.Stderr, "  %s: %s\n", console.Count(len(some), kind), listThings(some))
		}
	}
}

// listThings names the first things, with their hosts.
func listThings(all []protocol.Thing) string {
	var names []string
	for _, t := range all[:min(len(all), maxNamed)] {
		names = append(names, strings.TrimSuffix(console.OneLine(t.Name)+" on "+t.Host, " on "))
	}
	if len(all) > maxNamed {
		names = append(names, fmt.Sprintf("and %d more", len(all)-maxNamed))
	}
	return strings.Join(names, ", ")
}
