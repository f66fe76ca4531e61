package dataset

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// inspection is a version as "dataset inspect" prints it.
type inspection struct {
	row
	AddedTo int `json:",omitempty"`
	// Records say what has made the version, if it is a job's output.
	Records []protocol.Record
}

func newInspect(a *command.App) *cobra.Command {
	find := table.FindOne(func(ctx context.Context, cluster *apiclient.Connection, ref string) (apiclient.Object, error) {
		found, err := inspect(ctx, a, cluster, ref)
		return table.NewObject(found), err
	})
	return table.AddInspect(a, find, &cobra.Command{
		Use:   "inspect [OPTIONS] [OWNER/]NAME[@VERSION]...",
		Short: "Show a version, and what made it",
		Long: "Show a version as JSON. For the output of a job, Records has each member's image, command, values, commit, inputs, " +
			"host, GPUs and times, also when the job is gone.",
		Example:           "  ddocker dataset inspect models\n  ddocker dataset inspect -f '{{range .Records}}{{println .Name .Values}}{{end}}' models@2",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.DatasetNames),
	})
}

func inspect(ctx context.Context, a *command.App, cluster *apiclient.Connection, ref string) (inspection, error) {
	versions, err := listVersions(ctx, cluster, ref)
	if err != nil {
		return inspection{}, err
	}
	if len(versions) == 0 {
		return inspection{}, fmt.Errorf("the cluster lists no version of dataset %s", ref)
	}

	// A version without files has no records yet.
	found := inspection{row: newRow(&versions[len(versions)-1]), Records: []protocol.Record{}}
	if !slices.ContainsFunc(versions, func(d protocol.Dataset) bool { return d.Digest != "" }) {
		return found, nil
	}

	ctx, cancel := context.WithTimeout(ctx, protocol.DatasetSilence)
	defer cancel()
	answer, err := cluster.Send(ctx, http.MethodGet, protocol.FillPath(protocol.PathDatasetRecords, ref), nil, nil)
	if err != nil {
		return found, err
	}
	defer answer.Body.Close()
	tellChoice(a, ref, answer.Header, true)

	chosen := slices.IndexFunc(versions, func(d protocol.Dataset) bool { return refOf(&d) == answer.Header.Get(protocol.HeaderDatasetVersion) })
	if chosen < 0 {
		return found, fmt.Errorf("dataset %s has just got a new version: try again", ref)
	}
	found.row, found.AddedTo = newRow(&versions[chosen]), versions[chosen].AddedTo
	err = json.NewDecoder(answer.Body).Decode(&found.Records)
	return found, err
}
