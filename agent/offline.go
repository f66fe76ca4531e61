package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/api/snapshots"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/machine/usage"
	"ddocker/trust/identity"
)

// OfflineCommands returns the commands that work on files and need no running agent. The keys are
// the commands to which they belong.
func OfflineCommands() map[string][]*cobra.Command {
	return map[string][]*cobra.Command{"raft": {recoverCommand()}, "raft snapshot": {inspectCommand()}}
}

func inspectCommand() *cobra.Command {
	var format string
	c := &cobra.Command{
		Use: "inspect [OPTIONS] FILE", Short: "Show a summary of a saved snapshot", Args: cobra.ExactArgs(1), SilenceUsage: true,
		RunE: func(c *cobra.Command, args []string) error {
			if format != "" && format != "json" {
				return fmt.Errorf("invalid --format %q: use json", format)
			}
			f, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			var book *ledger.Ledger
			var days []usage.Record
			info, err := f.Stat()
			if err == nil && info.Size() > snapshots.MaxSize {
				err = &http.MaxBytesError{}
			} else if err == nil {
				book, days, err = snapshots.Read(http.MaxBytesReader(nil, f, snapshots.MaxSize))
			}
			if _, large := errors.AsType[*http.MaxBytesError](err); large {
				return fmt.Errorf("%s is larger than %dMiB, which is the limit for a snapshot", args[0], snapshots.MaxSize>>20)
			} else if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if format == "json" {
				return json.NewEncoder(c.OutOrStdout()).Encode(summarizeSnapshot(book, days))
			}
			membership.Summarize(c.OutOrStdout(), book)
			fmt.Fprintf(c.OutOrStdout(), "Usage:       %d days, from %d hosts\n", len(days), usage.CountMeters(days))
			return nil
		},
	}
	c.Flags().StringVar(&format, "format", "", "Format output: 'json'")
	return c
}

// snapshotSummary is what "raft snapshot inspect" prints as JSON.
type snapshotSummary struct {
	Index                     uint64
	Version                   int
	Hosts                     []string
	Containers, Images, Users int
	UsageDays, UsageHosts     int
}

func summarizeSnapshot(book *ledger.Ledger, days []usage.Record) snapshotSummary {
	s := snapshotSummary{
		Index: book.Index(), Version: book.Level(), Images: len(book.Images()), Users: len(book.Users()),
		UsageDays: len(days), UsageHosts: usage.CountMeters(days),
	}
	for _, n := range book.Nodes() {
		s.Hosts = append(s.Hosts, n.Name)
		s.Containers += len(book.Live(n.Node)) + book.CountDormant(n.Node)
	}
	return s
}

const recoverHelp = `Make this machine the only voter of its cluster.

Use this only if most voters are lost for good, so that the cluster has no leader. Run it
on the remaining machine with the newest log, while its agent is stopped. The command
shows the last entry of the log and its term, and asks before it changes anything: answer
no to compare the logs of several machines.

Changes that only lost machines had are lost. When the agent runs again, the other
machines follow it. Do not start a lost machine before that: the lost machines could
form a quorum of their own.`

func recoverCommand() *cobra.Command {
	var dir string
	r := membership.Recovery{Net: link.NodeNetwork()}
	c := &cobra.Command{
		Use: "recover", Short: "Make this machine the only voter, if most voters are lost for good",
		Long: recoverHelp, Args: cobra.NoArgs, SilenceUsage: true,
		RunE: func(c *cobra.Command, _ []string) error {
			if !c.Flags().Changed("data-dir") {
				settings, err := findSettings("")
				if err != nil && os.Getenv("DDOCKER_DATA_DIR") == "" {
					return fmt.Errorf("%w; try again, or give --data-dir", err)
				}
				dir = cmp.Or(settings.dataDir, dir)
			}
			id, err := identity.Load(filepath.Join(dir, link.TLSDir))
			if err != nil {
				return err
			}
			stores, err := consensus.OpenStores(filepath.Join(dir, membership.DirRaft), slog.New(slog.DiscardHandler))
			if err != nil {
				return err
			}
			defer stores.Close()
			r.ID, r.Stores, r.In, r.Out = id, stores, c.InOrStdin(), c.OutOrStdout()
			return r.Run(c.Context())
		},
	}
	c.Flags().StringVar(&dir, "data-dir", defaultDataDir(), "the agent's data `directory`")
	c.Flag("data-dir").DefValue = systemDataDir // as for the agent
	c.Flags().BoolVarP(&r.Yes, "yes", "y", false, "do not prompt for confirmation")
	c.Flags().BoolVar(&r.Force, "force", false, "recover even if another voter answers")
	return c
}
