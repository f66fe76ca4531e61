package api

import (
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// subjects returns the things that the request is about.
func (a *API) subjects(c *fleet.Call, what fleet.Right) ([]fleet.Thing, error) {
	switch what {
	case fleet.OfContainer:
		ref := c.Ref
		if c.Row.Path == fleet.PathCommit {
			ref = c.URL.Query().Get("container")
		}
		t, err := a.FindContainer(c, ref)
		return []fleet.Thing{t}, err
	case fleet.OfSession:
		t, err := a.Streams.IdentifySession(c)
		return []fleet.Thing{t}, err
	case fleet.OfNetwork, fleet.OfVolume:
		kind := ledger.Network
		if what == fleet.OfVolume {
			kind = ledger.Volume
		}
		t, err := a.Objects.IdentifyObject(c.Context(), kind, c.Ref)
		if kind == ledger.Volume {
			t.Name, err = "volume "+a.CallVolumes(c).Of(c.Ref), a.CallVolumes(c).InRefusal(err)
		}
		return []fleet.Thing{t}, err
	}
	return a.Images.IdentifyImages(c)
}

// allowed returns an error unless the row's right lets the caller do this. It is called before the
// verb, which then uses the same container that was checked here, even if its name has moved
// since.
func (a *API) allowed(c *fleet.Call) error {
	how, what := c.Row.May&fleet.HowFar, c.Row.May&fleet.OfWhat
	switch {
	case c.Row.May == 0:
		return wire.Forbidden("%s %s is refused: the route has no rule for who may use it", c.Row.Method, c.Row.Path)
	case how == fleet.Owns && c.Expects.IsSet():
	case a.Who(c).Admin(), c.Row.May == fleet.Open, c.Row.May == fleet.Lists, how == fleet.Sees && !a.OnlyOwn(c):
		return nil
	case c.Row.May == fleet.Admins:
		return wire.Forbidden("%s is not an admin, and only admins may do that: see \"ddocker user ls\"", a.Who(c).Name)
	}
	things, err := a.subjects(c, what)
	if err != nil {
		return err // what cannot be checked is refused
	}
	for i := range things {
		if err := a.May(c, how, &things[i]); err != nil {
			return err
		}
	}
	return nil
}
