package cluster

import (
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/api/images"
	"ddocker/api/objects"
	"ddocker/api/streams"
	"ddocker/api/why"
)

// Cluster serves the routes about the cluster itself.
type Cluster struct {
	*fleet.Fleet
	gpus       *gpus.GPUs
	containers *containers.Containers
	images     *images.Images
	objects    *objects.Objects
	streams    *streams.Streams
	why        *why.Explainer
	painter    *painter
}

// New returns a Cluster that uses the other packages' parts of the same API.
func New(f *fleet.Fleet, inventory *gpus.GPUs, containers *containers.Containers, images *images.Images, objects *objects.Objects, streams *streams.Streams, why *why.Explainer) *Cluster {
	a := &Cluster{Fleet: f, gpus: inventory, containers: containers, images: images, objects: objects, streams: streams, why: why}
	a.painter = newPainter(a)
	return a
}
