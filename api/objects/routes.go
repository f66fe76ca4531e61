package objects

import (
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Objects serves requests about networks and volumes.
type Objects struct{ *fleet.Fleet }

// Routes returns the rows of the API's table that this package serves.
func (a *Objects) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: "/networks", May: fleet.Lists, Verb: a.listNetworks},
		{Method: wire.Post, Path: "/networks/create", May: fleet.Open, Verb: a.createNetwork},
		a.PruneRoute("/networks/prune", a.pruneNetworks()),
		a.PruneRoute(protocol.PathPruneNetworks, a.pruneNetworks()),
		{Method: wire.Get, Path: fleet.PathNetwork, May: fleet.SeeNetwork, Verb: a.inspectNetwork},
		{Method: wire.Del, Path: fleet.PathNetwork, May: fleet.OwnNetwork, Verb: a.removeNetwork},
		{Method: wire.Post, Path: "/networks/{}/connect", May: fleet.OwnNetwork, Verb: a.connect},
		{Method: wire.Post, Path: "/networks/{}/disconnect", May: fleet.OwnNetwork, Verb: a.disconnect},

		{Method: wire.Get, Path: "/volumes", May: fleet.Lists, Verb: a.listVolumes},
		{Method: wire.Post, Path: "/volumes/create", May: fleet.Open, Verb: a.createVolume},
		a.PruneRoute("/volumes/prune", a.pruneVolumes()),
		a.PruneRoute(protocol.PathPruneVolumes, a.pruneVolumes()),
		{Method: wire.Get, Path: "/volumes/{}", May: fleet.SeeVolume, Verb: a.inspectVolume},
		{Method: wire.Del, Path: "/volumes/{}", May: fleet.OwnVolume, Plan: a.planVolumeRemoval, Verb: a.removeVolume},
	}
}
