package cli

import (
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

func newVolumeMove(a *app) *cobra.Command {
	var r protocol.MoveRequest
	var cancel bool
	var format answerFormat
	c := &cobra.Command{
		Use:   "move [OPTIONS] VOLUME [HOST]",
		Short: "Move a volume to another host",
		Long: "Move a named volume of any size, which no running container may use. Without a HOST, ddocker picks the best host. " +
			"Stopped containers stay where they are.\n\n" +
			"Ctrl-C cancels the move and leaves the volume where it was. If you lose the connection, the move continues: run the command again to follow it.",
		Example:           "  ddocker volume move NAME HOST\n  ddocker volume move --dry-run NAME\n  ddocker volume move --cancel NAME",
		Args:              named(1, 2, 1),
		ValidArgsFunction: a.completeMove(volumeNames),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				r.Host = args[1]
			}
			switch {
			case len(args) > 1 && r.Host == "":
				return usageError{c, 1, "the name of the host is empty"}
			case cancel && (r.Host != "" || r.DryRun):
				return usageError{c, 125, "--cancel takes only the name of the volume"}
			case format != "" && !r.DryRun:
				return usageError{c, 125, "--format needs --dry-run"}
			}
			return (&mover{a: a, name: args[0], out: a.Stdout, ofVolume: true}).run(c.Context(), r, cancel, format)
		},
	}
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "Only show the target host and how much would be copied")
	c.Flags().BoolVar(&cancel, "cancel", false, "Cancel a move in progress, also an automatic one")
	format.flag(c)
	return c
}
