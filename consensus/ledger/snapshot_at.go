package ledger

// At returns the snapshot with another log index, which must not be lower than its own.
func (s Snapshot) At(index uint64) Snapshot {
	s.head.Index = index
	return s
}
