package streams

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// maxMine bounds how many things a stream of events remembers as its client's own.
const maxMine = 4096

// audience decides which events a client may see if it may see only what belongs to its user.
type audience struct {
	api  *Streams
	call *fleet.Call

	mu       sync.Mutex          // guards what follows
	mine     map[string]struct{} // keys "TYPE ID" or "TYPE NAME" of things that belonged to the user
	accounts map[string]string   // by container, for the events that come after its placement has gone
	volumes  fleet.VolumeNames   // at the last event about a volume at which there were any
}

// WithUserNames returns the event with volume names as the user knows them. This also works for a volume
// that was just removed.
func (o *audience) WithUserNames(event []byte) []byte {
	if !bytes.Contains(event, []byte(`"volume"`)) || !json.Valid(event) || string(wire.Field(event, "Type")) != `"volume"` {
		return event
	}
	now := o.api.CallVolumes(o.call)
	o.mu.Lock()
	defer o.mu.Unlock()
	event = wire.EditString(event, "Actor/ID", func(volume string) string { return cmp.Or(string(o.volumes[volume]), now.Of(volume)) })
	if len(now) > 0 {
		o.volumes = now
	}
	return event
}

// withOwner returns an event with the present owner of its container in the label, and that owner. Other events
// have none.
func (o *audience) withOwner(event []byte) (_ []byte, owner string) {
	var e Event
	if json.Unmarshal(event, &e) != nil || e.Type != "container" {
		return event, ""
	}
	given := false
	o.api.Cfg.Log.View(func(l *ledger.Ledger) { owner, given = l.GivenOwner(e.Actor.ID) })
	if !given {
		return event, e.Actor.Attributes[protocol.LabelOwner]
	}
	return wire.Set(event, "Actor/Attributes", wire.WithOwner(e.Actor.Attributes, owner)), owner
}

// withAccount is like withOwner for the account, which engines do not know. The account comes from the placement, so the past
// events of a container that is removed by now lack it.
func (o *audience) withAccount(event []byte) (_ []byte, account string) {
	var e Event
	if json.Unmarshal(event, &e) != nil || e.Type != "container" {
		return event, ""
	}
	p := ledger.See(o.api.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement {
		return l.Placement(e.Actor.Attributes[engine.LabelPlacement])
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	if account = o.accounts[e.Actor.ID]; p != nil && cmp.Or(p.Container, e.Actor.ID) == e.Actor.ID { // an image may have given the label
		account = p.Account
	}
	if delete(o.accounts, e.Actor.ID); account != "" && e.Action != "destroy" && len(o.accounts) < maxMine {
		o.accounts[e.Actor.ID] = account
	}
	if account != e.Actor.Attributes[protocol.LabelAccount] {
		event = wire.Set(event, "Actor/Attributes", wire.WithAccount(e.Actor.Attributes, account))
	}
	return event, account
}

// withJob is like withOwner for the job, which may have left its name to a later run.
func (o *audience) withJob(event []byte) (_ []byte, job string) {
	var e Event
	if !bytes.Contains(event, []byte(protocol.LabelJob)) || json.Unmarshal(event, &e) != nil {
		return event, ""
	}

	p := ledger.See(o.api.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(e.Actor.ID) })
	if !p.IsRenamed() {
		return event, e.Actor.Attributes[protocol.LabelJob]
	}
	return wire.Set(event, "Actor/Attributes", wire.WithJob(e.Actor.Attributes, p.Job.Name)), p.Job.Name
}

// Event is the part of an event that says what it is about.
type Event struct {
	Type, Action string
	Actor        struct {
		ID         string
		Attributes map[string]string
	}
}

// container returns the ID of the container that the event is about, or "", and its owner as far as a label tells.
func (e *Event) container() (id, label string) {
	if e.Type == "container" {
		return e.Actor.ID, e.Actor.Attributes[protocol.LabelOwner]
	}
	return e.Actor.Attributes["container"], "" // connected to a network, or mounted a volume
}

// NewAudience returns the audience for a call. It starts with the networks and volumes that the
// user owns now, so that their removal is reported.
func NewAudience(a *Streams, c *fleet.Call) *audience {
	of := &audience{api: a, call: c, mine: map[string]struct{}{}, accounts: map[string]string{}, volumes: a.CallVolumes(c)}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range slices.Concat(l.Objects(ledger.Network), l.Objects(ledger.Volume)) {
			if o.Owner == a.Who(c).Name {
				of.remember(string(o.Kind), o.Name)
			}
		}
	})
	return of
}

// MaySee reports whether the client may see the event. If the event says that a network or volume
// was created which this node does not know yet, MaySee asks the leader.
func (o *audience) MaySee(ctx context.Context, event []byte) bool {
	if !o.api.OnlyOwn(o.call) {
		return true
	}
	var e Event
	if json.Unmarshal(event, &e) != nil {
		return false
	}
	if box, label := e.container(); box != "" {
		return o.ofContainer(box, label) || ledger.See(o.api.Cfg.Log, func(l *ledger.Ledger) bool { return l.PlacementOf(box).IsShared() })
	}
	switch e.Type {
	case "network":
		return o.ofObject(ctx, ledger.Network, e.Actor.Attributes["name"], e.Action)
	case "volume":
		return o.ofObject(ctx, ledger.Volume, e.Actor.ID, e.Action)
	case "image":
		return o.ofImage(&e)
	}
	return false // events of other types have no owner
}

// ofContainer reports whether the container belongs to the user, or did before it was removed. If
// the ledger does not know it, the engine's label names the owner.
func (o *audience) ofContainer(id, label string) bool {
	owner, known := label, false
	o.api.Cfg.Log.View(func(l *ledger.Ledger) {
		if t, refusal := l.Resolve(id); refusal == nil && t.Container == id && t.Placement != nil {
			owner, known = t.Placement.Owner, true
		} else if given, ok := l.GivenOwner(id); ok {
			owner, known = given, true
		}
	})
	if !known && label == "" {
		return o.remembers("container", id)
	}
	return o.isUser(owner, "container", id)
}

// ofObject does the same for a network or volume.
func (o *audience) ofObject(ctx context.Context, kind ledger.Kind, name, action string) bool {
	owner := o.api.OwnerOfObject(kind, name)
	if owner == "" && action == "create" && o.api.Cfg.Log.Read(ctx) == nil {
		owner = o.api.OwnerOfObject(kind, name) // it may just have been created through another node
	}
	if owner == "" {
		return o.remembers(string(kind), name)
	}
	return o.isUser(owner, string(kind), name)
}

// ofImage does the same for an image: by its name if the event has one, otherwise by all names of
// the image. Everybody sees shared images.
func (o *audience) ofImage(e *Event) bool {
	var names, owners []string
	all, what := false, e.Actor.ID
	for _, ref := range []string{e.Actor.ID, e.Actor.Attributes["name"]} {
		if name, ok := ledger.ImageName(ref); ok {
			names, what = []string{name}, name
		}
	}
	o.api.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(names) == 0 {
			names = l.ImageNames(e.Actor.ID)
		}
		for _, name := range names {
			if i := l.Image(name); i != nil {
				owners, all = append(owners, i.Owner), all || l.IsImageShared(i)
			}
		}
	})
	me := o.api.Who(o.call).Name
	switch {
	case all:
		return true
	case len(owners) == 0: // the image has lost this name, or its last one
		return o.remembers("image", what)
	case !slices.Contains(owners, me):
		return false
	}
	return o.isUser(me, "image", e.Actor.ID) && o.isUser(me, "image", what)
}

// isUser reports whether the owner is the client's user, and remembers or forgets the thing
// accordingly.
func (o *audience) isUser(owner, kind, name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if owner == "" || owner != o.api.Who(o.call).Name {
		delete(o.mine, kind+" "+name)
		return false
	}
	o.remember(kind, name)
	return true
}

// remember records that a thing belongs to the user. The caller must hold mu unless the audience
// is not shared yet.
func (o *audience) remember(kind, name string) {
	if len(o.mine) >= maxMine {
		clear(o.mine) // at worst, the removal of some things is not reported
	}
	o.mine[kind+" "+name] = struct{}{}
}

// remembers reports whether the thing was known to belong to the user.
func (o *audience) remembers(kind, name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, ok := o.mine[kind+" "+name]
	return ok
}
