// Package runner starts, stops, renames, recreates and removes the containers of this host's placements.
package runner

import (
	"time"

	"ddocker/node/cards"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/networks"
	"ddocker/node/objects"
	"ddocker/node/ports"
	"ddocker/sched"
)

// Runners does that work for all placements.
type Runners struct {
	*host.Host
	Cards    *cards.Cards
	Images   *images.Images
	Networks *networks.Networks
	Objects  *objects.Objects
	Ports    *ports.Ports
	Creator  *create.Creator

	born time.Time // when this life of the agent began
	// limitMismatches has the placements that hold more than their containers may use, by ID.
	limitMismatches map[string]host.Mismatch

	rounds     rounds
	stages     stages
	stops      stops
	migrations migrations
	ended      chan struct{} // has an entry when a container may have ended: see RestLoop

	// Host.Mu guards the fields below.
	alone  map[string]*sched.Grant  // what containers got while the ledger had no leader, by placement: see wakeAlone
	died   map[string]time.Time     // see RecentDeaths
	runs   map[string]lastRun       // by container
	missed map[string]time.Time     // see claimMissed
	calls  map[string]call          // containers that were called from the line, by placement
	locked map[string]chan struct{} // by container, closed when it is unlocked: see lockContainer
}

// New returns the Runners of a host.
func New(c *create.Creator) *Runners {
	return &Runners{
		Host: c.Host, Cards: c.Cards, Images: c.Images, Networks: c.Networks, Objects: c.Objects, Ports: c.Ports, Creator: c,
		born: time.Now(), ended: make(chan struct{}, 1), rounds: rounds{byJob: map[string]*round{}},
		calls: map[string]call{}, alone: map[string]*sched.Grant{}, locked: map[string]chan struct{}{},
		died: map[string]time.Time{}, runs: map[string]lastRun{}, missed: map[string]time.Time{},
	}
}
