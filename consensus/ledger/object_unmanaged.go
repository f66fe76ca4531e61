package ledger

import (
	"slices"
	"strings"
)

// Machines join with networks and volumes of their own. The ledger learns of those only by a [Chown], and has one object for each
// name. An unmanaged network or volume on another host that has the name of an object is a namesake of that object.

// ReportNamesake records whether a node's engine has a namesake of a volume. Only the node sends it.
type ReportNamesake struct {
	Node   string `json:"node"`
	Volume string `json:"volume"`
	Exists bool   `json:"exists,omitempty"`
}

func (l *Ledger) reportNamesake(c *ReportNamesake) Result {
	old, n := l.Object(Volume, c.Volume), l.nodes[c.Node]
	if old == nil || n == nil || !l.IsAdoptedVolume(old) {
		return Result{}
	}
	o := *old
	o.Namesakes = except(old.Namesakes, func(host *string) bool { return *host == n.Name })
	if c.Exists {
		o.Namesakes = slices.Concat(o.Namesakes, []string{n.Name})
	} else if len(o.Namesakes) == 0 {
		o.Namesakes = nil // as after a snapshot
	}
	l.putVolume(&o)
	return Result{}
}

// ReportVolumes lists a node's named, unmanaged volumes. While the node does not answer, that keeps empty volumes from taking
// their names. Only the node sends it.
type ReportVolumes struct {
	Node  string   `json:"node"`
	Names []string `json:"names,omitempty"`
}

// MaxReportedVolumes limits [ReportVolumes.Names], which are the first in the order of the alphabet.
const MaxReportedVolumes = 1024

func (l *Ledger) reportVolumes(c *ReportVolumes) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	n := *old
	n.UnmanagedVolumes = c.Names
	l.putNode(&n)
	return Result{}
}

// IsUnmanagedOn reports whether a network or volume that a node's engine lists is not the cluster's.
func (l *Ledger) IsUnmanagedOn(kind Kind, name, node string) bool {
	return l.IsNamesake(kind, name, node) || l.Object(kind, name) == nil && !l.IsHiddenOn(kind, name, node)
}

// IsHiddenOn reports whether a bare name does not lead to a node's network or volume, because the cluster's object of that name
// has another home, was removed, or is lost.
func (l *Ledger) IsHiddenOn(kind Kind, name, node string) bool {
	o := l.Object(kind, name)
	if shown, travels := l.showTravelling(o, name, node); kind == Volume && travels {
		return !shown
	}
	if o != nil {
		return o.Home != node
	}
	return l.LeftOn(kind, name, node) || kind == Volume && l.VolumeRecord(name).Is(Lost)
}

// showTravelling reports whether a move has a volume on two hosts, and whether this node's is shown: that beside the container
// that clients see. O is the cluster's volume of that name, or nil.
func (l *Ledger) showTravelling(o *Object, name, node string) (shown, travels bool) {
	for _, p := range l.Migrating() {
		if p.HasReached(MigrationSwitched) && !p.IsRestoring() && (node == p.Source() || node == p.Target()) &&
			slices.ContainsFunc(p.Migration.Volumes, func(v MountedVolume) bool { return v.Name == name }) {
			return p.IsMade() == (node == p.Target()), true
		}
	}
	return false, o == nil && l.HasRemnantOf(name, node)
}

// Reported is what a node has last said of an unmanaged volume.
type Reported int

// A volume is ReportedUnknown if its name sorts after the end of a full report.
const (
	ReportedAbsent Reported = iota
	ReportedUnknown
	ReportedPresent
)

// FindReportedVolume looks a name up in a node's reports. A cache does not count, because an empty one will do.
func (l *Ledger) FindReportedVolume(node, name string) Reported {
	n := l.nodes[node]
	if n == nil || l.IsCache(name) || !l.IsUnmanagedOn(Volume, name, node) {
		return ReportedAbsent
	}

	switch at, isListed := slices.BinarySearch(n.UnmanagedVolumes, name); {
	case isListed, l.hasReportedNamesake(n, []objectKey{{Volume, name}}):
		return ReportedPresent
	case at == MaxReportedVolumes && !anonymous.MatchString(name):
		return ReportedUnknown
	}
	return ReportedAbsent
}

// IsAdoptedVolume reports whether the object is a named volume from outside the cluster that moves like the cluster's own.
func (l *Ledger) IsAdoptedVolume(o *Object) bool {
	// In old logs, a volume from outside the cluster stayed on its host.
	return o.Stays && o.Kind == Volume && !l.replaysBelow(26) && !anonymous.MatchString(o.Name)
}

// NeverMoves reports whether an object from outside the cluster is tied to the host on which it was found.
func (l *Ledger) NeverMoves(o *Object) bool { return o.Stays && !l.IsAdoptedVolume(o) }

// IsKeptBy reports whether an adopted volume must stay with a container that mounts it, even a stopped one. The ledger does not
// know of that mount, so no start would bring the volume back.
func (l *Ledger) IsKeptBy(o *Object, container string) bool {
	if !l.IsAdoptedVolume(o) || l.IsDisplaced(container) {
		return false
	}
	p := l.PlacementOf(container)
	return p == nil || !p.uses(o)
}

// IsNamesake reports whether a network or volume that a node's engine lists has only its name in common with an object. It is false
// whenever the cluster may have put that network or volume there.
func (l *Ledger) IsNamesake(kind Kind, name, node string) bool {
	o, host := l.Object(kind, name), l.NodeName(node)
	if lost := l.LostVolume(name); kind == Volume && lost != nil && lost.Object.Stays {
		o = &lost.Object
	}
	if o == nil || o.Home == node || o.Cache || l.isOfJob(kind, name) {
		return false
	}
	if _, has := o.Instance(node); has || l.UsedOn(o, node) {
		return false
	}
	if slices.Contains(o.Namesakes, host) {
		return true
	}
	if l.LeftOn(kind, name, node) || l.findLostObject(o.key(), host) != nil {
		return false
	}
	return kind == Network || !l.mayHaveLeftVolume(o, host)
}

// mayHaveLeftVolume reports whether a move or a former container may have left a volume's files or its placeholder on a host.
func (l *Ledger) mayHaveLeftVolume(o *Object, host string) bool {
	if l.isVolumeInTransit(o.Name) || o.Vacated[host] != 0 || slices.Contains(o.Stranded, host) {
		return true
	}
	if slices.ContainsFunc(l.lost, func(lost LostEntry) bool { return lost.Host == host && lost.Placement.uses(o) }) {
		return true
	}
	return slices.ContainsFunc(l.displaced, func(d Displaced) bool {
		return d.Host == host && (o.Filled || slices.Contains(d.Volumes, o.Name))
	})
}

// hasReportedNamesake reports whether the node has reported a namesake of one of the objects.
func (l *Ledger) hasReportedNamesake(n *Node, keys []objectKey) bool {
	return slices.ContainsFunc(keys, func(key objectKey) bool {
		o := l.objects[key]
		return o != nil && !o.Cache && slices.Contains(o.Namesakes, n.Name)
	})
}

// CutNode splits HOST/NAME. If ref does not begin with a host of the cluster, the node is nil and the name is all of ref.
func (l *Ledger) CutNode(ref string) (n *Node, name string) {
	if host, name, found := strings.Cut(ref, "/"); found && l.NodeNamed(host) != nil {
		return l.NodeNamed(host), name
	}
	return nil, ref
}
