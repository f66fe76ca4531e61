package gossip

import (
	"github.com/hashicorp/memberlist"
)

// delegate implements memberlist's callbacks. Memberlist often holds its own locks while it calls
// them, so they must neither block nor call memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
	_ memberlist.MergeDelegate = delegate{}
)

func (d delegate) NodeMeta(int) []byte {
	return encodeMeta(Member{Name: d.g.cfg.Name, Version: d.g.cfg.Version})
}

// NotifyMsg receives a warning or a load from another member, and passes a load on if it is new.
func (d delegate) NotifyMsg(b []byte) {
	if len(b) > 1 && b[0] == warning && d.g.cfg.Warned != nil {
		d.g.cfg.Warned(string(b[1:]))
	}
	if r, err := decodeRecord(b); err == nil && d.g.board.merge(r) {
		d.g.queue.QueueBroadcast(r.broadcast())
	}
}

func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.g.queue.GetBroadcasts(overhead, limit)
}

// LocalState returns all known loads for a full exchange with a peer.
func (d delegate) LocalState(bool) []byte { return d.g.board.encode() }

// MergeRemoteState merges the peer's loads of a full exchange. It stops at the first record that it
// cannot decode.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	for len(b) >= recordSize {
		r, err := decodeRecord(b[:recordSize])
		if err != nil {
			return
		}
		d.g.board.merge(r)
		b = b[recordSize:]
	}
}

func (d delegate) NotifyJoin(n *memberlist.Node)   { d.g.roster.put(memberOf(n, true)) }
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.g.roster.put(memberOf(n, true)) }

// NotifyLeave keeps the member but drops its load: otherwise the members would exchange the loads
// of nodes that are gone for ever.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	d.g.roster.put(memberOf(n, false))
	d.g.board.drop(n.Name)
}

func memberOf(n *memberlist.Node, alive bool) Member {
	m := Member{ID: n.Name, Addr: n.Address(), Alive: alive}
	m.Name, m.Version, _ = decodeMeta(n.Meta)
	return m
}

// NotifyMerge receives the peer's members before the exchange of a join. If the peer knows this
// node at another address and still takes it for alive there, it refuses the new address. rejoin
// then tries again soon.
func (d delegate) NotifyMerge(known []*memberlist.Node) error {
	for _, n := range known {
		if n.Name == d.g.cfg.ID && n.Address() != d.g.cfg.Advertise.String() {
			d.g.moved.Store(true)
		}
	}
	return nil
}

// broadcast is a record that is being sent. A later broadcast of the same node replaces it.
type broadcast struct {
	name    string
	message []byte // memberlist asks for it many times
}

func (r record) broadcast() broadcast { return broadcast{string(r.Node[:]), r.encode(nil)} }

var _ memberlist.NamedBroadcast = broadcast{}

func (b broadcast) Name() string    { return b.name }
func (b broadcast) Message() []byte { return b.message }
func (b broadcast) Finished()       {}

func (b broadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(broadcast)
	return ok && o.name == b.name
}
