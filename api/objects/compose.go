package objects

import (
	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// Compose derives the names of volumes from its project, so two users of one compose file have volumes of the same name.

// isForeignToCompose reports whether the client is compose, and a named volume is not its user's. Compose would not create the
// user's own, which would then lack the labels, and the backup, that the file asks for.
func (a *Objects) isForeignToCompose(c *fleet.Call, volume string) bool {
	return c.IsForeignToCompose(a.OwnerOfObject(ledger.Volume, volume)) && !engine.AnonymousName.MatchString(volume)
}
