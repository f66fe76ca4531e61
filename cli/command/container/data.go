package container

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container/moves"
	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// fetchPoll is the time between two looks at the copy of a dataset.
	fetchPoll = time.Second
	// createGrace is how long an interrupted create that may be fetching datasets still waits for its answer.
	createGrace = 3 * time.Second
)

// setData adds the arguments of --data to the label of datasets. The agent checks them, after a sweep has filled in its values.
func setData(flags *pflag.FlagSet, entries []string) error {
	if len(entries) == 0 {
		return nil
	}
	if slices.Contains(entries, "") { // mostly from a variable that was not set
		return errors.New("--data is empty: write NAME:/PATH")
	}
	labels := flags.Lookup("label").Value.(*opts.ListOpts)
	if typed := opts.ConvertKVStringsToMap(labels.GetSlice())[protocol.LabelData]; typed != "" {
		entries = append([]string{typed}, entries...)
	}
	return labels.Set(protocol.LabelData + "=" + strings.Join(entries, ","))
}

// completeData offers the names of datasets for --data, and leaves the path to the user.
func completeData(a *command.App) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		names, directive := completion.Names(a, 0, completion.DatasetNames)(c, args, typed)
		return names, directive | cobra.ShellCompDirectiveNoSpace
	}
}

// boundCreate returns the context for the request of a create. A host may take hours to fetch datasets first, and the user must be
// able to interrupt that. A job waits for its datasets in the queue instead.
func boundCreate(ctx context.Context, labels map[string]string) (context.Context, context.CancelFunc) {
	if labels[protocol.LabelData] == "" || labels[protocol.LabelJob] != "" {
		return context.WithTimeout(context.WithoutCancel(ctx), apiclient.ChangeTimeout)
	}
	whole, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(createGrace, cancel) })
	return whole, cancel
}

// watchData calls showFetches in the background, until stop is called.
func watchData(ctx context.Context, a *command.App, label string) (stop func()) {
	if label == "" {
		return func() {}
	}
	cluster, err := a.Connect()
	if err != nil { // the request that is watched reports it
		return func() {}
	}
	return inBackground(ctx, func(ctx context.Context) { showFetches(ctx, a, cluster, label) })
}

// inBackground runs work after fetchPoll. Stop cancels the work, and waits for its end.
func inBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if awaitPoll(ctx) {
			work(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func awaitPoll(ctx context.Context) bool {
	select {
	case <-time.After(fetchPoll):
		return true
	case <-ctx.Done():
		return false
	}
}

// showFetches shows how hosts fetch the datasets of a [protocol.LabelData], until ctx ends.
func showFetches(ctx context.Context, a *command.App, cluster *apiclient.Connection, label string) {
	wanted, _ := protocol.ParseDataLabel(label) // the agent refuses a wrong label
	progress, isShown := moves.NewProgress(a.Stderr, console.IsTerminal(a.Stderr), "Waiting", 0, false), false
	for looks := len(wanted) > 0; looks; looks = awaitPoll(ctx) {
		var all []protocol.Dataset
		cluster.Get(ctx, protocol.PathDatasets, nil, &all) // after an error there is nothing to show
		if fetch := findFetch(all, wanted); fetch != nil {
			progress.Show(fetch, time.Now())
			isShown = true
		}
	}
	if isShown {
		progress.End()
	}
}

// showFetchesOf is showFetches for a container. It waits a moment first, so that an ordinary start costs no further request.
func showFetchesOf(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) {
	if !awaitPoll(ctx) {
		return
	}
	if is, err := cluster.Docker.ContainerInspect(ctx, name); err == nil && is.Config != nil {
		showFetches(ctx, a, cluster, is.Config.Labels[protocol.LabelData])
	}
}

// findFetch describes a copy of a wanted dataset that is under way, or returns nil.
func findFetch(all []protocol.Dataset, wanted []protocol.DataRequest) *protocol.Move {
	for _, d := range slices.Backward(all) {
		ref := protocol.DatasetRef{Name: d.Name, Version: d.Version}
		isWanted := slices.ContainsFunc(wanted, func(r protocol.DataRequest) bool { return r.Ref.Name == d.Name && r.Ref.Allows(d.Owner, d.Version) })
		for _, f := range d.Fetches {
			if isWanted && f.Failure == "" {
				return &protocol.Move{Stage: protocol.MoveCopying, Dataset: ref.String(), To: f.Host, Received: f.Done, Bytes: f.Total}
			}
		}
	}
	return nil
}

// prepareRestore makes the backup's host fetch datasets and check the backup, before the restore stops a newer container.
func prepareRestore(ctx context.Context, a *command.App, cluster *apiclient.Connection, path string, query url.Values, offer *protocol.RestoreOffer) error {
	if offer.Data != "" {
		defer watchData(ctx, a, offer.Data)()
	} else if offer.Newer == "" {
		return nil
	}

	query = maps.Clone(query)
	query.Set(protocol.QueryDataOnly, "true")
	return cluster.AwaitAnswer(ctx, path, query, nil, &protocol.RestoreOffer{})
}
