package consensus

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"ddocker/internal/clock"
)

// After a start, raft applies the log beyond its snapshot only when a leader says how much of it is
// committed. A server should know the cluster without a quorum too, and a snapshot each minute
// would wear out its disk. So it notes the index and term of the newest committed entry.

// noteCommits updates the note once a minute, until ctx ends.
func (c *Consensus) noteCommits(ctx context.Context, r *raft.Raft) {
	for noted := uint64(0); clock.Tick(ctx, saveEvery); {
		var e raft.Log
		if index := r.CommitIndex(); index == noted || c.stores.log.GetLog(index, &e) != nil {
			continue
		}
		if err := c.stores.fed.saveNote(commitNote(&e)); err != nil {
			c.log.Debug("commit index not saved", "error", err)
			continue
		}
		noted = e.Index
	}
}

func commitNote(e *raft.Log) string { return fmt.Sprintf("%d %d %x\n", e.Index, e.Term, sumOf(e)) }

// applyNoted applies the log up to the note, and ignores a note that does not match the log.
func (c *Consensus) applyNoted(r *raft.Raft) {
	var last uint64
	var e raft.Log
	note := c.stores.fed.loadNote()
	if _, err := fmt.Sscan(note, &last); err != nil || c.stores.log.GetLog(last, &e) != nil || commitNote(&e) != note {
		if note != "" && (err != nil || last > snapshotIndex(r)) {
			c.log.Warn("a file does not match the log: this host may show an old state until there is a leader", "file", fedFile+noteSuffix)
		}
		return
	}
	for at := snapshotIndex(r) + 1; at <= last; at++ {
		var e raft.Log
		if c.stores.log.GetLog(at, &e) != nil {
			return
		}
		if e.Type == raft.LogCommand {
			c.fsm.Apply(&e)
		}
	}
}
