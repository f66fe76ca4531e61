// Package volumes does this host's part in moving the files of volumes. Each host does a stage of a transfer when the ledger
// shows it, so an agent that starts again goes on where the last one ended. See docs/dev/files.md.
package volumes

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"sync/atomic"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
	"ddocker/node/objects"
)

// How many volumes are copied to this host at a time. Those of drains count apart, so that they delay no container.
const (
	maxCopies      = 4
	maxDrainCopies = 2
)

// Volumes runs the jobs of this host, at most one for each volume.
type Volumes struct {
	*host.Host
	Objects *objects.Objects

	copies, drainCopies host.Mutex // have an entry for each copy under way

	mu   sync.Mutex
	jobs map[string]*job // by the name of the volume's stage
}

// job is this host's part in one transfer, or only the tidying up that follows one.
type job struct {
	volume   string // empty if only a stage is left of it
	transfer uint64 // 0 for tidying up
	// ctx ends with the transfer, or with the agent.
	ctx    context.Context
	cancel context.CancelFunc
	// received and expected are bytes of files.
	received, expected atomic.Int64
	// full says that the last try of a restore has failed for lack of disk space.
	full atomic.Bool
	// isLinked says that the installed files are shared with restore points.
	isLinked bool
}

// New returns the Volumes of a host.
func New(h *host.Host, o *objects.Objects) *Volumes {
	return &Volumes{Host: h, Objects: o, copies: make(host.Mutex, maxCopies), drainCopies: make(host.Mutex, maxDrainCopies), jobs: map[string]*job{}}
}

// stagePrefix begins the names of the stages of transfers.
const stagePrefix = "volume-"

// StageName returns the stage of a volume that moves here. It is the same for each transfer, so a repeated one sends no file twice.
func StageName(volume string) string {
	hash := sha256.Sum256([]byte(volume))
	return fmt.Sprintf("%s%x", stagePrefix, hash[:16])
}

// TransferProgress returns how many bytes this node has received of a volume that is moving here, and how many it expects.
// Full says that its restore waits for disk space.
func (n *Volumes) TransferProgress(volume string) (received, bytes int64, full bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if j := n.jobs[StageName(volume)]; j != nil {
		return j.received.Load(), j.expected.Load(), j.full.Load()
	}
	return 0, 0, false
}

// FollowTransfers begins the jobs for the transfers from and to this host, and ends those whose transfers are over. It does not block.
func (n *Volumes) FollowTransfers() {
	n.mu.Lock() // before the ledger is read, so that an older view cannot end a newer job
	defer n.mu.Unlock()
	mine := map[string]uint64{}
	for _, o := range ledger.See(n.Cfg.Log, (*ledger.Ledger).Transferring) {
		if o.Transfer.Involves(n.Cfg.ID) && n.Cfg.Files != nil {
			mine[o.Name] = o.Transfer.ID
			n.begin(StageName(o.Name), o.Name, o.Transfer.ID)
		}
	}
	for _, j := range n.jobs {
		if mine[j.volume] != j.transfer {
			j.cancel()
		}
	}
}

// begin starts a job unless the volume has one. The caller must hold mu.
func (n *Volumes) begin(stage, volume string, transfer uint64) {
	if n.jobs[stage] != nil {
		return
	}
	j := &job{volume: volume, transfer: transfer}
	j.ctx, j.cancel = context.WithCancel(n.Life)
	n.jobs[stage] = j
	n.Go(func() {
		defer j.cancel()
		if transfer != 0 {
			n.takePart(j)
			defer n.Kick() // removes a placeholder that nothing uses
		}
		if err := n.tidy(stage, volume); err != nil && n.Life.Err() == nil {
			n.Log.Warn("what the move of a volume has left on this host is not put in order yet", "volume", volume, "err", err)
		}
		n.mu.Lock()
		delete(n.jobs, stage)
		n.mu.Unlock()
		n.FollowTransfers()
	})
}
