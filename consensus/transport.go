package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// idleStreams is how many unused streams raft keeps to each server.
const idleStreams = 3

// watchedTransport is raft's transport. It notices missing heartbeats without waking the process
// while they come, and can make raft start an election.
type watchedTransport struct {
	*raft.NetworkTransport
	silence  *time.Timer // fires askAfter after the last heartbeat
	requests chan raft.RPC
}

// watchTransport passes the requests of other nodes on to raft until ended is closed.
func watchTransport(network *raft.NetworkTransport, ended <-chan struct{}) *watchedTransport {
	t := &watchedTransport{network, time.NewTimer(0), make(chan raft.RPC)}
	go func() {
		for {
			select {
			case request := <-network.Consumer():
				select {
				case t.requests <- request:
				case <-ended:
				}
			case <-ended:
				return
			}
		}
	}()
	return t
}

// Consumer implements raft.Transport.
func (t *watchedTransport) Consumer() <-chan raft.RPC { return t.requests }

// SetHeartbeatHandler implements raft.Transport.
func (t *watchedTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(heartbeat raft.RPC) {
		t.silence.Reset(askAfter)
		handle(heartbeat)
	})
}

// elect gives raft the request with which a leader hands over, unless raft is busy.
func (t *watchedTransport) elect(ctx context.Context, self raft.RPCHeader) {
	select {
	case t.requests <- raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: self}, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-time.After(answerWithin):
	case <-ctx.Done():
	}
}

// AppendEntries implements raft.Transport.
func (t *watchedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return skipClosedStreams(func() error { return t.NetworkTransport.AppendEntries(id, to, req, resp) })
}

// RequestVote implements raft.Transport.
func (t *watchedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return skipClosedStreams(func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *watchedTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return skipClosedStreams(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
}

// skipClosedStreams sends a request again at once if an unused stream turns out to be closed, as all are after a
// server's restart. After each of them raft would wait for commitTimeout, or lose a whole election.
func skipClosedStreams(send func() error) error {
	for try, began := 0, time.Now(); ; try++ {
		err := send()
		if err == nil || try == idleStreams || notSent(err) || time.Since(began) > answerWithin {
			return err
		}
	}
}
