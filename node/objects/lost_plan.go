package objects

import (
	"cmp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// Inventory is what an engine has, listed during one of its runs.
type Inventory struct {
	Storage    ledger.Storage
	Containers []engine.Container
	// Networks and Volumes have the engine's IDs by name. Partial says that Volumes may lack some.
	Networks, Volumes map[string]string
	Partial           bool
	// Placeholders are those of the Volumes that have no live files.
	Placeholders map[string]files.Placeholder
	// Started has the last start of the containers in Expected.Paused by ID, as their engine writes it.
	Started map[string]string
}

// has reports whether the engine has the network or volume.
func (inv *Inventory) has(o ledger.ObjectRef) bool {
	if o.Kind == ledger.Network {
		return inv.Networks[o.Name] == o.ID
	}
	return inv.Volumes[o.Name] != ""
}

// Expected is what the ledger has about a node. It must be read before the engine's inventory.
type Expected struct {
	Node    *ledger.Node
	Placed  []*ledger.Placement
	Objects []*ledger.Object // those with an instance on the node
	Lost    []ledger.LostObject
	Paused  []string // IDs of the containers that were lost while a move had paused them
}

// Expect reads what the ledger has about a node.
func Expect(l *ledger.Ledger, node string) Expected {
	elsewhere := func(o *ledger.Object) bool {
		_, here := o.Instance(node)
		return !here
	}
	var paused []string
	for _, lost := range l.RememberedPlacements() {
		if lost.Placement.IsPausedByMove() {
			paused = append(paused, lost.Placement.Container)
		}
	}
	return Expected{l.Node(node), l.Live(node), slices.DeleteFunc(slices.Concat(l.Objects(ledger.Network), l.Objects(ledger.Volume)), elsewhere), l.LostObjects(), paused}
}

// PlanMiss decides which of the things that the engine lacks may still exist: those of another data
// directory or storage driver, and volumes when the list proves nothing. All else was removed, and is
// left to [Settle] and to SettleObjects. Open has the placements whose create is under way.
func PlanMiss(want Expected, inv *Inventory, open map[string]bool) ledger.Miss {
	was, now := want.Node.Storage, inv.Storage
	miss := ledger.Miss{Node: want.Node.Node, Was: was, Now: now}
	if was.OtherRoot(now) || was.Store != "" && was.Store != now.Store || host.LacksArchive(want.Placed, inv.Containers) {
		ids, labels := map[string]bool{}, map[string]bool{}
		for _, c := range inv.Containers {
			ids[c.ID], labels[c.Placement] = true, true
		}
		for _, p := range want.Placed {
			if p.IsMade() && !ids[p.Container] || p.Presence() == ledger.PresenceReserved && !labels[p.ID] && !open[p.ID] {
				miss.Containers = append(miss.Containers, ledger.ContainerRef{Placement: p.ID, Container: p.Container})
			}
		}
	}
	// The directory of the volumes may be a disk of its own.
	doubtful := inv.Partial || was.Run != now.Run && len(inv.Volumes) == 0
	returning := map[string]string{} // owners of the lost volumes on a data directory that is back, by name
	for i := range want.Lost {
		lost := &want.Lost[i]
		if lost.Host != want.Node.Name || !lost.Storage.SameRoot(now) {
			continue
		}
		ref, volume := lost.Ref(), lost.Object.Kind == ledger.Volume
		switch present := inv.has(ref.ObjectRef); {
		case present && volume && was.OtherRoot(now):
			returning[ref.Name] = lost.Object.Owner
		case present, volume && inv.Partial:
		case !volume, lost.Storage.Run == now.Run, !was.SameRoot(now) && len(inv.Volumes) > 0:
			miss.Removed = append(miss.Removed, ref)
		}
	}
	for _, o := range want.Objects {
		i, _ := o.Instance(want.Node.Node)
		ref, volume := ledger.ObjectRef{Kind: o.Kind, Name: o.Name, ID: i.ID}, o.Kind == ledger.Volume
		owner, returns := returning[o.Name]
		isNamesake := volume && returns && (owner != o.Owner || !o.Cache) // the engine has the older one
		if !inv.has(ref) && (was.OtherRoot(now) || volume && doubtful) || isNamesake {
			miss.Objects = append(miss.Objects, ref)
		}
	}
	return miss
}

// PlanAdopt decides which lost things the engine has again. It also returns the containers that must
// first be renamed, because others have taken their names: the new names by container.
func PlanAdopt(l *ledger.Ledger, n *ledger.Node, inv *Inventory) (adopt ledger.Adopt, renames map[string]string) {
	adopt, renames = ledger.Adopt{Node: n.Node}, map[string]string{}
	mounted := map[[3]string]bool{} // by host, volume and owner: a container that is back has it
	find := FindLost(l, n.Name)
	for i := range inv.Containers {
		c := &inv.Containers[i]
		lost := find(c)
		if lost == nil {
			continue
		}
		p, name := &lost.Placement, c.Name
		if name == host.AsideName(p, c.ID) || p.IsOwedName() { // its runner renames it
			name = p.Name
		}
		replaced := lost.Quiet && p.IsMade() && l.Has(name, ledger.Lost) // by one that is lost in turn
		if l.NameHeld(name) || replaced {
			name = host.SpareName(name, c.ID)
			renames[c.ID] = name
		}
		ref := ledger.ContainerRef{Placement: p.ID, Container: c.ID}
		adopt.Containers = append(adopt.Containers, ledger.Returned{ContainerRef: ref, Name: name, Running: c.Running, Fresh: c.Fresh || inv.awaitsStart(p, c)})
		for _, volume := range p.Volumes {
			mounted[[3]string{lost.Host, volume, p.Owner}] = true
		}
	}
	all := l.LostObjects()
	for i := range all { // a container that is back proves nothing about a namesake from another data directory
		if lost := &all[i]; lost.Object.Kind == ledger.Volume && lost.Storage.SameRoot(inv.Storage) && mayBeHere(l, n, lost, inv.Storage) {
			delete(mounted, [3]string{lost.Host, lost.Object.Name, lost.Object.Owner})
		}
	}
	for i := range all {
		lost := &all[i]
		ref := lost.Ref()
		// A volume has no ID but its name. On another data directory, that name means another volume.
		same := ref.Kind == ledger.Network || mounted[[3]string{lost.Host, ref.Name, lost.Object.Owner}] || mayBeHere(l, n, lost, inv.Storage)
		if p, is := inv.Placeholders[ref.Name]; is && p.Sealed == 0 && ref.Kind == ledger.Volume {
			continue // it has none of the lost files
		}
		if same && inv.has(ref.ObjectRef) && l.MayAdoptObject(n.Node, lost) {
			adopt.Objects = append(adopt.Objects, ref)
		}
	}
	return adopt, renames
}

// awaitsStart reports whether a container that has run before was lost between its dispatch and its start: it has not got its name
// or its restart policy back, or a move has paused it and its last start is still the one before the move.
func (inv *Inventory) awaitsStart(p *ledger.Placement, c *engine.Container) bool {
	switch {
	case !p.Dispatched():
		return false
	case c.Name == host.AsideName(p, c.ID), p.Restart != "" && c.Restart == "":
		return true
	}
	started, isPaused := inv.Started[c.ID]
	if !isPaused || p.Migrated == nil {
		return false
	}

	// A stored move from below level 17 has not noted the last start, so only the clocks of two hosts can tell.
	if p.Run == 0 && p.Migrated.Started == "" {
		at, _ := time.Parse(time.RFC3339Nano, started) // zero if the container has never run
		return at.Before(p.Woke)
	}
	return started == p.Migrated.Started
}

// mayBeHere reports whether a lost object was on this host's present data directory. A machine may join
// again under another name, but a clone of a machine has the same data directory.
func mayBeHere(l *ledger.Ledger, n *ledger.Node, lost *ledger.LostObject, now ledger.Storage) bool {
	if lost.Host == n.Name {
		return !lost.Storage.OtherRoot(now)
	}
	return lost.Storage.SameRoot(now) && l.NodeNamed(lost.Host) == nil
}

// FindLost returns a function that finds the lost placement of a container of the host, or nil. Labels alone
// prove nothing, because a container of a committed image has them too. The function is valid as long as l.
func FindLost(l *ledger.Ledger, hostName string) func(*engine.Container) *ledger.LostEntry {
	all := l.RememberedPlacements()
	byID, byContainer := make(map[string]*ledger.LostEntry, len(all)), make(map[string]*ledger.LostEntry, len(all))
	for i := range all {
		byID[all[i].Placement.ID], byContainer[all[i].Placement.Container] = &all[i], &all[i]
	}
	return func(c *engine.Container) *ledger.LostEntry {
		lost := cmp.Or(byContainer[c.ID], byID[c.Placement]) // see relabel
		if lost == nil || !l.MayAdopt(&lost.Placement, c.ID) {
			return nil
		}
		p := &lost.Placement
		if !p.IsMade() && (lost.Host != hostName || p.Had(c.ID) || c.Name != p.Name && c.Name != host.SpareName(p.Name, c.ID)) {
			return nil
		}
		return lost
	}
}
