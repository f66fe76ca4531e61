package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
)

// demand is what a container was created to get, whether it runs or not.
type demand struct {
	cores    []int
	nanoCPUs int64
	quota    int64
	period   int64
	memory   int64
	gpus     []string
	alias    string
	rules    []string // see Container.Rules
	restart  string   // see Container.Restart
	ports    []Port   // those with a fixed host port; the engine chooses the others at the start

	isMislisted bool // see Container
}

// demandOf returns the demand in an inspection. Nvidia reports whether a runtime is NVIDIA's.
func demandOf(in container.InspectResponse, nvidia func(runtime string) bool) (demand, error) {
	h := in.HostConfig
	cores, err := parseCPUs(h.CpusetCpus)
	if err != nil {
		return demand{}, err
	}
	gpus := gpusOf(in, nvidia)
	if aliasOf(h) != "" && in.Config != nil {
		gpus = slices.Sorted(slices.Values(VisibleGPUs(in.Config.Env).Names))
	}
	own := h.Resources
	if in.Config != nil {
		own = ownResources(own, in.Config.Labels)
	}

	return demand{
		cores:    cores,
		nanoCPUs: cpuLimit(own),
		quota:    h.CPUQuota,
		period:   h.CPUPeriod,
		memory:   own.Memory,
		gpus:     gpus,
		alias:    aliasOf(h),
		rules:    grantRulesOf(h),
		restart:  restartPolicy(h.RestartPolicy),
		ports:    portsAsked(h),
	}, nil
}

// restartPolicy returns a restart policy as the command line of Docker takes it, or "" for none.
func restartPolicy(p container.RestartPolicy) string {
	switch {
	case p.IsNone():
		return ""
	case p.MaximumRetryCount > 0:
		return fmt.Sprintf("%s:%d", p.Name, p.MaximumRetryCount)
	}
	return string(p.Name)
}

// cpuLimit returns the CPU limit in 10⁻⁹ CPUs, whichever of the two forms was used to set it.
func cpuLimit(r container.Resources) int64 {
	if r.NanoCPUs != 0 || r.CPUQuota <= 0 {
		return r.NanoCPUs
	}
	period := cmp.Or(r.CPUPeriod, 100_000) // the kernel's default, in µs
	return r.CPUQuota * 1_000_000_000 / period
}

// Publishes reports whether a container with this network mode can publish ports. With the mode
// host or none, engines ignore published ports. With the network of another container, they refuse
// them.
func Publishes(networkMode string) bool {
	mode := container.NetworkMode(networkMode)
	return !mode.IsHost() && !mode.IsNone() && !mode.IsContainer()
}

func portsAsked(h *container.HostConfig) []Port {
	var ports []Port
	if !Publishes(string(h.NetworkMode)) {
		return nil
	}
	for inside, outside := range h.PortBindings {
		for _, b := range outside {
			host, err := strconv.ParseUint(b.HostPort, 10, 16)
			if err != nil || host == 0 {
				continue
			}
			ports = append(ports, Port{uint16(host), uint16(inside.Int()), inside.Proto(), cmp.Or(b.HostIP, "0.0.0.0")})
		}
	}
	return sortPorts(ports)
}

func portsBound(list []container.Port) []Port {
	var ports []Port
	for _, p := range list {
		if p.PublicPort != 0 {
			ports = append(ports, Port{p.PublicPort, p.PrivatePort, p.Type, p.IP})
		}
	}
	return sortPorts(ports)
}

func sortPorts(ports []Port) []Port {
	slices.SortFunc(ports, func(a, b Port) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Proto, b.Proto),
			cmp.Compare(a.IP, b.IP), cmp.Compare(a.Container, b.Container))
	})
	return slices.Compact(ports)
}

// OwnName returns a container's name among those in an engine's list, or "". The others are links, such as /web/db.
func OwnName(names []string) string {
	for _, name := range names {
		if name = strings.TrimPrefix(name, "/"); !strings.Contains(name, "/") {
			return name
		}
	}
	return ""
}

// describe combines the list's entry of a container, which is current, with its demand. It copies
// the demand's slices because the cache shares them.
func describe(s container.Summary, d demand) Container {
	c := Container{
		ID: s.ID, Name: OwnName(s.Names), Image: s.Image, ImageID: s.ImageID, Created: time.Unix(s.Created, 0),
		Placement: s.Labels[LabelPlacement], Labels: s.Labels,
		Cores: slices.Clone(d.cores), NanoCPUs: d.nanoCPUs, CPUQuota: d.quota, CPUPeriod: d.period, Memory: d.memory,
		GPUs: slices.Clone(d.gpus), Alias: d.alias, Rules: slices.Clone(d.rules), Ports: slices.Clone(d.ports), Restart: d.restart,
	}
	if s.NetworkSettings != nil {
		c.Networks = slices.Sorted(maps.Keys(s.NetworkSettings.Networks))
		c.NetworkIDs = map[string]string{}
		for name, endpoint := range s.NetworkSettings.Networks {
			if endpoint != nil {
				c.NetworkIDs[name] = endpoint.NetworkID
			}
		}
	}
	switch s.State {
	case container.StateCreated:
		c.Fresh = true
	case container.StateExited:
		c.Running, c.IsMislisted = d.isMislisted, d.isMislisted
	case container.StateRunning, container.StatePaused:
		c.Running, c.Ports = true, portsBound(s.Ports)
	case container.StateRestarting: // its ports are free until it runs again: keep the requested ones
		c.Running = true
	}
	return c
}
