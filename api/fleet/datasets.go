package fleet

import (
	"context"
	"errors"

	"ddocker/machine/disk"
	"ddocker/protocol"
)

// BringDataset makes a node, also this one, fetch a version, and returns when this replica knows of the copy. The error wraps
// [dataset.ErrNoSpace] if the node's disk is too small.
func (a *Fleet) BringDataset(ctx context.Context, node, id string, purpose disk.Purpose) error {
	return errors.ErrUnsupported
}

// ListFetches asks all live hosts which datasets and images they fetch. It does not wait long for a host.
func (a *Fleet) ListFetches(ctx context.Context) []protocol.Fetch { return nil }

