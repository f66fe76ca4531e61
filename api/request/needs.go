package request

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/system"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

// Abilities are the features that an engine has reported and that containers may need.
type Abilities struct {
	engine.MissingLimits
	Runtimes []string
	Plugins  system.PluginsInfo
	At       time.Time `json:"-"` // of the report
}

// AbilitiesOf reads the abilities from an engine's answer to /info.
func AbilitiesOf(info system.Info) Abilities {
	p := info.Plugins
	for _, names := range [][]string{p.Volume, p.Network, p.Authorization, p.Log} {
		slices.Sort(names) // equal engines must have equal abilities
	}
	return Abilities{MissingLimits: engine.LacksOf(info), Runtimes: slices.Sorted(maps.Keys(info.Runtimes)), Plugins: p, At: time.Now()}
}

// Need is a feature that a container, a network or a volume needs of its host's engine.
type Need struct {
	Met   func(*Abilities) bool
	Words string // complete "h1 does not meet the need for …"
	// EngineRefuses means that an engine without the feature refuses the request, with the best
	// explanation. So if no engine has the feature, any host may get the request.
	EngineRefuses bool
	// Plugin is the name of a plugin that also meets the need if a host has its files; may be empty.
	Plugin string
}

// LimitNeeds returns what an engine needs in order to keep a container to its limits.
func LimitNeeds(r *sched.Request) (needs []Need) {
	if r.Pinned() > 0 {
		needs = append(needs, Need{func(can *Abilities) bool { return !can.Pins }, "the cgroup controller cpuset, by which cores are pinned", false, ""})
	} else if r.MilliCPU > 0 {
		needs = append(needs, Need{func(can *Abilities) bool { return !can.Quota }, "the cgroup controller cpu, which limits a container to a part of the cores", false, ""})
	}
	if r.Memory > 0 {
		needs = append(needs, Need{func(can *Abilities) bool { return !can.Memory }, "the cgroup controller memory, which enforces memory limits", false, ""})
	}
	return needs
}

// Needs returns what the container's runtime and drivers need of an engine. With GPUs the runtime
// does not count: the host that has the GPUs chooses its own.
func (spec *Spec) Needs(gpus bool) (needs []Need) {
	h := &spec.HostConfig
	if h.Runtime != "" && !gpus {
		needs = append(needs, Need{func(can *Abilities) bool { return slices.Contains(can.Runtimes, h.Runtime) }, "runtime " + h.Runtime, true, ""})
	}
	if driver := h.LogConfig.Type; driver != "" && driver != "json-file" {
		needs = append(needs, Need{func(can *Abilities) bool { return hasDriver(can.Plugins.Log, driver) }, "log driver " + driver, true, ""})
	}
	drivers := []string{h.VolumeDriver}
	for _, m := range h.Mounts {
		drivers = append(drivers, m.VolumeOptions.DriverConfig.Name)
	}
	for _, driver := range drivers {
		needs = append(needs, driverNeeds(ledger.Volume, driver)...)
	}
	return needs
}

// driverNeeds returns what the driver of a network or a volume needs of an engine.
func driverNeeds(kind ledger.Kind, driver string) []Need {
	if slices.Contains([]string{"", "local", "bridge"}, driver) { // every engine has these
		return nil
	}
	return []Need{{func(can *Abilities) bool {
		if kind == ledger.Network {
			return hasDriver(can.Plugins.Network, driver)
		}
		return hasDriver(can.Plugins.Volume, driver)
	}, string(kind) + " driver " + driver, true, driver}}
}

// hasDriver reports whether an engine's list of drivers has this one. It lists plugins with their tags.
func hasDriver(list []string, driver string) bool {
	return slices.Contains(list, driver) || slices.Contains(list, driver+":latest")
}

// Needs returns what the drivers of a network or a volume need of an engine.
func (s *spec) Needs(kind ledger.Kind) []Need {
	needs := driverNeeds(kind, s.Driver)
	if driver := s.IPAM.Driver; !slices.Contains([]string{"", "default", "null"}, driver) { // engines do not list these drivers
		needs = append(needs, Need{func(*Abilities) bool { return false }, "IPAM driver " + driver, true, driver})
	}
	return needs
}

// DependsOnEngine reports whether the body of a create asks for something that one engine may refuse and
// another accept, for its setup, its version, its kernel or its files.
func DependsOnEngine(body []byte) bool {
	var asked struct{ HostConfig container.HostConfig }
	if json.Unmarshal(body, &asked) != nil {
		return false
	}
	h := &asked.HostConfig
	words := h.Runtime + h.VolumeDriver + h.LogConfig.Type + h.CgroupParent + string(h.CgroupnsMode) + string(h.UsernsMode)
	entries := len(h.LogConfig.Config) + len(h.StorageOpt) + len(h.Mounts) + len(h.SecurityOpt) + len(h.Sysctls) + len(h.CapAdd) + len(h.Annotations)
	ofHost := h.Privileged || h.NetworkMode.IsHost() || h.PidMode.IsHost() // an engine with userns-remap refuses these
	return words != "" || entries > 0 || ofHost || h.CPURealtimePeriod != 0 || h.CPURealtimeRuntime != 0
}
