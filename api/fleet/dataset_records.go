package fleet

import (
	"context"
	"encoding/json"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/protocol"
)

// StoredVersion returns a version as the hosts' stores know it.
func StoredVersion(d *ledger.Dataset) dataset.Version {
	return dataset.Version{ID: d.ID, Name: d.StoreName(), Content: d.Content}
}

// ReadRecords returns the records of the members that have made a version, from a node's copy. Only those who see the owner's jobs
// may get them.
func (a *Fleet) ReadRecords(ctx context.Context, node string, d *ledger.Dataset) ([]protocol.Record, error) {
	texts, err := a.Cfg.DatasetStore.Records(ctx, node, StoredVersion(d))
	if err != nil {
		return nil, err
	}

	records := make([]protocol.Record, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal(text, &records[i]); err != nil {
			return nil, fmt.Errorf("a record of dataset %s is damaged: %w", d.Ref(), err)
		}
	}
	return records, nil
}
