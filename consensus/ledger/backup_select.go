package ledger

import "ddocker/protocol"

// SelectPoint returns the restore point of a subject that a user means. A refusal calls the subject by the name.
func (l *Ledger) SelectPoint(s Subject, name string, at protocol.At) (*Copy, *Refusal) {
	return nil, nil
}
