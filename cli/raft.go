package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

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
		Short:             "List the hosts that replicate the log, and their roles",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.raftPeers(c.Context(), *peers) },
	}
	peers.flags(peersCommand, "Only display names")
	var format answerFormat
	status := &cobra.Command{
		Use:               "status [OPTIONS]",
		Short:             "Show the state of the log, and its leader",
		Args:              arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return a.raftStatus(c.Context(), format) },
	}
	format.flag(status)
	return newGroup("raft", "Manage the replicated log that holds the cluster's state",
		status,
		peersCommand,
		&cobra.Command{
			Use:               "transfer-leader [NAME]",
			Short:             "Make another voter the leader",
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
		newVote(a, "promote", protocol.PathPromote, "always", "Make a host always a voter", "when its log is up to date, it replaces a voter that the cluster chose"),
		newVote(a, "demote", protocol.PathDemote, "never", "Make a host never a voter", "another host becomes a voter first, if one is available"),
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

func (a *app) raftStatus(ctx context.Context, format answerFormat) error {
	s, err := a.raftState(ctx)
	if err != nil {
		return err
	}
	if format != "" {
		status := struct {
			protocol.Raft
			LastContactSeconds *float64 `json:",omitempty"`
		}{Raft: s}
		if ago, err := time.ParseDuration(s.LastContact); err == nil {
			status.LastContactSeconds = new(ago.Seconds())
		}
		return format.print(a.Stdout, status)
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
