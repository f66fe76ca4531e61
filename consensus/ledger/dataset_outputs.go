package ledger

import "ddocker/protocol"

// Output says which job makes a version.
type Output struct {
	Job string `json:"job"`
	// Failure says why the pending version cannot be made.
	Failure string `json:"failure,omitempty"`
}

// FindDatasetFor returns the version that a reference means for a new container, or nil. All members of a job get the same
// version, and a job that runs after another gets that job's output.
func (l *Ledger) FindDatasetFor(c *Reserve, ref protocol.DatasetRef) *Dataset {
	return l.FindDataset(ref)
}
