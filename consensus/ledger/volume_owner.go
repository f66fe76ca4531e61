package ledger

import "slices"

// LabOwner owns the volumes that additional_options create for all users.
const LabOwner = rootName

// VolumeOwner returns the user for whom a volume of a node's engine takes space. The ledger does not have
// anonymous volumes, nor those made outside the cluster: these count for mounter, the owner of a container
// that mounts the volume.
func (l *Ledger) VolumeOwner(node, name, mounter string) string {
	if o := l.Object(Volume, name); o != nil {
		if _, there := o.Instance(node); there || o.Home == node || o.Cache || l.wentToSuccessor(node, name) {
			return o.Owner
		}
	}
	return mounter
}

// HasGiven reports whether a container of the node may have changed its owner. Otherwise the users' containers there that
// share an anonymous volume have one owner.
func (l *Ledger) HasGiven(node string) bool {
	for t := range l.targets(node) {
		if t.GivenTo != "" || t.Placement != nil && !t.Placement.Given.IsZero() {
			return true
		}
	}
	return l.packed.given[node] > 0
}

// RefuseGivenAnonymous refuses a migration that would carry an anonymous volume that another user has been given. On the target
// its files would be in a new volume of the container's owner. The holder checks the volumes that the placement names.
func (l *Ledger) RefuseGivenAnonymous(p *Placement) *Refusal {
	now := l.Placement(p.ID)
	if now == nil || now.Owner == "" || l.RoleOf(now.Owner) == Admin {
		return nil
	}
	for _, v := range p.Migration.Volumes {
		if whose := l.VolumeOwner(p.Source(), v.Name, now.Owner); whose != "" && whose != now.Owner && !slices.Contains(p.Volumes, v.Name) {
			return refuse(Conflict, `the volume at %s belongs to another user by now: an admin can give both to one user with "ddocker chown"`, v.At).Refusal
		}
	}
	return nil
}
