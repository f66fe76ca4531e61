package ledger

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Each user has volume names of their own, but an engine has only one volume of each name. So if a user asks
// for a name that belongs to someone else, the user's volume is ollama--kim on the engines, or ollama--kim--2
// if that is taken, too. The user still calls it ollama. [Chown] depends on these rules, so they are part of
// the format.

// VolumeName is a name that a user types or reads. It depends on the user, and passes from one volume to another. Everything else,
// from [Object.Name] to the engines, has the engines' name, which is a plain string. Only [Ledger.FindVolume] and [VolumeNames.Of]
// translate between the two.
type VolumeName string

// VolumeNames has one user's names of volumes by the engines' names, where the two differ.
type VolumeNames map[string]VolumeName

// Of returns the user's name of a volume.
func (names VolumeNames) Of(volume string) VolumeName {
	return cmp.Or(names[volume], VolumeName(volume))
}

// find returns the engines' name of the volume with this alias, or "".
func (names VolumeNames) find(alias VolumeName) string {
	for volume, called := range names {
		if called == alias {
			return volume
		}
	}
	return ""
}

// FindVolume returns the engines' name for one of a user's names, whether or not that volume exists. The result is "" if the engines'
// volume of that name is called differently by now. A private name, such as data--kim, always leads to its volume.
func (l *Ledger) FindVolume(names VolumeNames, name VolumeName) string {
	if volume := names.find(name); volume != "" {
		return volume
	}
	volume := string(name)
	isRenamed := names[volume] != "" && !strings.Contains(volume, "--")
	if isRenamed || l.hasGivenUpName(name) {
		return ""
	}
	return volume
}

// OwnVolume returns the owner's volume, which may be lost, that the owner calls by a name, or nil.
func (l *Ledger) OwnVolume(owner string, name VolumeName) *Object {
	return l.findVolumeCalled(name, owner, l.VolumeNames(owner))
}

// unfitName matches the characters that the name of a volume cannot have.
var unfitName = regexp.MustCompile(`[^a-zA-Z0-9_.-]+`)

// volumeSuffix returns the end of the engines' names of an owner's volumes, such as "--bob".
func volumeSuffix(owner string) string {
	if plain := unfitName.ReplaceAllString(owner, "-"); plain != owner {
		sum := sha256.Sum256([]byte(owner))
		owner = plain + "-" + hex.EncodeToString(sum[:3])
	}
	return "--" + owner
}

// PrivateVolume returns the engines' name for an owner's volume whose plain name is taken. Try counts from 1;
// each gives another name.
func PrivateVolume(name VolumeName, owner string, try int) string {
	if try > 1 {
		return string(name) + volumeSuffix(owner) + "--" + strconv.Itoa(try)
	}
	return string(name) + volumeSuffix(owner)
}

// laterTry matches the end that [PrivateVolume] adds from its second try on.
var laterTry = regexp.MustCompile(`--[0-9]+$`)

// wantedName returns what the owner with this suffix calls the volume, unless another of the owner's has that name.
func (o *Object) wantedName(suffix string) VolumeName {
	if o.Alias != "" {
		return o.Alias
	}
	name, private := strings.CutSuffix(o.Name, suffix)
	if !private && strings.Contains(o.Name, suffix) {
		name, private = strings.CutSuffix(laterTry.ReplaceAllString(o.Name, ""), suffix)
	}
	if !private || name == "" {
		return VolumeName(o.Name)
	}
	return VolumeName(name)
}

func (o *Object) hasAlias() bool { return o.Alias != "" && string(o.Alias) != o.Name }

func compareAge(a, b *Object) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Name, b.Name))
}

// volumesOf returns the owner's volumes, also the lost ones, in random order.
func (l *Ledger) volumesOf(owner string) (list []*Object) {
	for key, o := range l.objects {
		if key.kind == Volume && o.Owner == owner {
			list = append(list, o)
		}
	}
	for _, lost := range l.LostVolumes() {
		if lost.Object.Owner == owner {
			list = append(list, lost.Object)
		}
	}
	return list
}

// VolumeNames returns what an owner calls the owner's volumes. Of two that want one name, the older one gets it.
func (l *Ledger) VolumeNames(owner string) VolumeNames {
	volumes := slices.SortedFunc(slices.Values(l.volumesOf(owner)), compareAge)
	suffix, taken, names := volumeSuffix(owner), map[VolumeName]bool{}, VolumeNames{}
	for _, o := range volumes {
		plain := VolumeName(o.Name)
		// In old logs, a volume without an alias always took its plain name.
		taken[plain] = o.wantedName(suffix) == plain || l.replaysBelow(24) && !o.hasAlias()
	}
	for _, o := range volumes {
		name, plain := o.wantedName(suffix), VolumeName(o.Name)
		// In old logs, a volume whose wanted name was taken got no other one.
		if name == plain || taken[name] && l.replaysBelow(24) {
			continue
		}
		if taken[name] {
			name = plain
		}
		for try := 1; taken[name]; try++ {
			name = VolumeName(PrivateVolume(plain, owner, try))
		}
		if taken[name] = true; name != plain {
			names[o.Name] = name
		}
	}
	return names
}

// AdminVolumeNames is [Ledger.VolumeNames] for admins, who reach the volumes of all users. Of two volumes that want one
// name, the older one gets it, and the other one has its owner's name appended.
func (l *Ledger) AdminVolumeNames() VolumeNames {
	wanted := l.adminAliases()
	var volumes []*Object
	for volume := range wanted {
		volumes = append(volumes, l.VolumeNamed(volume))
	}
	names, given := VolumeNames{}, map[VolumeName]bool{}
	isTaken := func(name VolumeName) bool {
		return given[name] || wanted[string(name)] == "" && l.VolumeNamed(string(name)) != nil
	}
	for _, o := range slices.SortedFunc(slices.Values(volumes), compareAge) {
		name := wanted[o.Name]
		for try := 1; isTaken(name); try++ {
			name = VolumeName(PrivateVolume(wanted[o.Name], o.Owner, try))
		}
		names[o.Name], given[name] = name, true
	}
	return names
}

// isAdminAlias reports whether admins call a volume by the name, although the engines do not.
func (l *Ledger) isAdminAlias(name VolumeName) bool { return l.adminAliases().find(name) != "" }
