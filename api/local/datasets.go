package local

import (
	"context"
	"errors"
	"net/http"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

// Datasets keeps this node's copies of datasets: see package node/datasets.
type Datasets interface {
	Provide(ctx context.Context, id string, purpose disk.Purpose) error
	Publish(ctx context.Context, draft *dataset.Draft, c ledger.AddDataset) (*ledger.Dataset, error)
	Check(ctx context.Context, id string) error
	Fetches() []protocol.Fetch
}

// Paths by which nodes ask each other about datasets.
const (
	// PathBringDataset fetches the query's "id" for its "purpose". After a [Heartbeat] it answers 202, and must be asked again.
	PathBringDataset = "/ddocker/local/bring-dataset"
	// PathCheckDataset succeeds if the node has a whole copy of the query's "id".
	PathCheckDataset = "/ddocker/local/check-dataset"
	// PathDatasetCopies lists each [dataset.Copy] on the node's disk.
	PathDatasetCopies = "/ddocker/local/dataset-copies"
	// PathFetches lists each [protocol.Fetch] of the node.
	PathFetches = "/ddocker/local/fetches"
)

func (l *Local) serveDatasets(w http.ResponseWriter, r *http.Request, path string) {
	var answer any
	var err error
	switch query := r.URL.Query(); path {
	case PathBringDataset:
		ctx, cancel := context.WithTimeout(r.Context(), Heartbeat)
		defer cancel()
		if err = l.Cfg.Datasets.Provide(ctx, query.Get("id"), disk.Purpose(query.Get("purpose"))); err != nil && err == ctx.Err() {
			w.WriteHeader(http.StatusAccepted)
			return
		}
	case PathCheckDataset:
		err = l.Cfg.Datasets.Check(r.Context(), query.Get("id"))
	case PathDatasetCopies:
		answer, err = l.Cfg.DatasetStore.List(r.Context())
	case PathFetches:
		answer = append(l.Cfg.Datasets.Fetches(), l.Cfg.Images.Fetches()...)
	}
	switch {
	case errors.Is(err, dataset.ErrNoSpace):
		wire.Fail(w, http.StatusInsufficientStorage, "%s", err)
	case err != nil:
		wire.Fail(w, http.StatusConflict, "%s", err)
	default:
		wire.Reply(w, http.StatusOK, answer)
	}
}
