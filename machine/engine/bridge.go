package engine

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
)

// The engine holds up the inspection of a container until its start is over. The questions in this file are answered before.

// DefaultBridge is the network "bridge". It is zero for an engine without one.
type DefaultBridge struct {
	Device  string
	Subnets []netip.Prefix
	// Holders are on it now, by their IPv4 addresses.
	Holders map[netip.Addr]Holder
}

// Holder is a container or a build step with its addresses on the default network.
type Holder struct {
	ID        string
	Addresses []netip.Addr
}

// DefaultBridge returns the engine's default network as it is now.
func (e *Engine) DefaultBridge(ctx context.Context) (b DefaultBridge, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return b, err
	}
	in, err := c.NetworkInspect(ctx, "bridge", network.InspectOptions{})
	if IsNotFound(err) {
		return b, nil
	}
	if err != nil {
		return b, fmt.Errorf("inspect the default network: %w", err)
	}

	b = DefaultBridge{Device: in.Options["com.docker.network.bridge.name"], Holders: map[netip.Addr]Holder{}}
	for _, config := range in.IPAM.Config {
		if subnet, err := netip.ParsePrefix(config.Subnet); err == nil {
			b.Subnets = append(b.Subnets, subnet.Masked())
		}
	}
	for id, at := range in.Containers {
		h := Holder{ID: id}
		for _, text := range []string{at.IPv4Address, at.IPv6Address} {
			if address, err := netip.ParsePrefix(text); err == nil {
				h.Addresses = append(h.Addresses, address.Addr())
			}
		}
		if isJoined := !strings.HasPrefix(id, "ep-"); isJoined && len(h.Addresses) > 0 {
			b.Holders[h.Addresses[0]] = h
		}
	}
	return b, nil
}

// Tenant is a container or a build step that may be on the default network.
type Tenant struct {
	// Placement is the value of [LabelPlacement], which may come from the image.
	Placement   string
	IsOnBridge  bool
	IsBuildStep bool
}

// Tenant describes a container, or one of [DefaultBridge.Holders].
func (e *Engine) Tenant(ctx context.Context, id string) (t Tenant, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return t, err
	}
	list, err := c.ContainerList(ctx, container.ListOptions{All: true, Filters: filters.NewArgs(filters.Arg("id", id))})
	if err != nil {
		return t, fmt.Errorf("look for container %s: %w", id, err)
	}
	if len(list) == 0 { // a step of BuildKit is no container
		return Tenant{IsBuildStep: true}, nil
	}

	has := list[0]
	t.Placement = has.Labels[LabelPlacement]
	t.IsOnBridge = has.NetworkSettings != nil && has.NetworkSettings.Networks["bridge"] != nil

	// The classic builder makes containers of an image's ID, without a log.
	if strings.HasPrefix(has.Image, "sha256:") {
		in, err := c.ContainerInspect(ctx, id)
		if err != nil {
			return t, fmt.Errorf("inspect container %s: %w", id, err)
		}
		t.IsBuildStep = in.HostConfig.LogConfig.Type == "none"
	}
	return t, nil
}
