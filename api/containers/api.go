package containers

import (
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/api/images"
	"ddocker/api/objects"
)

// Containers serves the routes of containers.
type Containers struct {
	*fleet.Fleet
	gpus    *gpus.GPUs
	images  *images.Images
	objects *objects.Objects
	// Relocating is a lock: it is full while this node moves a project to another host.
	Relocating chan struct{}
	guard      guard
	listings   listings
	heirs      sync.Map // names of the containers being created, by the IDs of their predecessors

	lastRows, lastInspections lastAnswers
}

// New returns a Containers that uses the other packages' parts of the same API.
func New(f *fleet.Fleet, c *gpus.GPUs, i *images.Images, o *objects.Objects) *Containers {
	a := &Containers{
		Fleet: f, gpus: c, images: i, objects: o, Relocating: make(chan struct{}, 1),
		guard: guard{again: make(chan struct{}, 1)}, listings: listings{byID: map[string]listing{}},
	}
	f.Local.WriteJobFiles = a.writeJobFiles
	return a
}
