package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"

	"github.com/docker/docker/api/types/network"
)

// Network is a network of the engine.
type Network struct {
	ID, Name string
	// Subnets are its subnets, and Ranges those parts of them from which the engine gives out addresses.
	Subnets, Ranges []netip.Prefix
}

// ListNetworks returns the engine's networks.
func (e *Engine) ListNetworks(ctx context.Context) ([]Network, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	list, err := c.NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list networks: %w", err)
	}
	all := make([]Network, len(list))
	for i, n := range list {
		all[i] = Network{ID: n.ID, Name: n.Name}
		for _, config := range n.IPAM.Config {
			if subnet, err := netip.ParsePrefix(config.Subnet); err == nil {
				all[i].Subnets = append(all[i].Subnets, subnet.Masked())
			}
			if part, err := netip.ParsePrefix(config.IPRange); err == nil {
				all[i].Ranges = append(all[i].Ranges, part)
			}
		}
	}
	return all, nil
}

// BridgeName returns the name of the device of a bridge network whose options name none.
func BridgeName(networkID string) string { return "br-" + networkID[:min(len(networkID), 12)] }

// FindResolver returns the ID of a container's process, or 0 if it does not run, and the path of its
// resolv.conf, which the engine writes at the first start.
func (e *Engine) FindResolver(ctx context.Context, id string) (pid int, resolvConf string, err error) {
	text, err := e.Inspect(ctx, id)
	if err != nil {
		return 0, "", err
	}
	var in struct {
		ID, ResolvConfPath string
		State              struct{ Pid int }
	}
	if err := json.Unmarshal(text, &in); err != nil || in.ResolvConfPath != "" {
		return in.State.Pid, in.ResolvConfPath, err
	}
	root, err := e.rootDir(ctx)
	return in.State.Pid, filepath.Join(root, "containers", in.ID, "resolv.conf"), err
}

// rootDir returns the engine's data directory as [Engine.Capacity] last saw it.
func (e *Engine) rootDir(ctx context.Context) (string, error) {
	e.mu.Lock()
	dir := e.dataDir
	e.mu.Unlock()
	if dir != "" {
		return dir, nil
	}
	root, err := e.Root(ctx)
	return root.Dir, err
}

// WriteAddresses returns the body of a create with fixed addresses, by network. It adds no network to the body.
func WriteAddresses(body []byte, addresses map[string][]netip.Addr) ([]byte, error) {
	if len(addresses) == 0 {
		return body, nil
	}
	var top object
	var parts struct {
		NetworkingConfig struct{ EndpointsConfig object }
		HostConfig       struct{ NetworkMode string }
	}
	if err := errors.Join(json.Unmarshal(body, &top), json.Unmarshal(body, &parts)); err != nil {
		return nil, err
	}
	endpoints := parts.NetworkingConfig.EndpointsConfig
	if len(endpoints) == 0 {
		endpoints = object{parts.HostConfig.NetworkMode: json.RawMessage("{}")}
	}
	for name, endpoint := range endpoints {
		var err error
		if endpoints[name], err = WithAddresses(endpoint, addresses[name]); err != nil {
			return nil, err
		}
	}
	top["NetworkingConfig"] = encoded(map[string]any{"EndpointsConfig": endpoints})
	return json.Marshal(top)
}

// DropAddresses returns the body of a create without these fixed addresses, by network.
func DropAddresses(body []byte, addresses map[string][]netip.Addr) ([]byte, error) {
	var top object
	var parts struct {
		NetworkingConfig struct{ EndpointsConfig map[string]object }
	}
	if err := errors.Join(json.Unmarshal(body, &top), json.Unmarshal(body, &parts)); err != nil {
		return nil, err
	}
	for name, endpoint := range parts.NetworkingConfig.EndpointsConfig {
		var fixed object
		if json.Unmarshal(endpoint["IPAMConfig"], &fixed) != nil { // it has none
			continue
		}
		for _, a := range addresses[name] {
			delete(fixed, AddressField(a))
		}
		if endpoint["IPAMConfig"] = encoded(fixed); len(fixed) == 0 {
			delete(endpoint, "IPAMConfig")
		}
	}
	top["NetworkingConfig"] = encoded(parts.NetworkingConfig)
	return json.Marshal(top)
}

// WithAddresses returns the settings of an endpoint, which may be empty, with fixed addresses.
func WithAddresses(endpoint json.RawMessage, addresses []netip.Addr) (json.RawMessage, error) {
	if len(addresses) == 0 {
		return endpoint, nil
	}
	var settings object
	var old struct{ IPAMConfig object }
	if len(endpoint) > 0 {
		if err := errors.Join(json.Unmarshal(endpoint, &settings), json.Unmarshal(endpoint, &old)); err != nil {
			return nil, fmt.Errorf("read the settings of an endpoint: %w", err)
		}
	}
	if settings == nil {
		settings = object{}
	}
	if old.IPAMConfig == nil {
		old.IPAMConfig = object{}
	}
	for _, a := range addresses {
		old.IPAMConfig[AddressField(a)] = encoded(a)
	}
	settings["IPAMConfig"] = encoded(old.IPAMConfig)
	return encoded(settings), nil
}

// AddressField returns the field of an endpoint's IPAMConfig for an address.
func AddressField(a netip.Addr) string {
	if a.Is4() {
		return "IPv4Address"
	}
	return "IPv6Address"
}
