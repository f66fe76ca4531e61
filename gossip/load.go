package gossip

import (
	"cmp"
	"context"
	"math"
	"time"
)

// Load is how busy a node says it is.
//
// Placement reads only CPUPercent and MemoryPercent, to prefer hosts that are less busy, and takes
// everything else from the ledger. Lists of hosts show the disk. The remaining fields are part of
// the wire format, and their changes make a node send its load earlier.
type Load struct {
	FreeMilliCPU  uint32 // thousandths of a core that are not reserved
	FreeMemoryMiB uint32 // memory that is not reserved
	FreeGPUs      uint16 // GPUs that are not reserved
	CPUPercent    uint8  // use of all cores, 0 to 100
	MemoryPercent uint8  // use of memory, 0 to 100
	Containers    uint16 // containers that the host holds
	// DiskMiB and FreeDiskMiB describe the fullest disk. DiskMiB is 0 if it is unknown.
	DiskMiB, FreeDiskMiB uint32
}

// SetDisk sets the size of the disk from bytes.
func (l *Load) SetDisk(free, total int64) {
	l.FreeDiskMiB, l.DiskMiB = uint32(min(free>>20, math.MaxUint32)), uint32(min(total>>20, math.MaxUint32))
}

// Disk returns the size of the disk in bytes. Both are 0 if the node does not tell.
func (l Load) Disk() (free, total int64) {
	if l.DiskMiB == 0 {
		return 0, 0
	}
	return int64(l.FreeDiskMiB) << 20, int64(l.DiskMiB) << 20
}

// differs reports whether two loads are so far apart that it matters to other nodes. A use that
// wavers around a round number does not.
func (l Load) differs(o Load) bool {
	apart := func(a, b uint8) bool { return max(a, b)-min(a, b) >= 10 }
	moreDisk, lessDisk := max(l.FreeDiskMiB, o.FreeDiskMiB), min(l.FreeDiskMiB, o.FreeDiskMiB)
	return l.FreeMilliCPU/500 != o.FreeMilliCPU/500 || l.FreeMemoryMiB/512 != o.FreeMemoryMiB/512 ||
		l.FreeGPUs != o.FreeGPUs || l.Containers != o.Containers || moreDisk-lessDisk > 1+moreDisk/10 ||
		apart(l.CPUPercent, o.CPUPercent) || apart(l.MemoryPercent, o.MemoryPercent)
}

// SetLoad replaces this node's load. A change of half a core, 512 MiB, a GPU, ten per cent of use
// or of the free disk, or a container is sent at once, but at most every 2 s. Above 20 nodes it must last a while first,
// and above 40 it is sent less often. A smaller change is sent with the next heartbeat. Before the
// first call the node has no load.
func (g *Gossip) SetLoad(l Load) {
	g.board.set(l)
	select {
	case g.reloads <- struct{}{}:
	default:
	}
}

// Load returns the newest known load of a member. It returns false if the member is not alive or
// has sent none.
func (g *Gossip) Load(id string) (Load, bool) {
	if m, _ := g.roster.get(id); !m.Alive {
		return Load{}, false
	}
	return g.board.get(id)
}

// Loads returns the newest known load of each member that is alive, by its ID. Members that have
// sent none are left out.
func (g *Gossip) Loads() map[string]Load {
	loads := map[string]Load{}
	for _, m := range g.roster.all() {
		if l, ok := g.board.get(m.ID); ok && m.Alive {
			loads[m.ID] = l
		}
	}
	return loads
}

// heartbeat is how often an unchanged load is sent among three nodes. Every node passes every load
// on, so among more it is sent as much less often. Full exchanges carry the loads, too.
const heartbeat = 30 * time.Second

// untilDue returns how long after the last load was sent the next one may be sent.
func untilDue(last, next Load, nodes int) time.Duration {
	if !last.differs(next) {
		return heartbeat * time.Duration(max(nodes, 3)) / 3
	}
	return max(2*time.Second, time.Duration(nodes)*time.Second/20)
}

// mustLast returns how long a change must last before it is sent. Among many nodes, some host always
// has a short burst of work, and every node would pass on both its start and its end.
func mustLast(nodes int) time.Duration {
	return min(time.Duration(max(0, nodes-20))*time.Second/5, time.Minute)
}

// announce sends this node's load when it is due.
func (g *Gossip) announce(ctx context.Context) {
	var sent Load
	var due <-chan time.Time
	var at, changed time.Time // when it was sent, and since when the load differs from it
	for {
		if r, ok := g.board.mine(); ok {
			nodes := g.roster.alive()
			wait := time.Until(at.Add(untilDue(sent, r.Load, nodes)))
			if !sent.differs(r.Load) {
				changed = time.Time{}
			} else if !at.IsZero() {
				changed = cmp.Or(changed, time.Now())
				wait = max(wait, time.Until(changed.Add(mustLast(nodes))))
			}
			if wait <= 0 {
				sent, at, changed = r.Load, time.Now(), time.Time{}
				g.queue.QueueBroadcast(r.broadcast())
				continue
			}
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-g.reloads:
		case <-due:
		}
	}
}
