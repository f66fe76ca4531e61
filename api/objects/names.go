package objects

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// ClusterVolumeName returns the cluster's name of the volume that the caller calls by this name: see
// [ledger.Ledger.VolumeNames]. It returns the name unchanged if the caller has no such volume under another
// name. For admins, see [ledger.Ledger.AdminVolumeNames].
func (a *Objects) ClusterVolumeName(c *fleet.Call, name string) string {
	for volume, called := range a.CallVolumes(c) {
		if called == name {
			return volume
		}
	}
	return name
}

// maxPrivateTries bounds the search for a free name of a private volume.
const maxPrivateTries = 64

// volumeToCreate is ClusterVolumeName for a volume that is created if it does not exist. If the name
// belongs to someone else, it returns the name for the caller's new volume.
func (a *Objects) volumeToCreate(c *fleet.Call, name string) string {
	who := a.Who(c)
	isGivenUp := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasGivenUpName(name) })
	isName := !strings.HasPrefix(name, "/") && wire.Reference.MatchString(name)
	if known := a.ClusterVolumeName(c, name); known != name || !isName || who.Admin() && !isGivenUp {
		return known
	}
	f, err := a.FindObject(c.Context(), ledger.Volume, name)
	if lost := a.lostVolume(ledger.Volume, name); lost != nil {
		f, err = Found{Object: &lost.Object}, nil
	}
	owner := ""
	if err == nil {
		owner, err = a.ownerOfVolume(c.Context(), f)
	}
	// A volume that a restore has replaced is the caller's, but no longer the one that the name means.
	names := a.CallVolumes(c)
	isReplaced := func(volume string) bool { return names[volume] != "" && names[volume] != name }
	isFree := err != nil && !wire.IsInvalid(err) && !a.isAdminAlias(name)
	isAnonymous := engine.AnonymousName.MatchString(name) // whoever names one wants its files: better a refusal than an empty one
	isOwn := owner == who.Name && !isReplaced(name)
	if !isGivenUp && (isFree || isAnonymous || isOwn) {
		return a.ClusterVolumeName(c, name) // the ledger may be newer by now
	}
	// A private name may be another user's: the volume was given away, or two users' suffixes are alike.
	for try := 1; ; try++ {
		private := ledger.PrivateVolume(name, who.Name, try)
		if try < maxPrivateTries && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.LeftVolume(private) != nil }) {
			continue
		}
		has := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.VolumeNamed(private) })
		if has == nil || has.Owner == "" || try == maxPrivateTries {
			return private
		}
		if has.Owner == who.Name && !isReplaced(private) {
			return private
		}
	}
}

// isAdminAlias reports whether admins call a restored volume by the name. A new volume of that name would take its place.
func (a *Objects) isAdminAlias(name string) bool {
	return slices.Contains(slices.Collect(maps.Values(ledger.See(a.Cfg.Log, (*ledger.Ledger).AdminVolumeNames))), name)
}

// UseClusterVolumeNames replaces the volume names in the body of a container's create by the cluster's names.
func (a *Objects) UseClusterVolumeNames(c *fleet.Call, body map[string]json.RawMessage) error {
	return wish.RenameSources(body, func(source string) string { return a.volumeToCreate(c, source) })
}
