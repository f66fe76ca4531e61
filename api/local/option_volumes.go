package local

import (
	"slices"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
)

// OptionVolumes has the names of the volumes that additional_options give to one user.
type OptionVolumes struct {
	// Personal names depend on the user, as home-$USER does. Other users get the Lab's volumes, too.
	Personal, Lab []ledger.VolumeName
}

// OptionVolumes returns those of a user.
func (l *Local) OptionVolumes(user string) (found OptionVolumes) {
	lines := ledger.See(l.Cfg.Log, (*ledger.Ledger).Settings).Options
	found.Lab, found.Personal = request.SplitOptionVolumes(lines, func(name string, _ bool) (string, bool) { return l.UserVariable(user, name) })
	return found
}

// Shares reports whether the options let the user mount a volume of another owner: the lab's, or a personal one that an
// administrator has prepared. Containers from before a restore keep the old volume.
func (v OptionVolumes) Shares(l *ledger.Ledger, volume string) bool {
	o, names := l.VolumeNamed(volume), v.Lab
	if o == nil {
		return false
	}
	if l.RoleOf(o.Owner) == ledger.Admin {
		names = slices.Concat(names, v.Personal)
	}
	return slices.ContainsFunc(names, func(name ledger.VolumeName) bool {
		hadName := o.Public && o.Formerly == name
		return hadName || l.FindVolume(l.AdminVolumeNames(), name) == volume
	})
}
