package objects

import (
	"context"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// ResolveVolume returns the engines' name of the volume that a request names.
func (a *Objects) ResolveVolume(c *fleet.Call, name ledger.VolumeName) (string, error) {
	// The name may have passed to another volume, also while this host was cut off.
	if c.Method != wire.Get && a.OwnerOfObject(ledger.Volume, a.FindVolume(c, name)) != "" {
		if err := a.Cfg.Log.Read(c.Context()); err != nil {
			return "", err
		}
	} else if c.Method != wire.Get || c.IsFromCompose() {
		a.ReadSoon(c.Context())
	}
	// An administrator's compose file can name any volume as external.
	if volume := a.FindAnyVolume(c, name); volume != "" && (a.Who(c).Admin() || !a.isForeignToCompose(c, volume)) {
		return volume, nil
	}
	return "", &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(ledger.Volume, string(name))}
}

// FindAnyVolume is [fleet.Fleet.FindVolume] for the requests that also serve unmanaged volumes. A restored volume may be beside
// an unmanaged volume of its name. To admins, HOST/NAME then means the unmanaged volume, which has no other name.
func (a *Objects) FindAnyVolume(c *fleet.Call, ref ledger.VolumeName) string {
	volume := a.FindVolume(c, ref)
	if host, name := a.CutNode(string(ref)); host != nil && volume != name && a.Who(c).Admin() {
		if _, err := a.FindObject(c.Context(), ledger.Volume, string(ref)); !wire.IsUnknown(err) {
			return string(ref)
		}
	}
	return volume
}

// VolumeToCreate returns the engines' name of a volume that is created if it does not exist. If the name belongs to someone
// else, an ordinary user gets a volume of their own.
func (a *Objects) VolumeToCreate(ctx context.Context, who fleet.Caller, name ledger.VolumeName) string {
	plain := string(name)
	if strings.HasPrefix(plain, "/") || !wire.Reference.MatchString(plain) { // the engine refuses it
		return plain
	}
	isAnonymous := engine.AnonymousName.MatchString(plain) // a user who names it wants its files: better a refusal than an empty volume
	mayBeAnyones := who.Admin() || isAnonymous
	isTaken := !mayBeAnyones && (a.isUnmanaged(ctx, name) || slices.Contains(a.Local.OptionVolumes(who.Name).Lab, name))
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		volume := l.FindVolume(who.VolumeNames(l), name)
		o := l.VolumeNamed(volume)
		switch {
		case volume == "":
		case mayBeAnyones, o != nil && o.Owner == who.Name:
			return volume
		case o == nil && !isTaken && l.FindVolume(l.AdminVolumeNames(), name) == plain:
			return volume
		}
		return findPrivateName(l, who.Name, name)
	})
}

// OptionVolume is [Objects.VolumeToCreate] for a name in additional_options. The name of a lab's volume means what it means to
// administrators. A personal name means the user's own volume, unless an administrator had prepared one before.
func (a *Objects) OptionVolume(ctx context.Context, user string, name ledger.VolumeName) (volume string, isLabs bool) {
	forAdmins := a.VolumeToCreate(ctx, fleet.Caller{Name: ledger.LabOwner, Role: ledger.Admin}, name)
	if !slices.Contains(a.Local.OptionVolumes(user).Personal, name) {
		return forAdmins, true
	}
	isPrepared := a.isUnmanaged(ctx, name)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if o, own := l.VolumeNamed(forAdmins), l.OwnVolume(user, name); o != nil {
			isPrepared = fleet.Common(l, o.Owner) && (own == nil || o.Index < own.Index)
		}
	})
	if isPrepared {
		return forAdmins, false
	}
	return a.VolumeToCreate(ctx, fleet.Caller{Name: user, Role: ledger.Member}, name), false
}

// isUnmanaged reports whether a host has a volume of the name that the ledger does not know.
func (a *Objects) isUnmanaged(ctx context.Context, name ledger.VolumeName) bool {
	f, err := a.FindObject(ctx, ledger.Volume, string(name))
	return err == nil && f.Object == nil || wire.IsInvalid(err) // the latter if several hosts have one
}

// findPrivateName returns the engines' name for an owner's volume whose plain name is taken. A private name may be another
// user's: the volume was given away, or two users' suffixes are alike.
func findPrivateName(l *ledger.Ledger, owner string, name ledger.VolumeName) string {
	if own := l.OwnVolume(owner, name); own != nil {
		return own.Name
	}
	for try := 1; ; try++ {
		if private := ledger.PrivateVolume(name, owner, try); l.VolumeNamed(private) == nil && l.LeftVolume(private) == nil {
			return private
		}
	}
}
