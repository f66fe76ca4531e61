package ledger

import (
	"fmt"
	"slices"

	"ddocker/protocol"
)

// Volumes follow the containers that get a place on another host. The ledger knows neither their size, nor whether a container
// without a grant runs. So the proposer says which volumes may follow, and the source has the last word when it seals them.

// AllowFollow says whether these volumes may follow containers in the queue: see [QueueEntry.Follows]. It passes over those that
// do not wait. Any node may propose it.
type AllowFollow struct {
	Placements []string `json:"placements"`
	Volumes    []string `json:"volumes,omitempty"`
	Off        bool     `json:"off,omitempty"`
}

// PinKind says what keeps a volume from moving.
type PinKind uint8

// The kinds of pins.
const (
	PinCache    PinKind = iota + 1 // each host has its own
	PinOutside                     // see [Ledger.NeverMoves]
	PinUser                        // Placement has a place, or belongs to the same compose project
	PinMoving                      // it is on its way to Node, for Placement if that is set
	PinNamesake                    // Node has another volume of its name
	PinBusy                        // too many volumes are moving
)

// Pin is what keeps a volume from moving to a node.
type Pin struct {
	Kind PinKind
	// Node is where the volume has to be, but for PinNamesake.
	Node      string
	Placement *Placement
}

// FindPin returns what keeps a volume from coming to a node now, or nil. To may be empty for any node. P, which may be nil or
// a draft, is the placement that needs the volume there. The placements in with move there, too.
func (l *Ledger) FindPin(o *Object, to string, p *Placement, with ...*Placement) *Pin {
	t := o.Transfer
	comes := func(id string) bool {
		return p != nil && id == p.ID || slices.ContainsFunc(with, func(q *Placement) bool { return q.ID == id })
	}
	isAwaitedByOthers := t != nil && l.isAwaited(t) && (t.For == "" || !comes(t.For))
	switch {
	case o.Destination() == to:
		return nil
	case o.Cache:
		return &Pin{Kind: PinCache, Node: o.Home}
	case isAwaitedByOthers, t != nil && t.Stage == TransferSwitched:
		return &Pin{Kind: PinMoving, Node: t.To, Placement: l.Placement(t.For)}
	case o.Home == to:
		return nil
	case l.NeverMoves(o):
		return &Pin{Kind: PinOutside, Node: o.Home}
	case l.isVolumeMigrating(o.Name):
		return &Pin{Kind: PinMoving, Node: o.Home}
	}
	for _, q := range l.LiveUsersOf(o) {
		if q.Node != to && !comes(q.ID) && l.keepsVolumeFrom(o, q, p) {
			return &Pin{Kind: PinUser, Node: q.Node, Placement: q}
		}
	}
	if n := l.nodes[to]; n != nil && l.hasOtherVolume(n, o) {
		return &Pin{Kind: PinNamesake, Node: to}
	}
	if t == nil && len(l.transfers) >= maxTransfers && len(l.Transferring()) >= maxTransfers {
		return &Pin{Kind: PinBusy, Node: o.Home}
	}
	return nil
}

// isAwaited reports whether a user or a container with a place waits for a transfer. Any other transfer gives way.
func (l *Ledger) isAwaited(t *Transfer) bool {
	if t.For == "" {
		return !t.Drain
	}
	p := l.Placement(t.For)
	return p != nil && p.Node == t.To && !p.Rests()
}

// keepsVolumeFrom reports whether a volume must stay with q although p, which may be nil, needs it elsewhere.
func (l *Ledger) keepsVolumeFrom(o *Object, q, p *Placement) bool {
	mayRun := l.MayRest(q) && q.Node == o.Home // elsewhere it has a placeholder, and its start has a transfer
	isBeingMade := q.State() == StateHolding && !q.IsMade()
	if q.Dispatched() || q.IsMigrating() || mayRun || isBeingMade {
		return true
	}
	// Compose starts all services of a project, also the stopped ones, when it has created the last. So a new container does
	// not take a volume away from them. An existing one does, or no service could be the first to leave a full host.
	return p.SharesProjectWith(q) && q.Node == o.Destination() && !l.HasPlacement(p.ID)
}

// SharesProjectWith reports whether p, which may be nil, and q are services of one compose project that are meant to run together.
func (p *Placement) SharesProjectWith(q *Placement) bool {
	isPeer := p.isService() && q.isService() && q.Project == p.Project && q.Owner == p.Owner
	return isPeer && q.ID != p.Replaces && q.ID != p.Recreates
}

// isService reports whether "compose up" starts the container. P may be nil.
func (p *Placement) isService() bool {
	return p != nil && p.Project != "" && !p.Displaced && p.Labels[protocol.LabelOneOff] != "True"
}

// ListPeers returns the other services of a reservation's project that mount a volume.
func (l *Ledger) ListPeers(c *Reserve, o *Object) []*Placement {
	p := c.DraftForVolumes()
	return slices.DeleteFunc(l.LiveUsersOf(o), func(q *Placement) bool { return !p.SharesProjectWith(q) })
}

// findPeerTie returns the node of the services that a volume has left behind, and why it ties a new one, or "". Compose starts
// them together, so the volume has to come back.
func (l *Ledger) findPeerTie(o *Object, c *Reserve) (node, why string) {
	if !o.Filled || c.Apart {
		return "", ""
	}
	for _, q := range l.ListPeers(c, o) {
		if q.Node == o.Destination() {
			return "", ""
		}
		if h := l.Host(q.Node); h != nil && h.Unschedulable == "" {
			node, why = q.Node, fmt.Sprintf("another service that mounts volume %s is on host %s", o.Name, h.Name)
		}
	}
	return node, why
}

// hasOtherVolume reports whether the node's engine has, or may still have, other files under the volume's name.
func (l *Ledger) hasOtherVolume(n *Node, o *Object) bool {
	i, has := o.Instance(n.Node)
	if has && i.Found || l.HasRemnantOf(o.Name, n.Node) {
		return true
	}
	return l.hasNamesake(n, objectKey{Volume, o.Name}) || l.NameOldUser(n.Node, o.Name) != ""
}

// ExplainPin says in words what a pin means, without the names of containers.
func (l *Ledger) ExplainPin(o *Object, pin *Pin) string {
	host := l.NodeName(pin.Node)
	switch pin.Kind {
	case PinCache:
		return fmt.Sprintf("volume %s is a cache, and each host has its own", o.Name)
	case PinOutside:
		return fmt.Sprintf("volume %s stays on host %s: it was made outside the cluster", o.Name, host)
	case PinUser:
		return fmt.Sprintf("volume %s is in use on host %s", o.Name, host)
	case PinMoving:
		return fmt.Sprintf("volume %s is moving", o.Name)
	case PinNamesake:
		return fmt.Sprintf("host %s has another volume with the name %s", host, o.Name)
	}
	return fmt.Sprintf("volume %s stays on host %s while %d other volumes are moving", o.Name, host, maxTransfers)
}

// RefusePinned returns the refusal to move a volume that has this pin.
func (l *Ledger) RefusePinned(o *Object, pin *Pin) *Refusal {
	return refuse(Conflict, `%s: see "ddocker volume ls" and "ddocker ps -a --filter volume=%s"`, l.ExplainPin(o, pin), o.Name).Refusal
}

// findVolumeTie returns the node to which a volume with files ties a reservation, and why. It is "" if the volume may follow.
// A container that waits can do so anywhere, also while others use the volume.
func (l *Ledger) findVolumeTie(o *Object, c *Reserve) (node, why string) {
	switch follows := slices.Contains(c.Follow, o.Name); {
	case !follows && o.Destination() != o.Home:
		return o.Destination(), fmt.Sprintf(`volume %s is moving to host %s, unless you run "ddocker volume move --cancel %[1]s"`, o.Name, l.NodeName(o.Destination()))
	case !follows:
		return o.Home, l.explainHome(o, o.Home)
	}
	pin := l.FindPin(o, "", c.DraftForVolumes())
	if pin == nil || c.Wait && pin.Kind != PinOutside {
		return "", ""
	}
	return pin.Node, l.ExplainPin(o, pin)
}

// DraftForVolumes returns the reservation's placement as far as [Ledger.FindPin] reads it.
func (c *Reserve) DraftForVolumes() *Placement {
	return &Placement{ID: c.Placement, Owner: c.Owner, Project: c.Project, Labels: c.Labels, Replaces: c.Replaces}
}

// VolumesWithFiles returns the volumes that tie a reservation to their hosts, unless they follow it.
func (l *Ledger) VolumesWithFiles(c *Reserve) []*Object { return l.listFilled(c, c.Volumes) }

func (l *Ledger) listFilled(c *Reserve, names []string) (list []*Object) {
	for _, name := range names {
		if o := l.Object(Volume, name); o != nil && l.isAnchoredFor(o, c) {
			list = append(list, o)
		}
	}
	return list
}

// isAnchoredFor reports whether the object has an anchor, as far as the ledger and the proposer of a reservation know.
func (l *Ledger) isAnchoredFor(o *Object, c *Reserve) bool {
	isFilled := o.Kind == Volume && !o.Cache && slices.Contains(c.Filled, o.Name)
	return !l.usesAsCache(c, o) && (isFilled || l.anchor(o) != "")
}

// MovesOnlyWithFiles reports whether the object, which may be nil, is a volume that no other host can recreate for its
// containers, even if these have never run.
func (l *Ledger) MovesOnlyWithFiles(o *Object) bool {
	if o == nil || o.Cache {
		return false
	}
	return o.Filled || l.IsAdoptedVolume(o) || o.Users > l.uses.count(o.key())
}

// IsTiedBesideVolumes reports whether a container could not leave its host even if the other users of its volumes stopped.
func (l *Ledger) IsTiedBesideVolumes(p *Placement) bool {
	bare := *p
	bare.Volumes = nil
	return l.WhyTied(&bare) != ""
}

// markFilled makes sure that the homes of those of these volumes that may have files change only with their files.
func (l *Ledger) markFilled(names []string) {
	for _, name := range names {
		if old := l.Object(Volume, name); old != nil && !old.Filled && l.anchor(old) != "" {
			l.putVolume(old.withTransfer(nil))
		}
	}
}

// bringVolumes begins the transfers for a placement that has just got its place.
func (l *Ledger) bringVolumes(p *Placement) {
	for _, o := range l.VolumesAway(p) {
		if l.FindPin(o, p.Node, p) == nil {
			l.bring(o, Transfer{To: p.Node, For: p.ID, By: p.Owner})
		}
	}
}

// MayGetVolumes reports whether a queued container would have the files of its volumes if it were dispatched to the node.
func (l *Ledger) MayGetVolumes(p *Placement, node string) bool {
	return !slices.ContainsFunc(p.Volumes, func(name string) bool {
		o := l.Object(Volume, name)
		isCarried := node != p.Node && p.QueueEntry.Relocation.carries(name) && l.Travels(p, name)
		if !o.IsAwayFrom(node) || o.Destination() == node || isCarried {
			return false
		}
		follows := p.QueueEntry.Follows && o.Owner == p.Owner
		return !follows && o.Home != node || l.FindPin(o, node, p) != nil
	})
}

// carries reports whether a volume would move with its container. R may be nil.
func (r *Relocation) carries(volume string) bool { return r != nil && hasVolume(r.Volumes, volume) }

func hasVolume(list []MountedVolume, name string) bool {
	return slices.ContainsFunc(list, func(v MountedVolume) bool { return v.Name == name })
}

func (l *Ledger) allowFollow(c *AllowFollow) Result {
	for _, id := range c.Placements {
		if p := l.Placement(id); p.Waits() && !c.Off {
			l.markFilled(except(c.Volumes, func(name *string) bool { return !slices.Contains(p.Volumes, *name) }))
		}
		l.changeQueueEntry(id, func(t *QueueEntry) { t.Follows = !c.Off })
	}
	return Result{}
}
