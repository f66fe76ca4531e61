package ledger

import (
	"fmt"
	"slices"
	"time"
)

// maxLostObjects limits the remembered networks and volumes. Beyond it the oldest are forgotten, first
// those that hold no name.
const maxLostObjects = 1 << 14

// LostObject is an instance of a network or volume that has vanished from its engine, or has left the
// cluster with its host.
type LostObject struct {
	// Object is as it was, with only this instance.
	Object  Object    `json:"object"`
	Host    string    `json:"host"`             // name of the node
	Storage Storage   `json:"storage,omitzero"` // with which the engine last had it
	At      time.Time `json:"at"`               // the leader's time
	// Quiet says that it was given up: see [ForgetVolume].
	Quiet bool `json:"quiet,omitempty"`
}

// Ref returns the reference to the record.
func (o *LostObject) Ref() LostRef {
	ref := LostRef{ObjectRef{o.Object.Kind, o.Object.Name, o.Object.ID}, o.Host, o.Storage.Root}
	if len(o.Object.On) > 0 {
		ref.ID = o.Object.On[0].ID
	}
	return ref
}

// HoldsName reports whether it is a volume whose name stays its owner's.
func (o *LostObject) HoldsName() bool { return o.Object.Kind == Volume && !o.Quiet }

// LostObjects returns the remembered networks and volumes, oldest first.
func (l *Ledger) LostObjects() []LostObject { return l.lostObjects }

// LostVolume returns the lost volume that holds the name, or nil. It is nil, too, for a cache that
// another host still has.
func (l *Ledger) LostVolume(name string) *LostObject {
	if at, held := l.lostVolumes[name]; held && l.Object(Volume, name) == nil {
		return &l.lostObjects[at]
	}
	return nil
}

// setLostObjects replaces the records, and their index by name.
func (l *Ledger) setLostObjects(list []LostObject) {
	l.lostObjects, l.lostVolumes = list, map[string]int{}
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].HoldsName() {
			l.lostVolumes[list[i].Object.Name] = i
		}
	}
}

// VolumeNamed returns the volume that holds the name, also if it is lost, or nil.
func (l *Ledger) VolumeNamed(name string) *Object {
	if lost := l.LostVolume(name); lost != nil {
		return &lost.Object
	}
	return l.Object(Volume, name)
}

// VolumeMissing refuses the use of a lost volume's name, which would create an empty volume in its place.
// Only a cache may be recreated, for its owner. The result is nil if the name may be used.
func (l *Ledger) VolumeMissing(name, user string) *Refusal {
	lost := l.LostVolume(name)
	if lost == nil || lost.Object.Cache && lost.Object.Owner == user {
		return nil
	}
	return l.ExplainLost(lost.Record(), user)
}

// ExplainLost returns the refusal that tells a user where a lost volume is, and what can be done.
func (l *Ledger) ExplainLost(o VolumeRecord, user string) *Refusal {
	where, wait := "is missing on host "+o.Host+", whose Docker Engine runs without it", `wait until an admin has brought it back (see "ddocker doctor")`
	if l.NodeNamed(o.Host) == nil {
		where, wait = "is on host "+o.Host+", which is no longer in the cluster", "wait until that host has joined again"
	}
	backup := ""
	if own := l.AdviseOwnBackup(o.Object); own != "" {
		backup = own + ". Otherwise "
	} else if p := l.CopiesByVolume()[o.Object]; p != nil && (p.Owner == user || l.RoleOf(user) == Admin) {
		backup = fmt.Sprintf("the backup of container %s has its files, and %s. Otherwise ", p.Name, l.AdviseRestore(p))
	} else if p != nil {
		backup = "another user's backup has its files: ask an admin. Otherwise "
	}
	return refuse(Conflict, `volume %s %s: %s%s, or give the volume up with "ddocker volume rm %s", which deletes no files`, o.Object.Name, where, backup, wait, o.Object.Name).Refusal
}

// volumesMissing is VolumeMissing for the volumes of a reservation. Any container may recreate a cache:
// additional_options can give one to all users.
func (l *Ledger) volumesMissing(c *Reserve) *Refusal {
	for _, name := range c.Volumes {
		if r := l.VolumeMissing(name, c.Owner); r != nil && !(l.LostVolume(name).Object.Cache && slices.Contains(c.Caches, name)) {
			return r
		}
	}
	return nil
}

// hasNamesake reports whether the node's engine may have another user's network or volume under one of
// these names. A container would get that one there.
func (l *Ledger) hasNamesake(n *Node, keys ...objectKey) bool {
	for i := range l.lostObjects {
		lost := &l.lostObjects[i]
		if !lost.Storage.SameRoot(n.Storage) || lost.Host != n.Name || !slices.Contains(keys, lost.Object.key()) {
			continue
		}
		if o := l.objects[lost.Object.key()]; o != nil && !lost.isOf(o) {
			if _, here := o.Instance(n.Node); !here {
				return true
			}
		}
	}
	return l.hasReportedNamesake(n, keys)
}

// isOf reports whether the instance may belong to the object that has its name now.
func (o *LostObject) isOf(now *Object) bool {
	return o.Object.Index == now.Index || o.Object.Owner == now.Owner
}

// lostInstance returns the record of the object's instance on the node. It returns false if nothing would be
// lost: the object was never made there, or is a volume whose data is on another host.
func (l *Ledger) lostInstance(o *Object, n *Node) (LostObject, bool) {
	record, ok := l.instanceRecord(o, n)
	// In old logs, objects that vanished were not remembered.
	return record, ok && !l.replaysBelow(12)
}

// instanceRecord is lostInstance at any level.
func (l *Ledger) instanceRecord(o *Object, n *Node) (LostObject, bool) {
	i, here := o.Instance(n.Node)
	if o.Kind == Volume && !o.Cache {
		here = o.Home == n.Node && (here || o.Users > 0)
		i.Node, i.ID = n.Node, o.Name
	}
	was := *o
	was.On, was.Transfer = []Instance{i}, nil
	was.Namesakes = nil // hosts report them again
	return LostObject{Object: was, Host: n.Name, Storage: n.Storage, At: l.at.UTC(), Quiet: o.IsLeft()}, here && !l.isOfJob(o.Kind, o.Name)
}

// missObjects takes instances from the node, and remembers them.
func (l *Ledger) missObjects(n *Node, refs []ObjectRef) {
	var lost []LostObject
	for _, ref := range refs {
		o := l.Object(ref.Kind, ref.Name)
		if o == nil {
			continue
		}
		if i, here := o.Instance(n.Node); !here || i.ID != ref.ID {
			continue
		}
		if o = l.missDuringTransfer(o, n); o == nil {
			continue
		}
		record, ok := l.lostInstance(o, n)
		if ok {
			lost = append(lost, record)
		}
		switch {
		case ok && o.Kind == Volume && !o.Cache:
			l.addLeftovers(o, []string{n.Node})
			delete(l.objects, o.key())
		case l.UsedOn(o, n.Node): // the next container that needs it creates it again
			l.objects[o.key()] = o.without(n.Node)
		default:
			l.removeInstance(o, n.Node)
		}
	}
	l.addLostObjects(lost)
}

func (l *Ledger) addLostObjects(lost []LostObject) {
	if len(lost) == 0 {
		return
	}
	var refs []LostRef
	for i := range lost {
		refs = append(refs, lost[i].Ref())
	}
	l.dropLostObjects(refs)
	l.setLostObjects(bounded(slices.Concat(l.lostObjects, lost), maxLostObjects, func(o *LostObject) bool { return !o.HoldsName() && !o.hasCopy() }))
}

// dropLostObjects forgets records. The copies of their volumes stay, unless the volumes are back with them.
func (l *Ledger) dropLostObjects(refs []LostRef) {
	drop := map[LostRef]bool{}
	for _, ref := range refs {
		drop[ref] = true
	}
	var copies []LostObject
	for _, lost := range slices.Backward(l.lostObjects) {
		if !lost.hasCopy() || !drop[lost.Ref()] {
			continue
		}
		if o, b := &lost.Object, lost.Object.Backup; l.Object(Volume, o.Name).BackupRecord().inStage(b.Copy.Stage) == nil {
			copies = append(copies, l.asLastCopy(o, b.Copy, b.LastConsistent))
		}
	}
	if kept := except(l.lostObjects, func(o *LostObject) bool { return drop[o.Ref()] }); len(kept) < len(l.lostObjects) {
		l.setLostObjects(append(kept, copies...))
	}
}

// MayAdoptObject reports whether the lost instance can become one of the node now. It cannot while
// its name belongs to another network or volume.
func (l *Ledger) MayAdoptObject(node string, lost *LostObject) bool {
	key := lost.Object.key()
	single := key.kind == Volume && !lost.Object.Cache
	if o := l.objects[key]; o != nil {
		i, here := o.Instance(node)
		return lost.isOf(o) && (!here || i.ID == lost.Ref().ID) && (key.kind == Network || o.Cache && !single || o.Home == node)
	}
	if key.kind == Volume && lost.Quiet && l.LostVolume(key.name) != nil {
		return false
	}
	return !single || lost.Object.Filled || l.uses.count(key) == l.uses[key][node]
}

func (l *Ledger) adoptObjects(node string, refs []LostRef) {
	byRef := map[LostRef]*LostObject{}
	for i := range l.lostObjects {
		byRef[l.lostObjects[i].Ref()] = &l.lostObjects[i]
	}
	var adopted []LostRef
	for _, ref := range refs {
		lost := byRef[ref]
		if lost == nil || !l.MayAdoptObject(node, lost) {
			continue
		}
		o := l.objects[lost.Object.key()]
		if o == nil {
			was := lost.Object
			was.Home, was.On, was.Alias = node, nil, l.aliasReturned(lost, node)
			if was.Span != nil {
				was.Span = &Span{VNI: l.findVNI(), Subnets: was.Span.Subnets}
			}
			o = &was
		}
		// An instance that counts as found stays on its engine, also after the object's removal. That saves a volume's files.
		// A network would only block its name there.
		// In old logs, a network that came back away from its home stayed there for good.
		stays := o.Home != node && (o.Kind == Volume || l.replaysBelow(16))
		found := stays || slices.ContainsFunc(lost.Object.On, func(i Instance) bool { return i.Found })
		l.objects[o.key()] = o
		block := l.adoptInstance(o, lost, node)
		l.objects[o.key()] = l.objects[o.key()].with(Instance{node, ref.ID, found, block})
		l.leftovers = except(l.leftovers, func(f *Leftover) bool { return f.Kind == ref.Kind && f.Name == ref.Name && f.Node == node })
		if adopted = append(adopted, ref); o.Kind == Volume {
			l.settleBackup(o.Name)
		}
	}
	l.dropLostObjects(adopted)
}

func (l *Ledger) forgetVolume(c *ForgetVolume) Result {
	if refusal := l.giveUpVolume(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	all := slices.Clone(l.lostObjects)
	for i := range all {
		if o := &all[i]; o.HoldsName() && o.Object.Name == c.Name && o.Object.Owner == c.Owner {
			o.Quiet = true
		}
	}
	l.setLostObjects(all)
	return Result{}
}
