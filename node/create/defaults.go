package create

import (
	"encoding/json"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// findDefaults returns the lab's defaults for a placement, as far as this host can enforce them.
func (n *Creator) findDefaults(p *ledger.Placement) (d engine.DefaultLimits) {
	var milliCPU, memory int64
	n.Cfg.Log.View(func(l *ledger.Ledger) { milliCPU, memory = l.DefaultLimits(p, n.Cfg.ID) })

	lacks := n.MissingLimits()
	if !lacks.Quota {
		d.NanoCPUs = milliCPU * 1e6
	}
	if !lacks.Memory {
		d.Memory = memory
	}
	return d
}

// writeDefaults writes the lab's defaults into a body that has its grant.
func writeDefaults(body []byte, d engine.DefaultLimits) ([]byte, error) {
	if d == (engine.DefaultLimits{}) {
		return body, nil
	}
	var top, h host.Object
	var asked memoryLimits
	var labels map[string]string
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	if err := errors.Join(top.Get("HostConfig", &h), top.Get("HostConfig", &asked), top.Get("Labels", &labels)); err != nil {
		return nil, err
	}

	if d.NanoCPUs > 0 {
		removeCPUQuota(h)
		h.Set("NanoCpus", d.NanoCPUs)
	}
	if d.Memory > 0 {
		// Engines refuse a limit below the soft one, or above that on memory and swap together.
		d.Memory = max(d.Memory, asked.MemoryReservation)
		if asked.MemorySwap > 0 {
			d.Memory = min(d.Memory, asked.MemorySwap)
		}
		h.Set("Memory", d.Memory)
	}

	labels[engine.LabelDefaults] = d.String()
	top.Set("Labels", labels)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}
