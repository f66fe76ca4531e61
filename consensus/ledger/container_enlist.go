package ledger

import (
	"slices"

	"ddocker/sched"
)

// A container that the cluster has made can have an owner and no placement: it is displaced, a restored snapshot is older than
// the container, or an administrator has given away what a move left behind. Such a container is a stray. The users' rules
// hang on placements, so the stray's host gives it one.

// Enlist gives a stray a placement, which rests unless the container runs. Only the stray's node sends it.
type Enlist struct {
	Node string `json:"node"`
	// Returned has the ID of the new placement. Successor is the one that the container's label goes on naming.
	Returned
	Successor string `json:"successor,omitempty"`
	Image     string `json:"image"`
	// Request is what the container needs at each start, and Place what it was made with.
	Request  sched.Request `json:"request"`
	Place    sched.Grant   `json:"place"`
	Networks []string      `json:"networks,omitempty"`
	Volumes  []string      `json:"volumes,omitempty"`
	Data     []DataMount   `json:"data,omitempty"`
	// Project is its compose project. AutoRemove and Displaced are as in Placement.
	Project    string `json:"project,omitempty"`
	AutoRemove bool   `json:"autoRemove,omitempty"`
	Displaced  bool   `json:"displaced,omitempty"`
}

// MayEnlist reports whether a stray can get a placement now. It cannot while it is about to be retired or adopted.
func (l *Ledger) MayEnlist(container string) bool {
	if d := l.DisplacedAs(container); d != nil && d.Retired.IsZero() {
		return false
	}
	if p := l.PlacementOf(container); p != nil && (p.Container == container || p.IsMigrating()) {
		return false
	}
	isLost := slices.ContainsFunc(l.lost, func(p LostEntry) bool { return p.Placement.Container == container })
	// In old logs, a displaced container got no placement.
	return !l.replaysBelow(16) && l.given[container] != "" && !isLost
}

func (l *Ledger) enlist(c *Enlist) Result {
	n, holder := l.nodes[c.Node], l.PlacementOf(c.Container)
	switch {
	case n == nil:
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	case c.Placement == "" || c.Name == "" || l.HasPlacement(c.Placement):
		return refuse(Invalid, "a reservation needs an ID that is not in use, and a name")
	case c.Request.Check() != nil || len(c.Request.Ports) != len(c.Place.Ports):
		return refuse(Invalid, "the request of a stray is invalid")
	case !l.MayEnlist(c.Container) || l.NameHeld(c.Name), holder != nil && holder.ID != c.Successor:
		return refuse(Conflict, "the resources of container %s on host %s are not recorded yet: try again in a moment", c.Name, n.Name)
	}
	p := &Placement{
		ID: c.Placement, Node: c.Node, Image: c.Image, Owner: l.given[c.Container], Request: c.Request, Last: &c.Place,
		Created: l.at.UTC(), Given: l.at.UTC(), Written: true, Networks: c.Networks, AutoRemove: c.AutoRemove, Displaced: c.Displaced,
		Volumes: except(c.Volumes, func(name *string) bool { return l.Object(Volume, *name) == nil }), Data: c.Data,
	}
	if c.Project != "" {
		p.Labels = map[string]string{labelProject: c.Project}
	}
	p.Request.Host, p.Request.HostReason = n.Name, "its files are there"
	l.disown(c.Container, c.Successor)
	l.takeGiven(c.Container)
	l.adoptContainer(c.Node, p, c.Returned)
	return Result{Placement: l.Placement(p.ID)}
}

// RefuseStray refuses the start of a stray without a placement, unless the very cores, memory and GPUs that it was made with
// are free.
func (l *Ledger) RefuseStray(c *Enlist) *Refusal {
	if l.nodes[c.Node] == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node).Refusal
	}
	n := *l.nodes[c.Node]
	n.Observed.Containers = except(n.Observed.Containers, func(o *UnmanagedContainer) bool { return o.ID == c.Container })
	r := sched.Request{MilliCPU: c.Place.MilliCPU, Cores: c.Place.Cores, Memory: c.Place.Memory}
	for _, uuid := range c.Place.GPUs {
		r.GPUs = append(r.GPUs, sched.GPURequest{UUID: uuid, Share: c.Place.Share.Bytes})
	}
	shortage, fits := sched.Fit(l.without(&n, ""), &r)
	if fits {
		return nil
	}
	refusal := l.cannotWake(&Placement{Name: c.Name, Node: c.Node, Request: r, Last: &c.Place}, shortage)
	refusal.Prospect = "" // it can neither wait nor move
	return refusal
}
