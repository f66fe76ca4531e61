package api

import (
	"fmt"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// resolve sets the container, the volume, the dataset or the images of a call.
func (a *API) resolve(c *fleet.Call) (err error) {
	switch c.Row.May & fleet.OfWhat {
	case fleet.OfContainer:
		if c.Row.Path == fleet.PathCommit {
			c.Ref = c.URL.Query().Get("container")
		}
		c.Ref = a.Containers.NameMember(c)
		find := c.Row.Find
		if find == nil {
			find = a.FindPresent
		}
		c.Container, err = find(c)
	case fleet.OfVolume:
		if c.Ref, err = a.Objects.ResolveVolume(c, ledger.VolumeName(c.Ref)); err != nil {
			return err
		}
		if c.Volume, err = a.Objects.FindVolumeRecord(c.Context(), c.Ref); err != nil {
			return a.CallVolumes(c).InError(err)
		}
	case fleet.OfDataset:
		if ref, _ := protocol.ParseDatasetRef(c.Ref); ref.Version == 0 { // an outdated replica would take an older version for the newest
			if err := a.Cfg.Log.Read(c.Context()); err != nil {
				return fmt.Errorf("cannot tell which versions dataset %s has, so name a version, as in %[1]s@1: %w", c.Ref, err)
			}
		}
		c.Datasets, err = a.Datasets.FindVersions(c, c.Ref)
	case fleet.OfImage:
		a.Images.ResolveCall(c)
	}
	return err
}

// subjects returns the things that the request is about.
func (a *API) subjects(c *fleet.Call, what fleet.Right) ([]fleet.Thing, error) {
	switch what {
	case fleet.OfContainer:
		return []fleet.Thing{c.IdentifyContainer(c.Ref, c.Container)}, nil
	case fleet.OfSession:
		t, err := a.Streams.IdentifySession(c)
		return []fleet.Thing{t}, err
	case fleet.OfDataset:
		return []fleet.Thing{fleet.IdentifyDataset(c.Datasets[0])}, nil
	case fleet.OfNetwork:
		t, err := a.Objects.IdentifyObject(c.Context(), ledger.Network, c.Ref)
		return []fleet.Thing{t}, err
	case fleet.OfVolume:
		t, err := a.Objects.IdentifyVolume(c.Context(), c.Ref, c.Volume)
		names := a.CallVolumes(c)
		t.Name = "volume " + names.Of(c.Ref)
		return []fleet.Thing{t}, names.InRefusal(err)
	}
	return a.Images.IdentifyImages(c)
}

// allowed returns an error unless the row's right lets the caller do this.
func (a *API) allowed(c *fleet.Call) error {
	how, what := c.Row.May&fleet.HowFar, c.Row.May&fleet.OfWhat
	switch {
	case c.Row.May == 0:
		return wire.Forbidden("%s %s is refused: the route has no rule for who may use it", c.Row.Method, c.Row.Path)
	case how == fleet.Owns && (c.Expects.IsSet() || c.IsRemovalByCompose()):
	case a.Who(c).Admin(), c.Row.May == fleet.Open, c.Row.May == fleet.Lists, how == fleet.Sees && !a.OnlyOwn(c):
		return nil
	case c.Row.May == fleet.Admins:
		return wire.Forbidden(`%s is not an admin, and only admins may do that: an admin, or root on a host, gives that role with "%s"`,
			a.Who(c).Name, advice.Shell("ddocker", "user", "role", a.Who(c).Name, "admin"))
	}
	things, err := a.subjects(c, what)
	if err != nil {
		return err // what cannot be checked is refused
	}
	for i := range things {
		if c.IsRemovalByCompose() && c.IsForeignToCompose(things[i].Owners...) {
			return things[i].Unknown
		}
		if err := a.May(c, how, &things[i]); err != nil {
			return err
		}
	}
	return nil
}
