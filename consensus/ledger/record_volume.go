package ledger

import "time"

// VolumeRecord is what the ledger knows about one volume. Like a [Record], it is derived.
type VolumeRecord struct {
	// Object has the engines' name. It is nil for a volume that is Unmanaged.
	*Object
	// Lifecycle is GivenUp also for a volume whose name has gone to its restored backup.
	Lifecycle
	// Node has the files of a volume that is present. Host is the name of its present or last host.
	Node, Host string
	Since      time.Time // when it was lost or removed
}

// VolumeRecord returns the record of the volume that holds a name on the engines. It is zero if the ledger has none.
func (l *Ledger) VolumeRecord(name string) VolumeRecord {
	if lost := l.LostVolume(name); lost != nil {
		return lost.Record()
	}
	o := l.Object(Volume, name)
	if o == nil {
		return VolumeRecord{}
	}
	v := VolumeRecord{Object: o, Lifecycle: InService, Node: o.Home, Host: l.NodeName(o.Home)}
	if o.IsLeft() {
		v.Lifecycle = GivenUp
	}
	return v
}

// Record returns the record of a volume that is lost or removed.
func (o *LostObject) Record() VolumeRecord {
	v := VolumeRecord{Object: &o.Object, Lifecycle: Lost, Host: o.Host, Since: o.At}
	if o.Quiet {
		v.Lifecycle = Removed
	}
	return v
}

// LostVolumes returns the lost volumes that hold their names, oldest first.
func (l *Ledger) LostVolumes() (list []VolumeRecord) {
	for i := range l.lostObjects {
		if o := &l.lostObjects[i]; l.LostVolume(o.Object.Name) == o {
			list = append(list, o.Record())
		}
	}
	return list
}

// LastVolumeCopies returns the lost and removed volumes that have a copy, newest first. No host may have the copy now.
func (l *Ledger) LastVolumeCopies() (list []VolumeRecord) {
	for i := len(l.lostObjects) - 1; i >= 0; i-- {
		if l.lostObjects[i].hasCopy() {
			list = append(list, l.lostObjects[i].Record())
		}
	}
	return list
}
