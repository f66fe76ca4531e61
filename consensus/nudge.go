package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// nudge tells the followers at once that an entry is committed. Raft itself tells them with the
// next entry or, while there is none, after commitTimeout; the holder of a placement would have to
// wait that long for it.
//
// A nudge is raft's own AppendEntries request without entries. Its previous entry is the committed
// one. A follower that has that entry has the leader's whole log up to it, and any other follower
// refuses the request. Correctness does not depend on nudges. One that is sent after its sender
// lost the leadership delays an election like one more heartbeat.
type nudge struct {
	self      raft.RPCHeader
	transport raft.Transport
	log       raft.LogStore
	servers   func() []raft.Server

	mu    sync.Mutex // guards the fields below
	index uint64     // the newest commit to announce
	// busy holds the followers that a goroutine is telling.
	busy   map[raft.ServerID]bool
	closed bool
	tasks  sync.WaitGroup
}

func (c *Consensus) newNudge(transport raft.Transport) *nudge {
	id := raft.ServerID(c.cfg.ID)
	return &nudge{
		self: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(id), Addr: transport.EncodePeer(id, transport.LocalAddr()),
		},
		transport: transport, log: c.stores.log, servers: c.servers,
		busy: map[raft.ServerID]bool{},
	}
}

// tell tells all followers that the log is committed up to index. It does not block.
func (n *nudge) tell(index uint64) {
	servers := n.servers()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index = max(n.index, index)
	for _, s := range servers {
		if n.closed || n.busy[s.ID] || string(s.ID) == string(n.self.ID) {
			continue
		}
		n.busy[s.ID] = true
		n.tasks.Go(func() { n.follow(s) })
	}
}

// after waits for the future of one of raft's own entries, tells the followers, and returns it.
func (n *nudge) after(f raft.Future) raft.Future {
	if entry, ok := f.(raft.IndexFuture); ok && f.Error() == nil {
		n.tell(entry.Index())
	}
	return f
}

// follow tells one follower until it knows the newest commit. It gives up after about the time
// that raft itself would take.
func (n *nudge) follow(s raft.Server) {
	var told uint64
	for misses := 0; ; {
		n.mu.Lock()
		index := n.index
		if index == told || n.closed || misses > maxMisses {
			delete(n.busy, s.ID)
			n.mu.Unlock()
			return
		}
		n.mu.Unlock()
		switch knows, err := n.send(s, index); {
		case err != nil || knows:
			told, misses = index, 0
		default: // the nudge arrived before the entry
			misses++
			time.Sleep(missPause)
		}
	}
}

// Retries while a follower does not have the entry yet.
const (
	missPause = 2 * time.Millisecond
	maxMisses = 50
)

// send reports whether the follower has the entry and so knows that it is committed, or has a
// newer leader.
func (n *nudge) send(s raft.Server, index uint64) (knows bool, err error) {
	var entry raft.Log
	if err := n.log.GetLog(index, &entry); err != nil {
		return false, err // compacted: the entry is old
	}
	message := raft.AppendEntriesRequest{
		RPCHeader: n.self, Term: entry.Term,
		PrevLogEntry: index, PrevLogTerm: entry.Term, LeaderCommitIndex: index,
	}
	var reply raft.AppendEntriesResponse
	err = n.transport.AppendEntries(s.ID, s.Address, &message, &reply)
	return reply.Success || reply.Term > entry.Term, err
}

// stop returns when no follower is being told any more. Close the streams first, or it waits for
// requests to time out.
func (n *nudge) stop() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.tasks.Wait()
}
