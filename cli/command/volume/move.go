package volume

import (
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

func newVolumeMove(a *command.App) *cobra.Command {
	var r protocol.MoveRequest
	var cancel bool
	var format table.AnswerFormat
	c := &cobra.Command{
		Use:   "move [OPTIONS] VOLUME [HOST]",
		Short: "Move a volume to another host",
		Long: "Move a named volume of any size, which no running container may use. Without a HOST, ddocker picks the best host. " +
			"Stopped containers stay where they are.\n\n" +
			"Ctrl-C cancels the move and leaves the volume where it was. If you lose the connection, the move continues: run the command again to follow it.",
		Example:           "  ddocker volume move NAME HOST\n  ddocker volume move --dry-run NAME\n  ddocker volume move --cancel NAME",
		Args:              syntax.Named(1, 2, 1),
		ValidArgsFunction: completion.Move(a, completion.VolumeNames),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				r.Host = args[1]
			}
			switch {
			case len(args) > 1 && r.Host == "":
				return syntax.UsageError{Command: c, Code: 1, Message: "the name of the host is empty"}
			case cancel && (r.Host != "" || r.DryRun):
				return syntax.UsageError{Command: c, Code: 125, Message: "--cancel takes only the name of the volume"}
			case format != "" && !r.DryRun:
				return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
			}
			return (&container.Mover{App: a, Name: args[0], Out: a.Stdout, OfVolume: true}).Run(c.Context(), r, cancel, format)
		},
	}
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "Only show the target host and how much would be copied")
	c.Flags().BoolVar(&cancel, "cancel", false, "Cancel a move in progress, also an automatic one")
	format.Flag(c)
	return c
}
