package ledger

import (
	"slices"
	"strings"

	"ddocker/protocol"
)

// An owner who removes a container whose machine is silent, or whose host was removed, gives it up. That deletes nothing. The
// placement ends, so its name, ports, addresses and quota are free. The container is displaced like the old one of a restore,
// and its backup stays as a last copy.

// Displace gives up a placement, which may be lost. It is refused if the placement has another node or run by now. If an
// unfinished move takes the placement back to another node, nothing is given up, and the result has the placement. Any node
// may propose it.
type Displace struct {
	Placement string `json:"placement,omitempty"`
	Node      string `json:"node,omitempty"`
	Run       uint64 `json:"run,omitempty"`
	// Volumes says that the next container of its compose service does not need its anonymous volumes. Container, in place of
	// Placement, says only that, of a container that was given up earlier.
	Volumes   bool   `json:"volumes,omitempty"`
	Container string `json:"container,omitempty"`
}

func (l *Ledger) giveUp(c *Displace) Result {
	if c.Placement == "" {
		l.changeDisplaced(c.Container, func(d *Displaced) { d.Service = "" })
		return Result{}
	}
	if p := l.Placement(c.Placement); p != nil {
		if p.Node != c.Node || p.Run != c.Run {
			return Result{Refusal: RefuseEarlierRun(p)}
		}
		if p = l.callOffMove(p); p != nil && p.Node != c.Node {
			return Result{Placement: p}
		} else if p != nil {
			l.giveUpPlaced(p, c.Volumes)
			return Result{}
		}
	}
	l.noteLostGivenUp(c.Placement)
	if lost := l.findLost(c.Placement); lost != nil && !lost.Quiet {
		l.giveUpLost(*lost, c.Volumes)
	}
	return Result{}
}

func (l *Ledger) giveUpLost(lost LostEntry, volumes bool) {
	l.dropLost(func(other *LostEntry) bool { return other.Placement.ID == lost.Placement.ID })
	if lost.Placement.IsMade() {
		l.leaveContainer(lost, volumes)
	} else { // its host removes it, unless it was used
		l.expired = newest(append(l.expired, lost.Placement.ID))
	}
}

// callOffMove stops a placement that is on its way to another host, and returns it on the host that has its container. The
// result is nil if that was the restore of a lost container.
func (l *Ledger) callOffMove(p *Placement) *Placement {
	if !p.IsMigrating() && !l.mayReturn(p) {
		return p
	}
	l.stopRun(&Stop{Placement: p.ID, Run: p.Run})
	if p = l.endLost(l.Placement(p.ID), "it was removed"); l.mayReturn(p) {
		return l.sendBack(p, &Rest{}).Placement
	}
	return p
}

func (l *Ledger) giveUpPlaced(p *Placement, volumes bool) {
	l.noteGivenUp(p)
	if !p.IsMade() {
		l.release(&Release{Placement: p.ID, Expired: true})
		return
	}
	l.releaseLost(p)
	if p.Waits() && !p.QueueEntry.Stays && !p.Written { // it has no files, so its host removes it
		l.expired = newest(append(l.expired, p.Container))
		return
	}
	l.leaveContainer(LostEntry{Placement: *p, Host: l.NodeName(p.Node)}, volumes)
	if !p.Rests() {
		l.holdPlace(p.Container, p.Node, p.Grant)
	}
}

// leaveContainer displaces the container of a placement that has ended, and keeps its backup.
func (l *Ledger) leaveContainer(lost LostEntry, volumes bool) {
	p := &lost.Placement
	d := Displaced{Container: p.Container, Name: p.Name, Host: lost.Host, Volumes: p.mountedVolumes(), GivenUp: true}
	if earlier := l.DisplacedEntry(Target{Container: p.Container, Placement: p}); earlier != nil {
		d.Name, d.Volumes = earlier.Name, earlier.Volumes // it keeps the name that it has got
		// In old logs, the record lacked the volumes that the placement had.
		if !l.replaysBelow(21) {
			d.Volumes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.Volumes, p.Volumes))))
		}
	} else if !volumes && !p.Displaced {
		d.Service = ServiceOf(p.Labels)
	}
	l.addDisplaced(d)
	l.give(p.Container, p.Owner)
	if !l.keepsCopy(&lost) {
		return
	}
	lost.Networks = append(lost.Networks, l.copyNetworks(p)...)
	p.markStopped()
	p.QueueEntry, lost.Quiet, lost.At = nil, true, l.at.UTC()
	l.addLost(lost)
}

// copyNetworks returns the networks that a restore of the placement may have to create again.
func (l *Ledger) copyNetworks(p *Placement) (list []Object) {
	for _, name := range p.Networks {
		if o := l.Object(Network, name); o != nil && !o.Stays {
			list = append(list, *o)
		}
	}
	return list
}

// ServiceOf returns what tells a compose service's container from all others of its owner, or "" if the labels are not such a
// container's.
func ServiceOf(labels map[string]string) string {
	if labels[labelNumber] == "" || labels[protocol.LabelOneOff] == "True" { // older versions of compose number those, too
		return ""
	}
	return strings.Join([]string{labels[labelProject], labels[labelService], labels[labelNumber]}, " ")
}

// Predecessors yields the containers that were given up and whose anonymous volumes their services still need, newest first,
// each with [ServiceOf] its labels.
func (l *Ledger) Predecessors(yield func(r Record, service string) bool) {
	for i := range slices.Backward(l.displaced) {
		d := &l.displaced[i]
		if d.Service == "" {
			continue
		}
		owner := l.given[d.Container]
		if p := l.PlacementOf(d.Container); p != nil {
			owner = p.Owner
		} else if lost, refusal := l.Find(d.Container, Lost); refusal == nil {
			owner = lost.Owner()
		}
		if owner != "" && !yield(d.record(Predecessor, owner), d.Service) { // without an owner it was removed
			return
		}
	}
}

// ListPredecessors returns an owner's [Ledger.Predecessors] for all replicas of a service, which is a result of [ServiceOf].
// Those with the same number come first.
func (l *Ledger) ListPredecessors(service, owner string) []Record {
	var same, others []Record
	anyReplica := service[:strings.LastIndexByte(service, ' ')+1]
	for r, of := range l.Predecessors {
		switch {
		case r.Owner() != owner:
		case of == service:
			same = append(same, r)
		case strings.HasPrefix(of, anyReplica):
			others = append(others, r)
		}
	}
	return append(same, others...)
}
