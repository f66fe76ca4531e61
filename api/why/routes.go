package why

import (
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/follow"
	"ddocker/api/gpus"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Explainer serves the routes that explain containers, the queue and jobs.
type Explainer struct {
	*fleet.Fleet
	gpus       *gpus.GPUs
	containers *containers.Containers
	images     *images.Images
	guide      *follow.Guide
}

// New returns an Explainer that uses the other packages' parts of the same API.
func New(f *fleet.Fleet, inventory *gpus.GPUs, containers *containers.Containers, images *images.Images, guide *follow.Guide) *Explainer {
	return &Explainer{Fleet: f, gpus: inventory, containers: containers, images: images, guide: guide}
}

// Routes returns the routes of explanations, and of the lists of the queue and of jobs.
func (a *Explainer) Routes() []fleet.Route {
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathQueue, May: fleet.Lists, Verb: a.listQueue},
		{Method: wire.Get, Path: protocol.PathJobs, May: fleet.Lists, Verb: a.listJobs},
		{Method: wire.Get, Path: protocol.PathNextJob, May: fleet.Lists, Verb: a.nameNextJob},
		{Method: wire.Post, Path: protocol.PathJobShare, May: fleet.OwnContainer, Find: a.findMember, Verb: a.shareJob},
		{Method: wire.Del, Path: protocol.PathJobShare, May: fleet.OwnContainer, Find: a.findMember, Verb: a.shareJob},
		{Method: wire.Get, Path: protocol.PathJob, May: fleet.Lists, Verb: a.inspectJob},
		a.PruneRoute(protocol.PathPruneJobs, a.pruneJobs),
		{Method: wire.Get, Path: protocol.PathWhy, May: fleet.SeeContainer, Find: a.FindListed, Verb: a.explainContainer},
		{Method: wire.Post, Path: protocol.PathWhyNew, May: fleet.Lists, Verb: a.explainCreate},
	}
}
