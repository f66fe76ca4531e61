package link

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"ddocker/internal/socket"
	"ddocker/network/relay"
)

// Network is how the agent listens and connects. It is the machine's own network, or in tests one
// in memory.
type Network = relay.Network

// DefaultPort is the port of an agent for TCP and UDP, unless the user sets another one.
const DefaultPort = "7722"

// WithPort returns host with the default port, unless it has a port.
func WithPort(host string) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	return net.JoinHostPort(host, DefaultPort)
}

// realNetwork is the machine's own network. It does not set TCP_USER_TIMEOUT: the kernel would then
// close the connection to a program that reads nothing for a while, as if its machine were dead.
type realNetwork struct{ KeepAlive net.KeepAliveConfig }

// NodeNetwork returns the network for connections to nodes and clients. An idle connection is
// closed after five lost keepalive probes in a row. The kernel sends no probes while data is
// unacknowledged: if a machine dies then, membership.CloseDead closes the connection.
func NodeNetwork() nodeNetwork {
	return nodeNetwork{realNetwork{net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 3 * time.Second, Count: 5}}}
}

// nodeNetwork has direct sockets. Relays need package net's own, between which it splices.
type nodeNetwork struct{ realNetwork }

func (n nodeNetwork) Listen(addr string) (net.Listener, error) {
	ln, err := n.realNetwork.Listen(addr)
	return socket.Listener{Listener: ln}, err
}

func (n nodeNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.realNetwork.Dial(ctx, addr)
	return socket.Direct(c), err
}

// RelayNetwork returns the network for connections to published ports. They belong to users, so it
// allows much longer interruptions.
func RelayNetwork() realNetwork {
	return realNetwork{net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 9}}
}

func (n realNetwork) Listen(addr string) (net.Listener, error) {
	l := net.ListenConfig{KeepAliveConfig: n.KeepAlive}
	return l.Listen(context.Background(), "tcp", addr)
}

func (realNetwork) ListenPacket(addr string) (net.PacketConn, error) {
	return net.ListenPacket("udp", addr)
}

func (n realNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: n.KeepAlive}
	return d.DialContext(ctx, "tcp", addr)
}

func (realNetwork) DialPacket(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "udp", addr)
}

// DialTimeout limits how long it may take to connect to a node, including the TLS handshake.
const DialTimeout = 3 * time.Second

// DialTLS connects to the node at addr. All its errors are dial errors, which tell the caller that
// the node has received no request.
func DialTLS(ctx context.Context, n Network, addr string, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	raw, err := n.Dial(ctx, addr)
	if err != nil {
		return nil, asDial(err)
	}
	c := tls.Client(raw, config)
	if err := c.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, asDial(err)
	}
	return c, nil
}

// asDial returns err as a dial error.
func asDial(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return err
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: err}
}
