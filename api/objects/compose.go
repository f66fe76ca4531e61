package objects

import (
	"fmt"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// Compose derives the names of volumes from its project, so two users of one compose file have volumes of the same name.

// isForeignToCompose reports whether an ordinary user's compose must not see a volume. Compose would not create the user's own,
// which would then lack the labels, and the backup, that the file asks for.
func (a *Objects) isForeignToCompose(c *fleet.Call, volume string) bool {
	who := a.Who(c)
	if !c.IsFromCompose() || who.Admin() || engine.AnonymousName.MatchString(volume) {
		return false
	}
	return a.OwnerOfObject(ledger.Volume, volume) != who.Name
}

// isUnlistedForCompose also covers an administrator's compose, which would take data--kim for a leftover of its project, and
// remove it or advise that. O is nil for a volume from outside the cluster.
func (a *Objects) isUnlistedForCompose(c *fleet.Call, volume string, o *ledger.Object, names fleet.VolumeNames) bool {
	isOthers := o != nil && o.Owner != a.Who(c).Name
	if c.IsFromCompose() && isOthers && names.Of(volume) != string(o.Called()) {
		return true
	}
	return a.isForeignToCompose(c, volume)
}

// checkComposeRemoval refuses an administrator's "compose down -v" if the project's name of a volume means another volume to
// some user. The containers that compose has just removed may have been that user's.
func (a *Objects) checkComposeRemoval(c *fleet.Call) error {
	if !c.IsFromCompose() || a.OwnerOfObject(ledger.Volume, c.Ref) == a.Who(c).Name {
		return nil
	}
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) error {
		name := l.AdminVolumeNames().Of(c.Ref)
		for _, o := range l.Objects(ledger.Volume) {
			if o.Name != c.Ref && o.Called() == name {
				return &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf(
					`volume %s was not removed, because the name means another volume to %s: run compose as the project's owner, or see "ddocker volume ls"`, name, o.Owner)}
			}
		}
		return nil
	})
}
