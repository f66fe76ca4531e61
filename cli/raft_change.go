package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// confirm says what is about to happen and asks whether to continue. Every answer except "y" means
// no.
func (a *app) confirm(ctx context.Context, yes bool, what string) (bool, error) {
	fmt.Fprintln(a.Stderr, what)
	if yes {
		return true, nil
	}
	return a.askToContinue(ctx, "--yes")
}

func newVote(a *app, verb, route, word, short, effect string) *cobra.Command {
	var yes, auto bool
	c := &cobra.Command{
		Use:               verb + " [OPTIONS] NAME",
		Short:             short,
		Long:              short + ".\n\nThe change does not put the quorum at risk: voters change one at a time, a new voter is added before an old voter is removed, and a leader hands over first. With --auto, the cluster chooses again whether the host votes.",
		Args:              arguments(1, 1),
		ValidArgsFunction: a.completeNames(1, nodeNames),
		RunE: func(c *cobra.Command, args []string) error {
			path, what := route, fmt.Sprintf("Host %s will %s vote on the log: %s.", args[0], word, effect)
			if auto {
				path, what = protocol.PathAutomatic, fmt.Sprintf("The cluster will decide again whether host %s votes on the log.", args[0])
			}
			return a.changeVote(c.Context(), protocol.FillPath(path, args[0]), what, yes)
		},
	}
	c.Flags().BoolVarP(&yes, "yes", "y", false, "Do not prompt for confirmation")
	c.Flags().BoolVar(&auto, "auto", false, "Let the cluster decide again whether the host votes")
	return c
}

// changeVote describes the result of a change, and makes the change if the user confirms it. It
// fails before the question if the cluster would refuse the change.
func (a *app) changeVote(ctx context.Context, path, what string, yes bool) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	var votes protocol.Votes
	if err := cluster.get(ctx, path, nil, &votes); err != nil {
		return err
	}
	switch {
	case votes.Then == 1 && votes.Voters > 1:
		what += fmt.Sprintf("\nOnly one host will vote then, instead of %d: while it is down, the cluster cannot start anything new.", votes.Voters)
	case votes.Then < votes.Voters:
		what += fmt.Sprintf("\nThen %d hosts will vote, instead of %d.", votes.Then, votes.Voters)
	}
	if sure, err := a.confirm(ctx, yes, what); !sure {
		return err
	}
	return a.raftDo(ctx, path, nil)
}
