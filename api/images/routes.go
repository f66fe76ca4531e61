package images

import (
	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Images serves requests about images.
type Images struct {
	*fleet.Fleet
	objects   *objects.Objects
	PullHints PullHints // what clients were told to pull
	Builds    Builds    // builds on this node's engine
	builders  builders
	stalls    stalls

	descriptions descriptions
	clues        knownClues
}

// New returns Images that find the networks for builds in o.
func New(f *fleet.Fleet, o *objects.Objects) *Images { return &Images{Fleet: f, objects: o} }

// Routes returns the rows of the API's table that this package serves.
func (a *Images) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Post, Path: wire.PathBuild, May: fleet.Open, Verb: a.onBuilder(a.build)},
		{Method: wire.Post, Path: "/build/cancel", May: fleet.Open, Verb: a.onBuilder(a.hereAwake)},
		a.PruneRoute("/build/prune", a.pruneBuilds),
		a.PruneRoute(protocol.PathPruneBuilds, a.pruneBuilds),
		{Method: wire.Post, Path: "/session", May: fleet.Open, Verb: a.onBuilder(a.session)},
		{Method: wire.Post, Path: fleet.PathGRPC, May: fleet.Open, Verb: a.onBuilder(a.grpc)},

		{Method: wire.Get, Path: "/images/json", May: fleet.Lists, Verb: a.listImages},
		{Method: wire.Post, Path: "/images/create", May: fleet.Open, Verb: a.createOnWorkingEngine},
		{Method: wire.Post, Path: "/images/load", May: fleet.Open, Verb: a.onWorkingEngine(a.load)},
		a.PruneRoute("/images/prune", a.pruneImages),
		a.PruneRoute(protocol.PathPruneImages, a.pruneImages),
		{Method: wire.Get, Path: "/images/search", May: fleet.Open, Verb: a.SendToAny},
		{Method: wire.Get, Path: "/images/{}/json", May: fleet.ReadImage, Verb: a.describeImage},
		{Method: wire.Get, Path: "/images/{}/history", May: fleet.ReadImage, Verb: a.describeImage},
		{Method: wire.Get, Path: fleet.PathSave, May: fleet.ReadImage, Verb: a.save},
		{Method: wire.Get, Path: fleet.PathSaveOne, May: fleet.ReadImage, Verb: a.saveOne},
		{Method: wire.Get, Path: "/images/{}/attestations", May: fleet.ReadImage, Verb: a.describeImage},
		{Method: wire.Post, Path: fleet.PathPush, May: fleet.ReadImage, Verb: a.push},
		{Method: wire.Post, Path: "/images/{}/tag", May: fleet.ReadImage, Verb: a.tag},
		{Method: wire.Del, Path: "/images/{}", May: fleet.OwnImage, Plan: a.planRemoval, Verb: a.removeImage},
		{Method: wire.Post, Path: fleet.PathCommit, May: fleet.OwnContainer, Verb: a.commit},
		{Method: wire.Post, Path: protocol.PathReplicate, May: fleet.OwnImage, Verb: a.replicate},
		{Method: wire.Post, Path: protocol.PathImageShare, May: fleet.OwnImage, Verb: a.share},
		{Method: wire.Del, Path: protocol.PathImageShare, May: fleet.OwnImage, Verb: a.share},
		{Method: wire.Get, Path: protocol.PathEnvironment, May: fleet.Lists, Verb: a.findEnvironment},
		{Method: wire.Post, Path: protocol.PathNewEnvironment, May: fleet.OwnContainer, Verb: a.saveEnvironment},
		{Method: wire.Get, Path: protocol.PathCode, May: fleet.Lists, Verb: a.findCode},
		{Method: wire.Post, Path: protocol.PathCode, May: fleet.Lists, Verb: a.addCode},
	}
}
