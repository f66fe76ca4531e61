package link

import (
	"context"
	"crypto/tls"
	"net"

	"ddocker/trust/identity"
)

// RPCListener returns the connections of other nodes as links. net/http would close a *tls.Conn
// whose protocol it does not know, but it accepts a link.
type RPCListener struct{ net.Listener }

// Accept waits for the next connection.
func (l RPCListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newLink(c, false)
}

// peerKey is the context key of the [identity.Peer] that sent a request.
type peerKey struct{}

// WithCaller returns ctx with the identity of the other end of a connection, for [CallerNode] and
// [Caller]. It is determined once for all requests on the connection. If the certificate
// expires later, the connection stays open. If the node is removed, the connection is closed.
func (a *Links) WithCaller(ctx context.Context, c net.Conn) context.Context {
	secure, ok := c.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return ctx
	}
	state := secure.ConnectionState()
	var peer identity.Peer
	peer.Node, _ = a.ID.PeerID(&state)
	peer.Key, _ = identity.PeerKey(&state)
	return context.WithValue(ctx, peerKey{}, peer)
}

// CallerNode returns the ID of the node that sent the request with this context, or "" if the client is
// not a node.
func CallerNode(ctx context.Context) string { return Caller(ctx).Node }

// Caller returns the identity of the client that sent the request with this context. It is
// empty for clients of the unix socket.
func Caller(ctx context.Context) identity.Peer {
	peer, _ := ctx.Value(peerKey{}).(identity.Peer)
	return peer
}
