package ledger

// passName makes the owner's name of the volume old, which may be lost, mean the volume chosen. The backup goes with the name,
// and old is kept as NAME-on-HOST. The containers that mount old get chosen instead, but those for which giveUp is true.
func (l *Ledger) passName(old, chosen *Object, giveUp func(*Placement) bool) {}
