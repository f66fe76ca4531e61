package ledger

// VolumeOwner returns the user for whom a volume of a node's engine takes room. The ledger does not have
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
	return false
}
