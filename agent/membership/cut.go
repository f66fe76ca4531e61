package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/trust/identity"
)

// leaveGrace is how long other nodes still answer a node that has left: it has to learn that its
// removal is committed.
const leaveGrace = 2 * time.Second

// CheckPeer returns the reason why this node refuses connections with another one, or nil. Key is the
// key that the other node has shown, or "". The error is never a [*Departure] or [*link.RefusedError]:
// those would say that this node itself is out of the cluster.
func (a *Membership) CheckPeer(node, key string) (err error) {
	a.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(node); n != nil && n.Key != "" && key != "" && n.Key != key {
			err = fmt.Errorf("node %s has registered another key", n.Name)
		}
		if gone := l.GoneNode(node); gone != nil && !(gone.Left && time.Since(gone.At) < leaveGrace) {
			err = errors.New(partingOf(gone).Error())
		}
	})
	return err
}

// CloseRemoved closes the connections with a node as soon as it is removed. It returns when ctx ends.
func (a *Membership) CloseRemoved(ctx context.Context) {
	last := ""
	var late <-chan time.Time
	for {
		changed := a.Log.Changed()
		newest := ledger.See(a.Log, (*ledger.Ledger).LastDeparted)
		if newest != last {
			last, late = newest, time.After(leaveGrace)
			a.disconnectRemoved()
		}
		select {
		case <-changed:
		case <-late:
			a.disconnectRemoved()
		case <-ctx.Done():
			return
		}
	}
}

func (a *Membership) disconnectRemoved() {
	a.Port.CloseConns("the node was removed from the cluster", func(p identity.Peer) bool { return p.Node != "" && a.CheckPeer(p.Node, p.Key) != nil })
	a.Outgoing.CloseConns(func(node string) bool { return a.CheckPeer(node, "") != nil })
}

const (
	// deadEvery is how often to check the machines that gossip considers dead.
	deadEvery = time.Second
	// deadAfter is how many checks in a row such a machine must fail.
	deadAfter = 2
	// ackWithin is how recently a live machine has acknowledged something. It is longer than the
	// time between two keepalive probes of [link.NodeNetwork].
	ackWithin = 12 * time.Second
)

// CloseDead closes the connections with machines that have died. The kernel alone would try for a
// quarter of an hour to send the remaining data to a machine without power. It returns when ctx
// ends.
func (a *Membership) CloseDead(ctx context.Context) {
	silent := map[string]int{} // failed checks in a row, by node
	for clock.Tick(ctx, deadEvery) {
		suspects := a.suspects()
		answers := a.dialAll(ctx, suspects)
		maps.DeleteFunc(silent, func(node string, _ int) bool { return !suspects[node] || answers[node] })
		for node := range suspects {
			if !answers[node] {
				silent[node]++
			}
		}
		dead := func(node string) bool { return silent[node] >= deadAfter }
		a.Outgoing.CloseConns(dead)
		a.Port.CloseConns("the machine does not answer any more", func(p identity.Peer) bool { return dead(p.Node) })
	}
}

// suspects returns the nodes with open connections that gossip considers dead, and whose machines
// have acknowledged nothing lately.
func (a *Membership) suspects() map[string]bool {
	silent := map[string]bool{} // by node
	look := func(node string, c net.Conn) {
		if a.Alive(node) {
			return
		}
		before, known := silent[node]
		silent[node] = (before || !known) && !acknowledges(c)
	}
	a.Outgoing.Each(look)
	a.Port.Each(func(p identity.Peer, c net.Conn) { look(p.Node, c) })
	maps.DeleteFunc(silent, func(node string, silent bool) bool {
		_, known := a.AddressOf(node)
		return !silent || !known
	})
	return silent
}

// acknowledges reports whether the machine at the other end has acknowledged anything lately. On an
// idle connection it acknowledges the keepalive probes.
func acknowledges(c net.Conn) (lately bool) {
	switch c := c.(type) {
	case syscall.Conn:
		raw, err := c.SyscallConn()
		if err != nil {
			return false
		}
		err = raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			lately = err == nil && time.Duration(info.Last_ack_recv)*time.Millisecond < ackWithin
		})
		return lately && err == nil
	}
	return false
}

// dialAll connects to all these nodes at once, and returns those that answer.
func (a *Membership) dialAll(ctx context.Context, nodes map[string]bool) map[string]bool {
	var mu sync.Mutex // guards answers
	answers := map[string]bool{}
	var dialling sync.WaitGroup
	for node := range nodes {
		dialling.Go(func() {
			c, err := a.Dial(ctx, identity.ProtoRPC, node)
			if err != nil {
				return
			}
			c.Close()
			mu.Lock()
			defer mu.Unlock()
			answers[node] = true
		})
	}
	dialling.Wait()
	return answers
}
