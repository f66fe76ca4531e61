package mesh

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"ddocker/internal/clock"
)

// wireGuard is the kernel's WireGuard or wireguard-go, with the methods of [wgctrl.Client].
type wireGuard interface {
	Device(name string) (*wgtypes.Device, error)
	ConfigureDevice(name string, c wgtypes.Config) error
}

func (m *Mesh) withWireGuard(f func(wireGuard) error) error {
	if u := m.userspace.Load(); u != nil {
		return f(u)
	}
	// The kernel looks for the device in the namespace of the netlink socket.
	return m.namespace.run(func() error {
		c, err := wgctrl.New()
		if err != nil {
			return err
		}
		defer c.Close()
		return f(c)
	})
}

// configureWireGuard returns the peers that may have no session with this host, and those that get no keepalives yet.
func (w *work) configureWireGuard(t tunnel) (strangers, quiet []peer, err error) {
	if u := w.userspace.Load(); u != nil {
		u.tun.setMTU(t.mtus.Tunnel)
	}
	err = w.step("configure WireGuard", func() error {
		return w.withWireGuard(func(wg wireGuard) error {
			have, err := wg.Device(tunnelName)
			if err != nil {
				return fmt.Errorf("read its settings: %w", err)
			}
			quiet = t.findQuiet(have)
			var c wgtypes.Config
			if c, strangers = t.compare(have, w.key); c.PrivateKey == nil && c.ListenPort == nil && len(c.Peers) == 0 {
				return nil
			}
			return wg.ConfigureDevice(tunnelName, c)
		})
	})
	return strangers, quiet, err
}

// keepaliveEvery is shorter than the 30 s for which Linux remembers a flow of UDP that had no answer.
const keepaliveEvery = 25 * time.Second

func (l *layout) findQuiet(have *wgtypes.Device) []peer {
	kept := map[wgtypes.Key]bool{}
	for _, p := range have.Peers {
		kept[p.PublicKey] = p.PersistentKeepaliveInterval == keepaliveEvery
	}
	return slices.DeleteFunc(slices.Clone(l.peers), func(p peer) bool { return kept[p.key] })
}

// keepAlive makes an idle tunnel send. A firewall that lets only answers in, as ufw does, passes the packets of two
// hosts that greet each other. Without keepalives it would close minutes after the probe has succeeded.
//
// It must follow the greeting, because it starts a handshake, too.
func (w *work) keepAlive(peers []peer) error {
	if len(peers) == 0 {
		return nil
	}
	var c wgtypes.Config
	for _, p := range peers {
		c.Peers = append(c.Peers, wgtypes.PeerConfig{PublicKey: p.key, PersistentKeepaliveInterval: new(keepaliveEvery)})
	}
	return w.step("turn WireGuard's keepalives on", func() error {
		return w.withWireGuard(func(wg wireGuard) error { return wg.ConfigureDevice(tunnelName, c) })
	})
}

// compare returns what must change in a device, and the peers that this concerns. Other peers are
// left out, so they keep their sessions.
func (l *layout) compare(have *wgtypes.Device, key wgtypes.Key) (c wgtypes.Config, concerned []peer) {
	if have.PublicKey != key.PublicKey() {
		c.PrivateKey = &key
	}
	if have.ListenPort != int(l.port) {
		c.ListenPort = new(int(l.port))
	}
	unwanted := make(map[wgtypes.Key]wgtypes.Peer, len(have.Peers))
	for _, p := range have.Peers {
		unwanted[p.PublicKey] = p
	}
	for _, p := range l.peers {
		old := unwanted[p.key]
		delete(unwanted, p.key)
		endpoint, allowed := net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.Address, l.port)), toIPNet(l.inner(p.Address), 32)
		sameAllowed := len(old.AllowedIPs) == 1 && old.AllowedIPs[0].String() == allowed.String()
		same := sameAllowed && old.Endpoint.String() == endpoint.String()
		if !same {
			// WireGuard follows a peer that sends from another of its addresses. Replacing the allowed
			// address as well would then lose packets.
			change := wgtypes.PeerConfig{PublicKey: p.key, Endpoint: endpoint}
			if !sameAllowed {
				change.ReplaceAllowedIPs, change.AllowedIPs = true, []net.IPNet{*allowed}
			}
			c.Peers = append(c.Peers, change)
		}
		if !sameAllowed || c.PrivateKey != nil || c.ListenPort != nil {
			concerned = append(concerned, p)
		}
	}
	for _, p := range have.Peers {
		if _, ok := unwanted[p.PublicKey]; ok {
			c.Peers = append(c.Peers, wgtypes.PeerConfig{PublicKey: p.PublicKey, Remove: true})
		}
	}
	return c, concerned
}

// greet starts a handshake with each peer. Otherwise a peer would use its session with an earlier
// wireguard-go for 15 s, or wait 5 s to repeat a handshake that came before this host knew it.
//
// Two handshakes that cross both fail, and two hosts get their plans at the same moment. So the one
// with the higher key waits a little.
func (w *work) greet(l *layout, peers []peer) {
	own := w.key.PublicKey()
	var first, second []netip.Addr
	for _, p := range peers {
		if bytes.Compare(own[:], p.key[:]) < 0 {
			first = append(first, l.inner(p.Address))
		} else {
			second = append(second, l.inner(p.Address))
		}
	}
	w.sendEchoes(first)
	if len(second) > 0 && clock.Sleep(w.ctx, 50*time.Millisecond) {
		w.sendEchoes(second)
	}
}

// untangle starts a handshake with a node that was heard but has no session.
//
// After two handshakes have crossed, both hosts wait 5 s, so on a slow link or busy machines they cross again and again.
// Recreating the peer ends only this host's wait. It also resets the peer's counters, so a silent node is not recreated twice.
func (m *Mesh) untangle(node string) error {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	default: // if probes of many silent peers queued here, they would delay each other and Apply
		return nil
	}

	t := m.tunnel // it changes only with the turn
	if t.layout == nil || t.plain {
		return nil
	}
	at := slices.IndexFunc(t.peers, func(p peer) bool { return p.Node == node })
	if at < 0 {
		return nil
	}
	key := t.peers[at].key

	return m.withWireGuard(func(wg wireGuard) error {
		have, err := wg.Device(tunnelName)
		if err != nil {
			return err
		}
		for _, p := range have.Peers {
			isHeard, hasSession := p.ReceiveBytes > 0, time.Since(p.LastHandshakeTime) < device.RejectAfterTime
			if p.PublicKey == key && isHeard && !hasSession {
				// The keepalives start the handshake.
				again := wgtypes.PeerConfig{PublicKey: key, Endpoint: p.Endpoint, AllowedIPs: p.AllowedIPs, PersistentKeepaliveInterval: new(keepaliveEvery)}
				return wg.ConfigureDevice(tunnelName, wgtypes.Config{Peers: []wgtypes.PeerConfig{{PublicKey: key, Remove: true}, again}})
			}
		}
		return nil
	})
}
