// Package datasets keeps this host's copies of datasets in agreement with the ledger.
package datasets

import (
	"context"
	"errors"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/node/host"
	"ddocker/protocol"
)

// Datasets has the datasets of one host.
type Datasets struct{ *host.Host }

// New returns the Datasets of a host.
func New(h *host.Host) *Datasets { return &Datasets{h} }

// Run keeps two copies of each version, and deletes what is removed or spare, until ctx ends.
func (n *Datasets) Run(ctx context.Context) {}

// Provide returns when this host has a whole copy of a version, and its replica of the ledger says so. It evicts spare copies to make room.
// Simultaneous calls share one fetch, which goes on for a while if ctx ends.
func (n *Datasets) Provide(ctx context.Context, id string, purpose disk.Purpose) error {
	return errors.ErrUnsupported
}

// Check is [dataset.Store.Check]. A copy that fails no longer counts in the ledger.
func (n *Datasets) Check(ctx context.Context, id string) error { return errors.ErrUnsupported }

// Publish commits a draft and records it. It sets the command's Node and Content.
func (n *Datasets) Publish(ctx context.Context, draft *dataset.Draft, c ledger.AddDataset) (*ledger.Dataset, error) {
	return nil, errors.ErrUnsupported
}

// Fetches returns the copies that are arriving here, and those whose last try has failed.
func (n *Datasets) Fetches() []protocol.Fetch { return nil }
