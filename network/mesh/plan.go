package mesh

import "net/netip"

// Plan is what a host should have. The zero Plan means no device, no namespace and no open port.
type Plan struct {
	// Plain sends VXLAN directly between the hosts, without WireGuard.
	Plain bool `json:"plain,omitempty"`
	// Port is the UDP port of every host, for WireGuard or for plain VXLAN.
	Port uint16 `json:"port,omitempty"`
	// Address is this host's address in the cluster.
	Address netip.Addr `json:"address,omitzero"`
	// Peers are the hosts that share a network with this one.
	Peers    []Peer    `json:"peers,omitempty"`
	Networks []Network `json:"networks,omitempty"`
}

// Peer is another host.
type Peer struct {
	Node    string     `json:"node"` // its ID
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
	Key     string     `json:"key"` // as in its Ability
}

// Network is a bridge of the engine that is joined with bridges on other hosts.
type Network struct {
	Name   string   `json:"name"`
	VNI    uint32   `json:"vni"`    // VXLAN's ID, from 1 to 2^24-1
	Bridge string   `json:"bridge"` // name of the engine's device
	Peers  []string `json:"peers"`  // node IDs
}

// Ability says how this host can take part.
type Ability struct {
	// Key is the host's public WireGuard key, in base64.
	Key string
	// Userspace says that the kernel has no WireGuard, so that the agent carries encrypted packets itself.
	Userspace bool
	// Unable says why the host cannot take part, and what would help. It is empty if it can.
	Unable string
}
