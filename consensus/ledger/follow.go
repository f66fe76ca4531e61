package ledger

import (
	"fmt"
	"slices"
)

// Volumes follow the containers that get a place on another host. The ledger knows neither their size, nor whether a container
// without a grant runs. So the proposer says which volumes may follow, and the source has the last word when it seals them.

// AllowFollow says whether these volumes may follow a container in line: see [Turn.Follows]. It changes nothing unless the
// container waits. Any node may propose it.
type AllowFollow struct {
	Placement string   `json:"placement"`
	Volumes   []string `json:"volumes,omitempty"`
	Off       bool     `json:"off,omitempty"`
}

// PinKind says what keeps a volume from moving.
type PinKind uint8

// The kinds of pins.
const (
	PinCache    PinKind = iota + 1 // each host has its own
	PinOutside                     // it was made with plain docker, or a container that the cluster has given up mounts it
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
// a draft, is the placement that needs the volume there.
func (l *Ledger) FindPin(o *Object, to string, p *Placement) *Pin {
	t := o.Transfer
	switch {
	case o.Destination() == to:
		return nil
	case o.Cache:
		return &Pin{Kind: PinCache, Node: o.Home}
	case t != nil && (t.Stage == TransferSwitched || l.isAwaited(t) && (p == nil || t.For != p.ID)):
		return &Pin{Kind: PinMoving, Node: t.To, Placement: l.placements[t.For]}
	case o.Home == to:
		return nil
	case o.Stays, l.findKeepingHost(o, o.Home, "") == o.Home:
		return &Pin{Kind: PinOutside, Node: o.Home}
	case l.isVolumeMigrating(o.Name):
		return &Pin{Kind: PinMoving, Node: o.Home}
	}
	for _, q := range l.UsersOf(o) {
		if q.Node != to && l.keepsVolumeFrom(q, p) {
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
	p := l.placements[t.For]
	return p != nil && p.Node == t.To && !p.Rests()
}

// keepsVolumeFrom reports whether the volumes of q must stay with it although p, which may be nil, needs them elsewhere.
func (l *Ledger) keepsVolumeFrom(q, p *Placement) bool {
	if p != nil && q.ID == p.ID {
		return false
	}
	if q.Called() || q.IsMigrating() || q.State() == StateHolding && (!q.IsMade() || l.MayRest(q)) {
		return true
	}
	// Compose creates all containers before it starts the first, so those that have not run yet are about to.
	isMate := p != nil && p.Project != "" && q.Project == p.Project && q.Owner == p.Owner
	return isMate && !q.Rests() && q.ID != p.Replaces && q.ID != p.Recreates
}

// hasOtherVolume reports whether the node's engine has, or may still have, other files under the volume's name.
func (l *Ledger) hasOtherVolume(n *Node, o *Object) bool {
	i, has := o.Instance(n.Node)
	return has && i.Found || l.hasNamesake(n, &Reserve{Volumes: []string{o.Name}}) || l.NameOldUser(n.Node, o.Name) != ""
}

// ExplainPin says in words what a pin means, without the names of containers.
func (l *Ledger) ExplainPin(o *Object, pin *Pin) string {
	host := l.nodeName(pin.Node)
	switch pin.Kind {
	case PinCache:
		return fmt.Sprintf("volume %s is a cache, and each host has its own", o.Name)
	case PinOutside:
		return fmt.Sprintf("volume %s stays on host %s: it was made outside the cluster, or a replaced container mounts it", o.Name, host)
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
	if !slices.Contains(c.Follow, o.Name) {
		return o.Destination(), l.explainHome(o, o.Destination())
	}
	pin := l.FindPin(o, "", c.draftForVolumes())
	if pin == nil || c.Wait && pin.Kind != PinOutside {
		return "", ""
	}
	return pin.Node, l.ExplainPin(o, pin)
}

func (c *Reserve) draftForVolumes() *Placement {
	return &Placement{ID: c.Placement, Owner: c.Owner, Project: c.Project, Replaces: c.Replaces}
}

// WhyVolumesStay says why one of the volumes that may follow a reservation cannot come to the node now, or returns "".
func (l *Ledger) WhyVolumesStay(c *Reserve, node string) string {
	for _, name := range c.Follow {
		if o := l.Object(Volume, name); o != nil && l.anchor(o) != "" {
			if pin := l.FindPin(o, node, c.draftForVolumes()); pin != nil {
				return l.ExplainPin(o, pin)
			}
		}
	}
	return ""
}

// markFilled makes sure that the homes of those of these volumes that may have files change only with their files.
func (l *Ledger) markFilled(names []string) {
	for _, name := range names {
		if old := l.Object(Volume, name); old != nil && !old.Filled && l.anchor(old) != "" {
			o := *old
			o.Filled = true
			l.putVolume(&o)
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

// MayGetVolumes reports whether a container in line would have the files of its volumes if it were called to the node.
func (l *Ledger) MayGetVolumes(p *Placement, node string) bool {
	return !slices.ContainsFunc(p.Volumes, func(name string) bool {
		o := l.Object(Volume, name)
		if !o.IsAwayFrom(node) || o.Destination() == node || p.Turn.Roam.carries(name) && node != p.Node {
			return false
		}
		return !p.Turn.Follows && o.Home != node || l.FindPin(o, node, p) != nil
	})
}

// carries reports whether a volume would move with its container. R may be nil.
func (r *Roam) carries(volume string) bool { return r != nil && hasVolume(r.Volumes, volume) }

func hasVolume(list []MountedVolume, name string) bool {
	return slices.ContainsFunc(list, func(v MountedVolume) bool { return v.Name == name })
}

func (l *Ledger) allowFollow(c *AllowFollow) Result {
	p := l.placements[c.Placement]
	if !p.Waits() {
		return Result{}
	}
	if !c.Off {
		l.markFilled(except(c.Volumes, func(name *string) bool { return !slices.Contains(p.Volumes, *name) }))
	}
	l.changeTurn(p.ID, func(t *Turn) { t.Follows = !c.Off })
	return Result{}
}
