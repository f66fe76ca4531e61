// Package images serves Docker's routes for images: pull, push, build, commit, load, save, tag,
// remove and prune.
//
// The ledger decides which image a name stands for in the whole cluster. So whatever creates an
// image claims its name there first, or moves the name there afterwards, and then all engines
// follow. An image is copied between hosts when a host needs it. Packages api, api/containers,
// api/moves, api/why and api/cluster use it.
//
// It does not read or transfer layers itself: it asks the nodes to do that. It does not know how
// containers are placed.
package images
