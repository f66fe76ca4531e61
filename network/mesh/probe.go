package mesh

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"ddocker/internal/clock"
)

const (
	probeInterval = 200 * time.Millisecond
	// untangleChance is how likely an unanswered ping makes a probe look for handshakes that have crossed. At fixed times, two
	// hosts that probe each other could repeat the crossing.
	untangleChance = 0.2
	// answerLife is how long an answer counts for further calls of Probe.
	answerLife = 10 * time.Second
)

// path is all that an answer depends on, besides the mode.
type path struct {
	from netip.AddrPort
	to   Peer
}

// Probe returns nil once a ping has crossed the plan's UDP port to the peer and back. The peer's
// kernel answers; only with wireguard-go must its agent run. Probe repeats until ctx ends, also while
// Apply has not set up that peer. If pings were sent, the error is then a [NoAnswerError].
func (m *Mesh) Probe(ctx context.Context, node string) error { return m.probe(ctx, node, false) }

// ProbeAgain is Probe for which no earlier answer counts.
func (m *Mesh) ProbeAgain(ctx context.Context, node string) error {
	m.mu.Lock()
	maps.DeleteFunc(m.answered, func(way path, _ time.Time) bool { return way.to.Node == node })
	m.mu.Unlock()
	return m.Probe(ctx, node)
}

// ProbeMTU is Probe with packets that fill the link's MTU, and always sends one. If it fails where
// Probe succeeds, something on the way drops large packets.
func (m *Mesh) ProbeMTU(ctx context.Context, node string) error { return m.probe(ctx, node, true) }

func (m *Mesh) probe(ctx context.Context, node string, full bool) error {
	token := []byte(rand.Text()) // the same in each round, so that a late answer counts
	for {
		next := time.Now().Add(probeInterval)
		err := m.probeOnce(ctx, node, token, full, next)
		if err == nil || !clock.Sleep(ctx, time.Until(next)) || ctx.Err() != nil {
			return err
		}
		if mathrand.Float64() < untangleChance {
			if err := m.untangle(node); err != nil {
				m.log.Debug("cannot repeat a handshake", "node", node, "error", err)
			}
		}
	}
}

func (m *Mesh) probeOnce(ctx context.Context, node string, token []byte, full bool, deadline time.Time) error {
	m.mu.Lock()
	t, failure := m.tunnel, m.failure
	m.mu.Unlock()
	if t.layout == nil {
		return errors.Join(errNoNamespace, failure)
	}
	i := slices.IndexFunc(t.peers, func(p peer) bool { return p.Node == node })
	if i < 0 {
		return errors.Join(fmt.Errorf("the tunnel does not lead to node %s", node), failure)
	}
	way := path{netip.AddrPortFrom(t.address, t.port), t.peers[i].Peer}
	to := t.inner(way.to.Address)
	noAnswer := &NoAnswerError{Peer: way.to, Port: t.port}
	if full {
		headers := ipv4.HeaderLen + 8
		if to.Is6() {
			headers = ipv6.HeaderLen + 8
		}
		token = append(slices.Clip(token), make([]byte, max(0, t.mtus.Tunnel-headers-len(token)))...)
		noAnswer.LinkMTU = t.mtus.Link
	} else if m.hasAnswered(way) {
		return nil
	}

	p, err := m.openPinger(to)
	if err != nil {
		return err
	}
	defer p.Close()
	p.SetDeadline(deadline)
	defer context.AfterFunc(ctx, func() { p.SetDeadline(time.Now()) })()
	if err = p.send(to, token); err == nil {
		err = p.await(to, token)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return noAnswer
	} else if err != nil {
		return fmt.Errorf("%w: %w", noAnswer, err)
	}
	m.noteAnswer(way)
	return nil
}

func (m *Mesh) hasAnswered(way path) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.answered[way]) < answerLife
}

func (m *Mesh) noteAnswer(way path) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.answered, func(_ path, at time.Time) bool { return time.Since(at) >= answerLife })
	m.answered[way] = time.Now()
}

// sendEchoes pings without waiting for answers. A failure only delays a handshake.
func (m *Mesh) sendEchoes(to []netip.Addr) {
	if len(to) == 0 {
		return
	}
	p, err := m.openPinger(to[0])
	if err == nil {
		defer p.Close()
		p.SetDeadline(time.Now().Add(time.Second))
		for _, address := range to {
			err = errors.Join(err, p.send(address, nil))
		}
	}
	if err != nil {
		m.log.Debug("cannot greet peers", "error", err)
	}
}

// pinger is an ICMP socket.
type pinger struct {
	*net.IPConn
	request, reply icmp.Type
}

// openPinger opens a socket in the tunnel's namespace, where no firewall of the host sees it.
func (m *Mesh) openPinger(family netip.Addr) (p *pinger, err error) {
	err = m.namespace.run(func() (err error) {
		p, err = newPinger(family)
		return err
	})
	return p, err
}

// newPinger opens a socket for the family of an address.
func newPinger(family netip.Addr) (_ *pinger, err error) {
	network, p := "ip4:1", &pinger{request: ipv4.ICMPTypeEcho, reply: ipv4.ICMPTypeEchoReply}
	if family.Is6() {
		network, p = "ip6:58", &pinger{request: ipv6.ICMPTypeEchoRequest, reply: ipv6.ICMPTypeEchoReply}
	}
	p.IPConn, err = net.ListenIP(network, nil)
	return p, err
}

// Ping returns nil once a machine has answered a ping outside the tunnel. It repeats until ctx ends.
func Ping(ctx context.Context, to netip.Addr) error {
	p, err := newPinger(to)
	if err != nil {
		return err
	}
	defer p.Close()
	defer context.AfterFunc(ctx, func() { p.Close() })()
	token := []byte(rand.Text())
	for {
		p.SetDeadline(time.Now().Add(probeInterval))
		if err := p.send(to, token); err != nil {
			return err
		}
		if err := p.await(to, token); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

func (p *pinger) send(to netip.Addr, data []byte) error {
	packet, err := (&icmp.Message{Type: p.request, Body: &icmp.Echo{Data: data}}).Marshal(nil)
	if err == nil {
		_, err = p.WriteToIP(packet, &net.IPAddr{IP: to.AsSlice()})
	}
	return err
}

func (p *pinger) await(from netip.Addr, data []byte) error {
	buf := make([]byte, len(data)+128)
	for {
		n, sender, err := p.ReadFromIP(buf)
		if err != nil {
			return err
		}
		message, err := icmp.ParseMessage(p.reply.Protocol(), buf[:n])
		if err != nil || message.Type != p.reply || toAddr(sender.IP) != from {
			continue
		}
		if echo, ok := message.Body.(*icmp.Echo); ok && bytes.Equal(echo.Data, data) {
			return nil
		}
	}
}
