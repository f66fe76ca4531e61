package fleet

import (
	"encoding/json"
	"slices"

	"ddocker/api/admission"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// Right says who may use a route. It is Open, Lists or Admins, or combines what the route touches
// with how it touches it. A route without a Right is closed.
type Right uint8

// What a route touches. The {} in its path stands for it, unless the route says otherwise.
const (
	OfContainer Right = iota + 1
	OfSession         // of exec
	OfImage
	OfNetwork
	OfVolume
	OfDataset

	OfWhat = 1<<4 - 1 // the mask of these values
)

// How a route touches it.
const (
	Sees  Right = (iota + 1) << 4 // for users who may see it; to others it does not exist
	Owns                          // for its owner and admins
	Reads                         // for those who may read its contents: see [ledger.Contents]

	HowFar = 3 << 4 // the mask of these values
)

// Rights that do not depend on a single thing. Admins may use every route.
const (
	Open   Right = (iota + 1) << 6 // for everybody: the answer reveals nothing about other users
	Lists                          // for everybody: the verb leaves out what the caller may not see
	Admins                         // for admins only
)

// Rights that combine what a route touches with how.
const (
	SeeContainer  = Sees | OfContainer
	ReadContainer = Reads | OfContainer
	OwnContainer  = Owns | OfContainer
	OwnSession    = Owns | OfSession
	ReadImage     = Reads | OfImage
	OwnImage      = Owns | OfImage
	SeeNetwork    = Sees | OfNetwork
	OwnNetwork    = Owns | OfNetwork
	SeeVolume     = Sees | OfVolume
	OwnVolume     = Owns | OfVolume
	ReadDataset   = Reads | OfDataset
	OwnDataset    = Owns | OfDataset
)

// Who returns the caller of a call.
func (a *Fleet) Who(c *Call) Caller { return c.Caller }

// OnlyOwn reports whether the caller sees only the caller's own things.
func (a *Fleet) OnlyOwn(c *Call) (only bool) {
	a.Cfg.Log.View(func(l *ledger.Ledger) { only = l.Settings().Visibility == "own" })
	return only && !a.Who(c).Admin()
}

// Visibility returns a function that reports whether the caller sees the things of an owner.
func (a *Fleet) Visibility(c *Call) func(owner string) bool {
	if !a.OnlyOwn(c) {
		return func(string) bool { return true }
	}
	name := a.Who(c).Name
	return func(owner string) bool { return owner == name && owner != "" }
}

// SeesOf reports whether the caller sees the things of the owner.
func (a *Fleet) SeesOf(c *Call, owner string) bool {
	return a.Visibility(c)(owner)
}

// SeesContainer reports whether a container belongs to an owner whose things are seen.
func SeesContainer(l *ledger.Ledger, sees func(owner string) bool, id string) bool {
	t, refusal := l.Resolve(id)
	return refusal == nil && (t.Placement != nil || t.GivenTo != "") && sees(t.Owner())
}

// May returns an error if the caller may not see the thing, or may not change it, depending on how.
func (a *Fleet) May(c *Call, how Right, t *Thing) error {
	who := a.Who(c)
	theirs := slices.DeleteFunc(slices.Clone(t.Owners), func(owner string) bool { return owner == who.Name && owner != "" })
	mine := len(t.Owners) > 0 && len(theirs) == 0
	switch {
	case who.Admin() || mine || t.Free:
		return c.Expects.check(t)
	case !t.Shared && len(theirs) == len(t.Owners) && a.OnlyOwn(c):
		return t.Unknown
	case how == Sees:
		return nil
	case how == Reads:
		return t.checkReader(who)
	case len(theirs) == 0 || theirs[0] == "":
		return wire.Forbidden("%s belongs to no user: only admins may do that", t.Name)
	}
	owner := ledger.NameUser(theirs[0])
	return wire.Forbid(ledger.Sentencef("%s belongs to %s: only %s and admins may do that", t.Name, owner, owner))
}

// checkReader returns an error if the caller may not read the thing, which has one owner at most.
func (t *Thing) checkReader(who Caller) error {
	contents := ledger.Contents{Shared: t.Shared}
	if len(t.Owners) > 0 {
		contents.Owner = t.Owners[0]
	}

	owner := ledger.NameUser(contents.Owner)
	switch {
	case who.Reads(contents):
		return nil
	case contents.Owner == "":
		return wire.Forbidden("%s belongs to no user: only admins may read it", t.Name)
	case t.Share == "":
		return wire.Forbid(ledger.Sentencef("%s belongs to %s: only %s and admins may read it", t.Name, owner, owner))
	}
	return wire.Forbid(ledger.Sentencef(`%s belongs to %s and is private: %s can share it with "%s"`, t.Name, owner, owner, t.Share))
}

// GivenAway reports whether a container of a call that was allowed has gone to another user since, or its job was made
// private, so that the call would be refused now.
func (a *Fleet) GivenAway(c *Call) bool {
	return slices.ContainsFunc(c.checked, func(container string) bool {
		now, mayDiffer := Thing{Unknown: &ledger.Refusal{Code: ledger.Unknown}}, false
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			owner, isGiven := l.GivenOwner(container)
			p := l.PlacementOf(container)
			now.Owners, now.Shared = []string{owner}, p.IsShared()
			mayDiffer = isGiven || container != "" && p != nil && p.Job != nil
		})
		return mayDiffer && a.May(c, c.Row.May&HowFar, &now) != nil
	})
}

// GateOf returns the gate for the caller's bodies. It is nil for admins, who may ask for
// everything.
func (a *Fleet) GateOf(c *Call) *admission.Gate {
	who := a.Who(c)
	if who.Admin() {
		return nil
	}
	g := &admission.Gate{User: who.Name}
	a.Cfg.Log.View(func(l *ledger.Ledger) { g.Settings = l.Settings() })
	return g
}

// Admits returns an error if the caller may not say something in the body.
func (a *Fleet) Admits(c *Call, rules map[string]admission.Admission, body map[string]json.RawMessage) error {
	g := a.GateOf(c)
	if g == nil || body == nil {
		return nil
	}
	return g.AdmitFields(rules, "", wire.Raw(body))
}

// SeesImage reports whether this name lets a caller list, run and save its image. The image may be nil.
func SeesImage(l *ledger.Ledger, caller Caller, image *ledger.Image) bool {
	return image != nil && caller.Reads(ledger.Contents{Owner: image.Owner, Shared: l.IsImageShared(image) || l.IsImagePublic(image.ID)})
}

// Common reports whether the owner is an administrator or is empty. It does not say who may read the owner's things.
func Common(l *ledger.Ledger, owner string) bool {
	return owner == "" || l.RoleOf(owner) == ledger.Admin
}

// OwnerOfObject returns the owner of a network or a volume, or "" if it has none.
func (a *Fleet) OwnerOfObject(kind ledger.Kind, name string) (owner string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		o := l.Object(kind, name)
		if kind == ledger.Volume {
			o = l.VolumeNamed(name)
		}
		if o != nil {
			owner = o.Owner
		}
	})
	return owner
}
