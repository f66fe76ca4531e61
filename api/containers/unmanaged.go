package containers

import (
	"cmp"
	"context"
	"fmt"

	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// resolveOnHost returns the engines' name of a volume that a mount calls HOST/NAME. Such a mount never creates a volume.
func (a *Containers) resolveOnHost(c *fleet.Call, ref ledger.VolumeName, o *Order) (volume string, err error) {
	found := a.objects.FindAnyVolume(c, ref)
	thing, err := a.objects.IdentifyObject(c.Context(), ledger.Volume, found)
	if err == nil && !a.Who(c).Admin() {
		err = a.May(c, fleet.Owns, &thing)
	}
	if wire.IsUnknown(err) {
		err = wire.Invalid("%s", err) // not a 404: docker would answer that by pulling the image
	}
	_, volume = a.CutNode(found)
	return volume, cmp.Or(err, o.noteVolume(volume, found))
}

// noteVolume records which volume an engines' name in the body stands for.
func (o *Order) noteVolume(name, ref string) error {
	if other := o.volumeRefs[name]; other != "" && other != ref {
		return wire.Invalid(`a container cannot mount both volume %s and volume %s: create a container for each, and copy files with "ddocker cp"`, other, ref)
	}
	if o.volumeRefs == nil {
		o.volumeRefs = map[string]string{}
	}
	o.volumeRefs[name] = ref
	return nil
}

// findUsed finds a network or volume for a new container. Of several unmanaged ones, it takes that of the container's host. If the
// host is still open, it takes that of this node, as plain docker did, and warns.
func (a *Containers) findUsed(ctx context.Context, kind ledger.Kind, ref string, o *Order) (objects.Found, error) {
	f, err := a.objects.FindObject(ctx, kind, ref)
	if host := o.Reserve.Request.Host; host != "" && (f.IsAmbiguous || wire.IsInvalid(err)) {
		if there, err := a.objects.FindObject(ctx, kind, host+"/"+ref); err == nil {
			return there, nil
		}
	}
	if f.IsAmbiguous {
		o.warnings = append(o.warnings, fmt.Sprintf(`%s %s is on several hosts, and the container gets %s/%[2]s: for another, write HOST/%[2]s, see "ddocker %[1]s ls"`, kind, ref, a.Cfg.Name))
	}
	return f, err
}

// warnOfLocalImage returns a warning if a name means another image to the cluster than to plain docker on this host.
func (a *Containers) warnOfLocalImage(c *fleet.Call, ref string) []string {
	differs := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		here, refusal := l.FindImage(ref + "@" + a.Cfg.Name)
		shared := l.Image(here.Name)
		return refusal == nil && shared != nil && shared.ID != "" && shared.ID != here.ID
	})
	if !differs || !a.Visibility(c)("") {
		return nil
	}
	return []string{fmt.Sprintf(`host %s has its own image %s, and the container gets the cluster's: to use the host's own, name it with "ddocker tag %[2]s@%[1]s NAME"`, a.Cfg.Name, ref)}
}
