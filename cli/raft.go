package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// peerRow is one server of the replicated log, as templates and --format json see it.
type peerRow struct {
	Address string
	Alive   bool
	ID      string
	Name    string
	Role    string
}

func newRaft(a *app) *cobra.Command {
	peers := &listing{}
	peersCommand := &cobra.Command{
		Use:               "peers [OPTIONS]",
		Short:             "List the hosts that keep a copy of the log, and who votes",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.raftPeers(c.Context(), *peers) },
	}
	peers.flags(peersCommand, "Only display names")
	return newGroup("raft", "Manage the replicated log, on which the cluster's hosts agree",
		&cobra.Command{
			Use:               "status",
			Short:             "Show the state of the log, and its leader",
			Args:              arguments(0, 0),
			ValidArgsFunction: cobra.NoFileCompletions,
			RunE:              func(c *cobra.Command, _ []string) error { return a.raftStatus(c.Context()) },
		},
		peersCommand,
		&cobra.Command{
			Use:               "transfer-leader [NAME]",
			Short:             "Transfer leadership to the named voter, or to any",
			Example:           "  ddocker raft transfer-leader gpu2",
			Args:              arguments(0, 1),
			ValidArgsFunction: a.completeNames(1, nodeNames),
			RunE: func(c *cobra.Command, args []string) error {
				query := url.Values{}
				if len(args) == 1 {
					query.Set("to", args[0])
				}
				return a.raftDo(c.Context(), protocol.PathTransferLeader, query)
			},
		},
		newVote(a, "promote", protocol.PathPromote, "always", "Make a host always vote on the log", "once it has caught up, it takes over the vote of a host that does not need one"),
		newVote(a, "demote", protocol.PathDemote, "never", "Make a host never vote on the log", "another host takes over its vote first, if there is one"),
		newSnapshot(a),
	)
}

func (a *app) raftState(ctx context.Context) (protocol.Raft, error) {
	var state protocol.Raft
	cluster, err := a.connect()
	if err == nil {
		err = cluster.get(ctx, protocol.PathRaft, nil, &state)
	}
	return state, err
}

func (a *app) raftStatus(ctx context.Context) error {
	s, err := a.raftState(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "Leader:        %s\nState:         %s\nTerm:          %d\nIndex:         %d\n"+
		"Commit:        %d\nApplied:       %d\nLast contact:  %s\nVoters:        %d\nServers:       %d\n",
		firstOf(s.Leader, "none"), s.State, s.Term, s.Index, s.Commit, s.Applied,
		firstOf(s.LastContact, "never"), s.Voters, len(s.Servers))
	return nil
}

func (a *app) raftPeers(ctx context.Context, l listing) error {
	s, err := a.raftState(ctx)
	if err != nil {
		return err
	}
	rows := make([]peerRow, len(s.Servers))
	for i, p := range s.Servers {
		rows[i] = peerRow{p.Address, p.Alive, p.ID, p.Name, p.Role}
	}
	return write(a.Stdout, table{
		columns: "{{.Name}}\t{{.Address}}\t{{.Role}}\t{{.Alive}}\t{{.ID}}",
		quiet:   "{{.Name}}",
		titles:  titles{"Address": "ADDRESS", "Alive": "ALIVE", "ID": "ID", "Name": "NAME", "Role": "ROLE"},
	}, l, rows)
}

func (a *app) raftDo(ctx context.Context, path string, query url.Values) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	_, err = cluster.read(ctx, http.MethodPost, path, query, nil)
	return err
}
