package create

import (
	"encoding/json"
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/protocol"
)

// ArrivalBody returns the body that recreates the inspected container for a migration that has switched, without its grant.
func ArrivalBody(inspection []byte, p *ledger.Placement) ([]byte, error) {
	body, err := RebuildBody(inspection, p, p.Source() == p.Node)
	if err != nil {
		return nil, err
	}
	var top, h host.Object
	var labels map[string]string
	var env []string
	var was struct {
		Config     struct{ Hostname string }
		HostConfig struct {
			Runtime, UTSMode, NetworkMode         string
			Memory, MemorySwap, MemoryReservation int64
			ShmSize                               int64
		}
	}
	if err := errors.Join(json.Unmarshal(inspection, &was), json.Unmarshal(body, &top)); err != nil {
		return nil, err
	}
	if err := errors.Join(top.Get("HostConfig", &h), top.Get("Labels", &labels), top.Get("Env", &env)); err != nil {
		return nil, err
	}
	switch {
	case p.Source() == p.Node, was.HostConfig.UTSMode == "host":
	case was.HostConfig.NetworkMode == "host": // it has got the name of its old host
		top.Remove("Hostname")
	default:
		top.Set("Hostname", was.Config.Hostname) // programs write it into their files
	}
	before, had := &p.Migration.Other, &was.HostConfig
	if had.Runtime == "runc" || engine.ByNVIDIA(had.Runtime) { // the old host has chosen it
		h.Remove("Runtime")
	}
	if len(before.Place.GPUs) > 0 {
		top.Set("Env", slices.DeleteFunc(env, images.IsVisibleDevices))
	}
	if before.Request.MilliCPU != p.Request.MilliCPU || !before.Request.Cores.Equal(p.Request.Cores) {
		for _, quota := range []string{"NanoCpus", "CpuQuota", "CpuPeriod"} {
			h.Remove(quota)
		}
	}
	if memory := p.Request.Memory; memory != before.Request.Memory {
		h.Set("Memory", memory)
		if engine.IsUsualSharedMemory(had.ShmSize, had.Memory) {
			h.Set("ShmSize", engine.SizeSharedMemory(memory))
		}
		h.Set("MemorySwap", resizeSwap(had.Memory, had.MemorySwap, memory))
		if memory > 0 {
			h.Set("MemoryReservation", min(had.MemoryReservation, memory))
		}
	}
	if p.Type != before.Type {
		if labels[protocol.LabelType] = p.Type; p.Type == "" {
			delete(labels, protocol.LabelType)
		}
	}
	top.Set("Labels", labels)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}

// resizeSwap returns the limit on memory and swap together for another limit on memory. 0 leaves it to the engine, which
// allows as much swap as memory.
func resizeSwap(memory, both, now int64) int64 {
	switch {
	case both < 0:
		return both
	case now == 0, both == 0, both == 2*memory:
		return 0
	}
	return now + both - memory
}
