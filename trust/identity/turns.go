package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"

	"ddocker/internal/socket"
)

// turns lets one handshake at a time do its arithmetic. After an overload all nodes connect to the
// voters at once, and the voters' own connections, without which there is no leader, would time out
// among them. The newest handshake goes first, because its client will still wait when it is done.
type turns struct {
	mu      sync.Mutex // guards the fields below
	taken   bool
	waiting []chan struct{}
}

// take waits for the turn. Unless it fails, the caller must call pass.
func (t *turns) take(ctx context.Context) error {
	mine := make(chan struct{})
	t.mu.Lock()
	if t.taken {
		t.waiting = append(t.waiting, mine)
	} else {
		t.taken = true
		close(mine)
	}
	t.mu.Unlock()
	select {
	case <-mine:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	at := slices.Index(t.waiting, mine)
	if at >= 0 {
		t.waiting = slices.Delete(t.waiting, at, at+1)
	}
	t.mu.Unlock()
	if at < 0 { // the turn came at the same moment
		t.pass()
	}
	return ctx.Err()
}

func (t *turns) pass() {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := len(t.waiting) - 1
	if t.taken = last >= 0; t.taken {
		close(t.waiting[last])
		t.waiting = t.waiting[:last]
	}
}

var errClientGone = errors.New("the client has not waited for the answer")

// awaitTurn is called between a client's first message and the arithmetic for the answer. Raft needs
// no turn.
func (p *Port) awaitTurn(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c := hello.Conn.(*portConn)
	if !slices.Contains(hello.SupportedProtos, ProtoRaft) {
		if err := p.turns.take(hello.Context()); err != nil {
			return nil, err
		}
		c.hasTurn.Store(true)
	}
	if socket.Gone(c) {
		return nil, errClientGone
	}
	return nil, nil
}

// Write ends the connection's turn first, so that no client can keep it.
func (g *portConn) Write(p []byte) (int, error) {
	g.endTurn()
	return g.Conn.Write(p)
}

func (g *portConn) endTurn() {
	if g.hasTurn.Swap(false) {
		g.port.turns.pass()
	}
}
