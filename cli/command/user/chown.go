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
)

// ownedKinds returns the kinds of things that have an owner.
func ownedKinds() []string { return []string{"container", "volume", "network", "image", "dataset"} }

const renameUsage = "Rename volumes and datasets whose names clash"

// NewChown returns the command "ddocker chown".
func NewChown(a *command.App) *cobra.Command {
	from, rename := "", false
	var review *approval.Options
	c := &cobra.Command{
		Use:   "chown [OPTIONS] USER [container|volume|network|image|dataset [NAME...]]",
		Short: "Give containers, volumes and other objects to a user",
		Long: "Change the owner of containers, volumes, networks, images or datasets. Only administrators can do this. If any object is refused, nothing changes. " +
			"It also works for objects without an owner, and on hosts that are down. Running containers keep running.\n\n" +
			"With --from, give away everything that this user owns, or only one kind, or only the named objects.\n\n" +
			"If several hosts have a name from before the cluster, write HOST/NAME. The second volume of that name needs --rename, and becomes NAME--USER on its host.\n\n" +
			"A dataset goes with all its versions. Volumes keep their names. A container's anonymous volumes go with it, but its named volumes and networks do not. " +
			"Give those to the new owner too, or the container cannot start.",
		Example: "  ddocker chown USER --from OTHER\n  ddocker chown USER container NAME\n  ddocker chown USER volume NAME --from OTHER",
		Args:    syntax.Arguments(1, -1),
		ValidArgsFunction: func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			switch {
			case len(args) == 0:
				return completion.Names(a, 0, completion.UserNames)(c, args, typed)
			case len(args) == 1:
				return ownedKinds(), cobra.ShellCompDirectiveNoFileComp
			case args[1] == "container":
				return completion.Names(a, 0, completion.ContainerNames)(c, args[2:], typed)
			case args[1] == "image":
				return completion.Names(a, 0, completion.ImageNames)(c, args[2:], typed)
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			query := chownQuery(args[0], from, rename)
			if len(args) > 1 {
				kind := strings.TrimSuffix(args[1], "s")
				if !slices.Contains(ownedKinds(), kind) {
					return syntax.UsageError{Command: c, Code: 1, Message: fmt.Sprintf("invalid kind %q: use container, volume, network, image or dataset", args[1])}
				}
				query["kind"], query["names"] = []string{kind}, args[2:]
			}
			if from == "" && len(args) < 3 {
				return syntax.UsageError{Command: c, Code: 1, Message: "name what to give, such as \"container NAME\", or its current owner with --from"}
			}
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			verdict, err := review.Review(c.Context(), a, cluster, apiclient.Planned(http.MethodPost, protocol.PathChown, query))
			if !verdict.IsApproved {
				return err
			}

			given, err := runChown(c.Context(), a, cluster, verdict.Expect(query), &verdict)
			for _, t := range given {
				fmt.Fprintln(a.Stdout, t.Kind, console.OneLine(t.Name))
			}
			switch {
			case err != nil || len(given) > 0:
			case verdict.Plan.ChangesAnything():
				fmt.Fprintf(a.Stderr, "The paths are approved for %s, who is the owner already.\n", args[0])
			default:
				fmt.Fprintf(a.Stderr, "Nothing was changed: there is nothing to give, or %s has it already.\n", args[0])
			}
			return err
		},
	}
	review = approval.AddFlags(c)
	c.Flags().StringVar(&from, "from", "", "Current owner of the objects")
	c.Flags().BoolVar(&rename, "rename", false, renameUsage)
	c.RegisterFlagCompletionFunc("from", completion.Names(a, 0, completion.UserNames))
	return c
}

func chownQuery(to, from string, rename bool) url.Values {
	return url.Values{"to": {to}, "from": {from}, "rename": {strconv.FormatBool(rename)}}
}

// runChown gives things away and returns them. It prints the cluster's warnings, and the new owner's names of volumes.
func runChown(ctx context.Context, a *command.App, cluster *apiclient.Connection, query url.Values, verdict *approval.Verdict) ([]protocol.Thing, error) {
	if verdict.HasPlan {
		query.Set(protocol.QueryPaths, verdict.Plan.PathsDigest())
	}
	var given protocol.Things
	if err := cluster.Decode(ctx, http.MethodPost, protocol.PathChown, query, &given); err != nil {
		return nil, err
	}
	for _, t := range given.Things {
		if t.Called != "" {
			fmt.Fprintf(a.Stderr, "For %s, %s %s is called %s.\n", query.Get("to"), t.Kind, t.Name, t.Called)
		}
	}
	verdict.PassWarnings(a, given.Warnings...)
	return given.Things, nil
}
