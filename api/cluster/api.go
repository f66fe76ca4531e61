package cluster

import (
	"ddocker/api/cards"
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/objects"
	"ddocker/api/streams"
	"ddocker/api/why"
)

// Cluster serves the routes about the cluster itself.
type Cluster struct {
	*fleet.Fleet
	cards      *cards.Cards
	containers *containers.Containers
	images     *images.Images
	objects    *objects.Objects
	streams    *streams.Streams
	why        *why.Explainer
	painter    *painter
}

// New returns a Cluster that uses the other packages' parts of the same API.
func New(f *fleet.Fleet, cards *cards.Cards, containers *containers.Containers, images *images.Images, objects *objects.Objects, streams *streams.Streams, why *why.Explainer) *Cluster {
	a := &Cluster{Fleet: f, cards: cards, containers: containers, images: images, objects: objects, streams: streams, why: why}
	a.painter = newPainter(a)
	return a
}
