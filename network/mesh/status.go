package mesh

import (
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// Mode says what carries the packets.
type Mode string

// The modes.
const (
	None      Mode = "none"      // there is no tunnel, or it could not be set up
	Kernel    Mode = "kernel"    // the kernel's WireGuard
	Userspace Mode = "userspace" // wireguard-go in the agent
	Plain     Mode = "plain"     // VXLAN without encryption
)

// Status is what the last Apply has set up.
type Status struct {
	Mode  Mode         `json:"mode"`
	Port  uint16       `json:"port,omitempty"`
	MTU   MTUs         `json:"mtu,omitzero"`
	Peers []PeerStatus `json:"peers,omitempty"`
	// Error is the error of the last Apply, one cause in each line.
	Error string `json:"error,omitempty"`
}

// PeerStatus is a peer of the tunnel.
type PeerStatus struct {
	Node    string     `json:"node"`
	Name    string     `json:"name"`
	Address netip.Addr `json:"address"`
	// Handshake is the time of the last one. It is zero before the first, and in plain mode.
	Handshake time.Time `json:"handshake,omitzero"`
}

// Status does not wait for an Apply that is under way.
func (m *Mesh) Status() Status {
	m.mu.Lock()
	t, failure := m.tunnel, m.failure
	m.mu.Unlock()
	s := Status{Mode: None}
	if failure != nil {
		s.Error = failure.Error()
	}
	if t.layout == nil {
		return s
	}
	s.Mode, s.Port, s.MTU = t.mode, t.port, t.mtus
	handshakes := map[wgtypes.Key]time.Time{}
	if !t.plain {
		err := m.withWireGuard(func(wg wireGuard) error {
			d, err := wg.Device(tunnelName)
			if err != nil {
				return err
			}
			for _, p := range d.Peers {
				handshakes[p.PublicKey] = p.LastHandshakeTime
			}
			return nil
		})
		if err != nil && failure == nil {
			s.Error = "read WireGuard's state: " + err.Error()
		}
	}
	for _, p := range t.peers {
		s.Peers = append(s.Peers, PeerStatus{p.Node, p.Name, p.Address, handshakes[p.key]})
	}
	return s
}
