package backup

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

const pauseUsage = "Pause writing containers for up to 5 seconds if a consistent backup needs that"

// readPause returns the query for the --pause of a command that changes a backup. It is empty without the flag.
func readPause(c *cobra.Command, cluster *apiclient.Connection, args []string) (url.Values, error) {
	flag := c.Flags().Lookup("pause")
	switch {
	case !flag.Changed:
		return url.Values{}, nil
	case len(args) == 0 || len(args) == 2 && args[1] == "off":
		return nil, errors.New(`--pause needs a NAME, and does not go with "off": end the pauses with --pause=false`)
	}
	return url.Values{protocol.QueryPause: {flag.Value.String()}}, apiclient.RequireFeature(c.Context(), cluster.Creator, protocol.FeaturePause, "--pause")
}

// describePause returns the lines about the pauses of a backup. Command is "ddocker backup NAME", or that for a volume.
func describePause(command string, is *protocol.Backup) (lines []string) {
	isInconsistent := is.Consistency == protocol.Inconsistent
	switch {
	case isInconsistent && !is.Pause:
		return []string{fmt.Sprintf(`Or run "%s now --pause": from then on, a backup may pause the writing containers for up to 5 seconds.`, command)}
	case isInconsistent && is.NoPause != "":
		lines = append(lines, "--pause did not help, because "+is.NoPause.Error()+".")
	case is.Consistency == protocol.Consistent && is.Paused > 0:
		lines = append(lines, fmt.Sprintf("The backup is consistent: the writing containers were paused for %v.", max(is.Paused.Round(10*time.Millisecond), 10*time.Millisecond)))
	}
	if is.Pause {
		lines = append(lines, fmt.Sprintf(`Backups may pause the writing containers for up to 5 seconds: "%s --pause=false" ends that.`, command))
	}
	return lines
}
