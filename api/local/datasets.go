package local

import (
	"context"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
)

// Datasets keeps this node's copies of datasets: see package node/datasets.
type Datasets interface {
	Provide(ctx context.Context, id string, purpose disk.Purpose) error
	Publish(ctx context.Context, draft *dataset.Draft, c ledger.AddDataset) (*ledger.Dataset, error)
	Fetches() []protocol.Fetch
}
