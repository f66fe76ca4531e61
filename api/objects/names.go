package objects

import (
	"context"
	"encoding/json"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// ResolveVolume returns the engines' name of the volume that a request names.
func (a *Objects) ResolveVolume(c *fleet.Call, name ledger.VolumeName) (string, error) {
	if c.Method != wire.Get {
		a.ReadSoon(c.Context()) // the name may just have passed to another volume
	}
	if volume := a.FindVolume(c, name); volume != "" {
		return volume, nil
	}
	return "", &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(ledger.Volume, string(name))}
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
	isUnmanaged := !mayBeAnyones && a.isUnmanaged(ctx, name)
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		volume := l.FindVolume(who.VolumeNames(l), name)
		o := l.VolumeNamed(volume)
		switch {
		case volume == "":
		case mayBeAnyones, o != nil && o.Owner == who.Name:
			return volume
		case o == nil && !isUnmanaged && l.FindVolume(l.AdminVolumeNames(), name) == plain:
			return volume
		}
		return findPrivateName(l, who.Name, name)
	})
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

// UseClusterVolumeNames replaces the volume names in the body of a container's create by the cluster's names.
func (a *Objects) UseClusterVolumeNames(c *fleet.Call, body map[string]json.RawMessage) error {
	return wish.RenameSources(body, func(source string) string { return a.VolumeToCreate(c.Context(), a.Who(c), ledger.VolumeName(source)) })
}
