package ledger

// Viewer lends its ledger for the time of a call.
type Viewer interface{ View(func(*Ledger)) }

// See returns what look finds in the ledger. look must not block, and its result must not share
// memory that the ledger changes.
func See[T any](log Viewer, look func(*Ledger) T) (found T) {
	log.View(func(l *Ledger) { found = look(l) })
	return found
}
