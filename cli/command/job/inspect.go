package job

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/table"
	"ddocker/protocol"
)

func newJobsInspect(a *command.App) *cobra.Command {
	c := table.AddInspect(a, inspectMembers, &cobra.Command{
		Use:   "inspect [OPTIONS] NAME [NAME...]",
		Short: "Show what has made the results of each member",
		Long: "Print a JSON array with a record for each member: its code, packages, image, command, values, variables, datasets, resources " +
			"and attempts. Records have no secrets. NAME is a job or a member.\n\n" +
			"If a member's host does not answer, its record is incomplete, and the exit code is 1.",
		Example: "  ddocker jobs inspect lr\n" +
			"  ddocker jobs inspect --format '{{.Name}} {{.Image}} {{.GitCommit}}' lr",
		ValidArgsFunction: completion.Names(a, 0, jobNames),
	})
	return orJobOfThatName(a, c)
}

// askRuns returns the query for a job whose records are needed.
func askRuns() url.Values { return url.Values{protocol.QueryRuns: {"1"}} }

// inspectMembers returns the records of the members that a name means, also beside an error.
func inspectMembers(ctx context.Context, c *apiclient.Connection, name string) (found []apiclient.Object, err error) {
	job, err := askJobOrMember(ctx, c, name, askRuns())
	if err != nil {
		return nil, err
	}

	records, err := c.Records(ctx, &job)
	for _, r := range records {
		found = append(found, table.NewObject(r))
	}
	if err != nil {
		err = fmt.Errorf("the records of %s are incomplete: %w", name, err)
	}
	return found, err
}
