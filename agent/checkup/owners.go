package checkup

import (
	"cmp"

	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/machine/engine/survey"
)

// correctOwners gives the containers in the facts their present owners. Their labels name the first ones.
func (c *Checkup) correctOwners(f *doctor.Facts) {
	c.links.Log.View(func(l *ledger.Ledger) {
		correct := func(box *survey.Container) {
			if owner, given := l.GivenOwner(box.ID); given {
				box.Owner = owner
			}
		}
		nameOwners(l, c.gpus.Cfg.ID, f.Disks)
		for _, leak := range f.Leaks {
			for i := range leak.Openers {
				nameContainer(l, c.gpus.Cfg.ID, &leak.Openers[i])
			}
		}
		for i := range f.Denied {
			correct(&f.Denied[i])
		}
		for i := range f.Outdated {
			correct(&f.Outdated[i])
		}
		for i := range f.Kills {
			correct(&f.Kills[i].Container)
		}
	})
}

// nameContainer adds the name and the owner of the container in which a process of a node runs.
func nameContainer(l *ledger.Ledger, node string, opener *doctor.Opener) {
	if opener.Container == "" || l.Node(node) == nil {
		return
	}
	if p := l.PlacementOf(opener.Container); p != nil {
		opener.ContainerName, opener.Owner = p.Name, p.Owner
		return
	}
	for _, o := range l.Node(node).Observed.Containers {
		if o.ID == opener.Container {
			opener.ContainerName, opener.Owner = o.Name, l.UnmanagedOwners()[o.ID]
		}
	}
}

// nameOwners gives what fills a node's disks the owners that the ledger has.
func nameOwners(l *ledger.Ledger, node string, disks []doctor.Disk) {
	for _, d := range disks {
		mounters := map[string]string{} // by name of a volume
		for i := range d.Containers {
			c := &d.Containers[i]
			c.Owner = l.UnmanagedOwners()[c.ID]
			if p := l.PlacementOf(c.ID); p != nil && p.Node == node && p.Container == c.ID {
				c.Name, c.Owner = p.Name, p.Owner
			}
			for _, name := range c.Volumes {
				mounters[name] = cmp.Or(mounters[name], c.Owner)
			}
		}
		for i, v := range d.Volumes {
			d.Volumes[i].Owner = l.VolumeOwner(node, v.Name, mounters[v.Name])
		}
	}
}
