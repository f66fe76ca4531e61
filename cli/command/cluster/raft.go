package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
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

// NewRaft returns the command "ddocker raft".
func NewRaft(a *command.App) *cobra.Command {
	peers := &table.Listing{}
	peersCommand := &cobra.Command{
		Use:               "peers [OPTIONS]",
		Short:             "List the hosts that replicate the log, and their roles",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return raftPeers(c.Context(), a, *peers) },
	}
	peers.Flags(peersCommand, "Only display names")
	var format table.AnswerFormat
	status := &cobra.Command{
		Use:               "status [OPTIONS]",
		Short:             "Show the state of the log, and its leader",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return raftStatus(c.Context(), a, format) },
	}
	format.Flag(status)
	return syntax.NewGroup("raft", "Manage the replicated log that holds the cluster's state",
		status,
		peersCommand,
		&cobra.Command{
			Use:               "transfer-leader [NAME]",
			Short:             "Make another voter the leader",
			Example:           "  ddocker raft transfer-leader gpu2",
			Args:              syntax.Arguments(0, 1),
			ValidArgsFunction: completion.Names(a, 1, completion.NodeNames),
			RunE: func(c *cobra.Command, args []string) error {
				query := url.Values{}
				if len(args) == 1 {
					query.Set("to", args[0])
				}
				return raftDo(c.Context(), a, protocol.PathTransferLeader, query)
			},
		},
		newVote(a, "promote", protocol.PathPromote, "always", "Make a host always a voter", "when its log is up to date, it replaces a voter that the cluster chose"),
		newVote(a, "demote", protocol.PathDemote, "never", "Make a host never a voter", "another host becomes a voter first, if one is available"),
		newSnapshot(a),
	)
}

func raftState(ctx context.Context, a *command.App) (protocol.Raft, error) {
	var state protocol.Raft
	cluster, err := a.Connect()
	if err == nil {
		err = cluster.Get(ctx, protocol.PathRaft, nil, &state)
	}
	return state, err
}

func raftStatus(ctx context.Context, a *command.App, format table.AnswerFormat) error {
	s, err := raftState(ctx, a)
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
		return format.Print(a.Stdout, status)
	}
	fmt.Fprintf(a.Stdout, "Leader:        %s\nState:         %s\nTerm:          %d\nIndex:         %d\n"+
		"Commit:        %d\nApplied:       %d\nLast contact:  %s\nVoters:        %d\nServers:       %d\n",
		cmp.Or(s.Leader, "none"), s.State, s.Term, s.Index, s.Commit, s.Applied,
		cmp.Or(s.LastContact, "never"), s.Voters, len(s.Servers))
	return nil
}

func raftPeers(ctx context.Context, a *command.App, l table.Listing) error {
	s, err := raftState(ctx, a)
	if err != nil {
		return err
	}
	rows := make([]peerRow, len(s.Servers))
	for i, p := range s.Servers {
		rows[i] = peerRow{p.Address, p.Alive, p.ID, p.Name, p.Role}
	}
	return table.Write(a.Stdout, table.Layout{
		Columns: "{{.Name}}\t{{.Address}}\t{{.Role}}\t{{.Alive}}\t{{.ID}}",
		Quiet:   "{{.Name}}",
		Titles:  table.Titles{"Address": "ADDRESS", "Alive": "ALIVE", "ID": "ID", "Name": "NAME", "Role": "ROLE"},
	}, l, rows)
}

func raftDo(ctx context.Context, a *command.App, path string, query url.Values) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	_, err = cluster.Read(ctx, http.MethodPost, path, query, nil)
	return err
}
