// Package objects makes this host's engine have the cluster's networks and volumes, and tells the ledger what the engine has
// lost or has again.
package objects

import (
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/networks"
)

// Objects does this host's work on networks and volumes.
type Objects struct {
	*host.Host
	Networks *networks.Networks

	// Preparing is held while networks and volumes of the cluster are created or removed. It guards nameless.
	Preparing host.Mutex
	nameless  nameless

	// reporting keeps an older list of volumes from replacing a newer one in the ledger. Creates do not wait for it.
	reporting host.Mutex

	// inventoried says that this life of the agent has compared the ledger with an inventory of the engine, and
	// has seen no reason since to do it again.
	inventoried atomic.Bool

	// networkMismatches has the placements that name other networks than their containers are on, by ID. Like
	// the next two, it belongs to the loop that reconciles.
	networkMismatches map[string]host.Mismatch
	// imagesListed is the engine's storage when its images were last listed: see [Objects.SettleLostImages].
	imagesListed ledger.Storage
	// volumesReported is when [Objects.ReportVolumesIfDue] last compared the ledger with the engine.
	volumesReported time.Time
}

// New returns the Objects of a host.
func New(h *host.Host, n *networks.Networks) *Objects {
	return &Objects{Host: h, Networks: n, Preparing: make(host.Mutex, 1), reporting: make(host.Mutex, 1)}
}
