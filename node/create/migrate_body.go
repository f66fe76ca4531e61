package create

import (
	"encoding/json"
	"errors"
	"fmt"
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
			Runtime, UTSMode, NetworkMode string
			memoryLimits
		}
	}
	if err := errors.Join(json.Unmarshal(inspection, &was), json.Unmarshal(body, &top)); err != nil {
		return nil, err
	}
	// Unlike the inspection, the body lacks the lab's defaults.
	if err := errors.Join(top.Get("HostConfig", &h), top.Get("HostConfig", &was.HostConfig.memoryLimits), top.Get("Labels", &labels), top.Get("Env", &env)); err != nil {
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
		removeCPUQuota(h)
	}
	if p.Request.Memory != before.Request.Memory {
		had.resize(h, p.Request.Memory)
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

func resizedLabel(p *ledger.Placement) string { return fmt.Sprint(p.ID, ":", p.Job.Resizes) }

// HasOldSize reports whether a member was resized since the creation of its container, which has this [engine.LabelResized].
func HasOldSize(p *ledger.Placement, label string) bool {
	return p.WasResized() && label != resizedLabel(p)
}

// writeNewSize replaces what [WriteGrant] would leave of an earlier size in the body of a resized member.
func writeNewSize(body []byte, p *ledger.Placement) ([]byte, error) {
	var top, h host.Object
	var had memoryLimits
	var runtime string
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	labels := map[string]string{}
	if err := errors.Join(top.Get("HostConfig", &h), top.Get("HostConfig", &had), top.Get("Labels", &labels)); err != nil {
		return nil, err
	}
	if h == nil {
		h = host.Object{}
	}
	removeCPUQuota(h)
	h.Remove("CpusetCpus")
	had.resize(h, p.Request.Memory)
	if h.Get("Runtime", &runtime) == nil && engine.ByNVIDIA(runtime) && !p.WantsGPUs() { // this host may lack that runtime
		h.Remove("Runtime")
	}
	if p.Type == "" {
		delete(labels, protocol.LabelType)
	}
	labels[engine.LabelResized] = resizedLabel(p)
	top.Set("Labels", labels)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}

func removeCPUQuota(h host.Object) {
	for _, quota := range []string{"NanoCpus", "CpuQuota", "CpuPeriod"} {
		h.Remove(quota)
	}
}

// memoryLimits has the fields of a HostConfig that depend on the memory limit.
type memoryLimits struct{ Memory, MemorySwap, MemoryReservation, ShmSize int64 }

// resize writes the fields into a HostConfig as they must be with another limit.
func (had memoryLimits) resize(h host.Object, memory int64) {
	h.Set("Memory", memory)
	// The usual size of /dev/shm follows the memory. Any other size is the user's choice, and stays.
	if engine.IsUsualSharedMemory(had.ShmSize, had.Memory) {
		h.Set("ShmSize", engine.SizeSharedMemory(memory))
	}
	h.Set("MemorySwap", resizeSwap(had.Memory, had.MemorySwap, memory))
	if memory > 0 {
		h.Set("MemoryReservation", min(had.MemoryReservation, memory))
	}
}

// resizeSwap returns the limit on memory and swap together for another limit on memory. 0 leaves it to the engine, which
// allows as much swap as memory.
func resizeSwap(memory, both, now int64) int64 {
	switch {
	case both < 0:
		return both
	case now == 0, both == 0, both == 2*memory:
		return 0
	case both < 2*memory: // more swap than memory needs a right
		return now + min(both-memory, now)
	}
	return now + both - memory
}
