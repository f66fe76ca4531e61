// Package create makes the first container of a placement, and writes a grant into what the engine has: cores, GPUs, ports
// and networks. Package runner uses it to prepare each start, and to recreate a container.
package create

import (
	"sync/atomic"

	"ddocker/machine/dataset"
	"ddocker/machine/engine"
	"ddocker/node/datasets"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/networks"
	"ddocker/node/objects"
	"ddocker/node/ports"
)

// Creator gives the containers of this host what the ledger has granted them.
type Creator struct {
	*host.Host
	GPUs      *gpus.Inventory
	Images    *images.Images
	Datasets  *datasets.Datasets
	DataLinks *dataset.Links
	Networks  *networks.Networks
	Objects   *objects.Objects
	Ports     *ports.Ports

	pinning host.Mutex // held while containers are moved off pinned cores
	starts  starts

	lastImage atomic.Pointer[knownImage]

	// Host.Mu guards the fields below.
	confirming *confirmations       // the newest
	listed     map[string]string    // see SettleDevices
	seen       map[string]firstSeen // reservations without a container; nil before the first reconciliation
	GivingUp   map[string]bool      // placements that the last reconciliation releases, or tries to
	lacks      engine.MissingLimits // limits that this engine cannot enforce, as last reported
}

// New returns the Creator of a host.
func New(c *gpus.Inventory, i *images.Images, d *datasets.Datasets, o *objects.Objects, p *ports.Ports) *Creator {
	return &Creator{
		Host: o.Host, GPUs: c, Images: i, Datasets: d, Networks: o.Networks, Objects: o, Ports: p,
		DataLinks: dataset.NewLinks(o.Host.Cfg.Datasets),
		pinning:   make(host.Mutex, 1), starts: starts{trying: make(host.Mutex, 1)}, listed: map[string]string{},
	}
}
