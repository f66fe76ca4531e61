package image

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// lines holds the chains of nodes that receive layers from this host. This host sends a layer to
// the first node, which forwards it to the second while it receives, and so on. So many receivers
// of a layer cost this host little more bandwidth than one.
type lines struct {
	mu   sync.Mutex // guards byOf
	byOf map[part]*line
}

// line is the chain of one layer. It exists as long as this host sends the layer, and for linger
// after it has sent the last byte.
type line struct {
	size   int64     // of the layer
	sends  int       // how many nodes receive the layer from this host
	lead   *sending  // the transfer to the first node of the chain
	nodes  []string  // those that have joined, each once: the next newcomer follows the last
	behind int64     // bytes that this host sent to late nodes so that they could join the chain
	idle   time.Time // when this host last stopped sending
}

// sending is the transfer of one layer from this host.
type sending struct {
	pos atomic.Int64 // how far the layer has been sent
}

// newcomer is a node that asks for a part of a layer.
type newcomer struct {
	node   string
	asked  span
	size   int64 // the size of the layer
	direct bool  // the node must get the layer from this host
}

// join returns the node that the newcomer must follow. If that is "", this host sends the layer
// itself, and the caller must update s and call leave at the end. Nodes that come late get the
// part that the chain has passed from this host, in total about as much as the layer once.
func (ls *lines) join(p part, n newcomer) (forwarder string, s *sending) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byOf[p]
	if l != nil && !n.direct && l.takes(n) {
		forwarder = l.tail()
		l.add(n.node)
		return forwarder, nil
	}
	if l == nil {
		l = &line{size: n.size}
		if ls.byOf == nil {
			ls.byOf = map[part]*line{}
		}
		ls.byOf[p] = l
	}
	l.sends++
	s = &sending{}
	s.pos.Store(n.asked.from)
	if n.asked.to == n.size {
		l.lead = s
		l.add(n.node)
	} else {
		l.behind += n.asked.to - n.asked.from
	}
	return "", s
}

func (l *line) add(node string) {
	l.nodes = append(slices.DeleteFunc(l.nodes, func(other string) bool { return other == node }), node)
}

// tail returns the last node of the chain, or "" if that is unknown.
func (l *line) tail() string {
	if len(l.nodes) == 0 {
		return ""
	}
	return l.nodes[len(l.nodes)-1]
}

// takes reports whether a newcomer can join the end of the chain. One that has joined before cannot, because the nodes
// behind it may be waiting for it.
func (l *line) takes(n newcomer) bool {
	if n.node == "" || l.tail() == "" || slices.Contains(l.nodes, n.node) {
		return false
	}
	late := l.lead.pos.Load() - n.asked.from
	return late >= 0 && l.behind+late <= n.size
}

// leave must be called when this host has stopped sending.
func (ls *lines) leave(p part) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byOf[p]
	l.sends--
	switch {
	case l.sends > 0:
	case l.lead == nil || l.lead.pos.Load() < l.size:
		delete(ls.byOf, p)
	default:
		l.idle = time.Now()
		time.AfterFunc(linger, func() { ls.expire(p) })
	}
}

// expire forgets a chain that this host has not served for linger.
func (ls *lines) expire(p part) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if l := ls.byOf[p]; l != nil && l.sends == 0 && time.Since(l.idle) >= linger {
		delete(ls.byOf, p)
	}
}
