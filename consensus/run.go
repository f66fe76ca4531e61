package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Run takes part in the cluster until ctx ends, which is no error. It ends by itself, with an
// error, when the log holds an entry that only a newer ddocker can read, when the disk has space
// again after raft had to stop writing (ErrRestartNeeded), or when this node leads and commits nothing
// any more. Run then transfers its leadership, saves its state and closes the stores, all within
// three seconds. Nothing that it started is left. Call it once.
func (c *Consensus) Run(ctx context.Context) error {
	defer close(c.stopped)
	transport := watchTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider:   resolver(c.serverAddr),
		Logger:                  c.raftLog,
		Stream:                  c.streams,
		MaxPool:                 idleStreams,
		MaxRPCsInFlight:         1, // pipelining can deadlock: hashicorp/raft#612
		Timeout:                 rpcTimeout,
		MsgpackUseNewTimeFormat: true,
	}), c.stopped)
	r, err := (*raft.Raft)(nil), c.patientStore.writable()
	if err == nil {
		r, err = raft.NewRaft(c.raftConfig(), c.fsm, c.patientStore, c.patientStore, c.stores.snapshots, transport)
	}
	if err != nil {
		c.streams.hangUp()
		return errors.Join(fmt.Errorf("start raft: %w", err), c.fsm.halted(), transport.Close(), c.stores.close())
	}
	r.RegisterObserver(raft.NewObserver(nil, false, c.observe))
	c.nudge = c.newNudge(transport)
	c.applyNoted(r)
	c.raft.Store(r)

	life, end := context.WithCancelCause(ctx)
	var tasks, feeding sync.WaitGroup
	tasks.Go(func() { c.appoint(life) })
	tasks.Go(func() { c.announce(life) })
	tasks.Go(func() { c.raiseWhenReady(life) })
	feeding.Go(func() { c.takeOver(life, r, transport) })
	feeding.Go(func() { c.noteCommits(life, r) })
	feeding.Go(func() { c.feedLoop(life) })
	tasks.Go(func() { end(c.watch(life)) })
	<-life.Done()
	feeding.Wait()
	if ctx.Err() != nil { // not after a failure of raft
		c.handOver(r)
		c.saveOnStop(r)
	}
	err = c.stop(r)
	tasks.Wait()
	c.nudge.stop()
	if ctx.Err() == nil {
		err = errors.Join(context.Cause(life), err)
	}
	return err
}

// observe is the filter of raft's observer, and receives all its events. It must not block.
func (c *Consensus) observe(o *raft.Observation) bool {
	switch o.Data.(type) {
	case raft.LeaderObservation, raft.RaftState:
		c.elected.fire()
	}
	return false
}

// announce logs every change of the leader. When this node becomes the leader, it makes it ready
// to lead.
func (c *Consensus) announce(ctx context.Context) {
	last := ""
	for {
		elected := c.elected.next()
		id, _ := c.Leader()
		if id != last && id != "" {
			c.log.Info("the cluster has a leader", "leader", id, "self", id == c.cfg.ID)
		}
		if last = id; id == c.cfg.ID {
			c.settle(ctx)
		}
		select {
		case <-elected:
		case <-ctx.Done():
			return
		}
	}
}

// settle makes a new leader apply entries of earlier leaders. A failure does no harm, because every
// call that needs it calls lead itself.
func (c *Consensus) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if _, err := c.lead(ctx); err != nil {
		c.log.Debug("not ready to lead", "error", err)
	}
}

// handOver transfers the leadership to another voter before this node ends. The transfer can
// deadlock (hashicorp/raft#696), so its time is limited.
func (c *Consensus) handOver(r *raft.Raft) {
	if r.State() != raft.Leader || len(c.otherVoters()) == 0 {
		return
	}
	if err := await(context.Background(), transferTimeout, r.LeadershipTransfer); err != nil {
		c.log.Debug("leadership not handed over", "error", err)
	}
}

// saveOnStop saves this replica's state when the node stops, so that it lacks nothing after a restart
// without a quorum.
func (c *Consensus) saveOnStop(r *raft.Raft) {
	if !c.raftView().hasServer(c.cfg.ID) {
		c.saveState()
		return
	}
	if err := await(context.Background(), stopTimeout, func() raft.Future { return r.Snapshot() }); err != nil {
		c.log.Debug("no snapshot written at the end", "error", err)
	}
}

// stop ends raft and everything on the network and the disk that it used.
func (c *Consensus) stop(r *raft.Raft) error {
	shutdown := r.Shutdown()
	c.streams.hangUp() // raft's pending requests fail now instead of timing out
	close(c.patientStore.ended)
	if err := await(context.Background(), shutdownTimeout, func() raft.Future { return shutdown }); err != nil {
		return fmt.Errorf("stop raft: %w", err)
	}
	return c.stores.close()
}

// await waits for a future of raft, which does not support contexts, until limit or the end of
// ctx. The goroutine that waits for the future outlives await until the future ends.
func await(ctx context.Context, limit time.Duration, start func() raft.Future) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- start().Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
