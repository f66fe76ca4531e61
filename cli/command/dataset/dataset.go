package dataset

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// NewCommand returns the command "ddocker dataset".
func NewCommand(a *command.App) *cobra.Command {
	group := syntax.NewGroup("dataset", "Manage read-only data that containers can mount on any host", newCreate(a), newList(a), newInspect(a), newCopy(a), newRemove(a), newPrune(a), newShare(a), newUnshare(a))
	group.Example = "  ddocker dataset create imagenet ./imagenet\n" +
		"  ddocker run --data imagenet:/data ubuntu ls /data"
	return group
}

// listVersions returns the versions that NAME or NAME@VERSION means, or all versions without such an argument.
func listVersions(ctx context.Context, cluster *apiclient.Connection, ref ...string) (list []protocol.Dataset, err error) {
	err = cluster.Get(ctx, protocol.PathDatasets, url.Values{"name": ref}, &list)
	return list, err
}

// tellChoice passes on what an answer says about the version that a reference has meant.
func tellChoice(a *command.App, ref string, answer http.Header, quiet bool) {
	if owner := answer.Get(protocol.HeaderDatasetOwner); owner != "" {
		fmt.Fprintf(a.Stderr, "Dataset %s belongs to %s.\n", ref, owner)
	}
	asked, _ := protocol.ParseDatasetRef(ref) // the agent has taken it
	if chosen := answer.Get(protocol.HeaderDatasetVersion); chosen != "" && asked.Version == 0 && !quiet {
		fmt.Fprintf(a.Stderr, "Using dataset %s.\n", chosen)
	}
	a.PassWarning(answer)
}

func refOf(d *protocol.Dataset) string {
	return protocol.DatasetRef{Name: d.Name, Version: d.Version}.String()
}
