package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newVote(a *command.App, verb, route, word, short, effect string) *cobra.Command {
	var yes, auto bool
	c := &cobra.Command{
		Use:               verb + " [OPTIONS] NAME",
		Short:             short,
		Long:              short + ".\n\nThe change does not put the quorum at risk: voters change one at a time, a new voter is added before an old voter is removed, and a leader hands over first. With --auto, the cluster chooses again whether the host votes.",
		Args:              syntax.Arguments(1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.NodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			path, what := route, fmt.Sprintf("Host %s will %s vote on the log: %s.", args[0], word, effect)
			if auto {
				path, what = protocol.PathAutomatic, fmt.Sprintf("The cluster will decide again whether host %s votes on the log.", args[0])
			}
			return changeVote(c.Context(), a, protocol.FillPath(path, args[0]), what, yes)
		},
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "Do not prompt for confirmation")
	c.Flags().BoolVar(&auto, "auto", false, "Let the cluster decide again whether the host votes")
	return c
}

// changeVote describes the result of a change, and makes the change if the user confirms it. It
// fails before the question if the cluster would refuse the change.
func changeVote(ctx context.Context, a *command.App, path, what string, yes bool) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var votes protocol.Votes
	if err := cluster.Get(ctx, path, nil, &votes); err != nil {
		return err
	}
	switch {
	case votes.Then == 1 && votes.Voters > 1:
		what += fmt.Sprintf("\nOnly one host will vote then, instead of %d: while it is down, the cluster cannot start anything new.", votes.Voters)
	case votes.Then < votes.Voters:
		what += fmt.Sprintf("\nThen %d hosts will vote, instead of %d.", votes.Then, votes.Voters)
	}
	if sure, err := a.Confirm(ctx, yes, what); !sure {
		return err
	}
	return raftDo(ctx, a, path, nil)
}
