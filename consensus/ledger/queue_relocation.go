package ledger

import (
	"slices"
	"time"

	"ddocker/sched"
)

// A queued container may be dispatched away from its files: a job takes them along, and volumes follow. The host on which it
// waits knows the sizes and ties, and gives the permissions.

// retryCopyAfter replaces retryAfter for a container whose next try would copy its files again, unasked. The copy of a volume resumes.
const retryCopyAfter = 10 * time.Minute

// AllowRelocation sets the unasked [QueueEntry.Relocation] of a job, or takes it back if Relocation is nil. It changes
// nothing unless the same container still has the queue entry that began at Since. Any node may propose it.
type AllowRelocation struct {
	Placement  string      `json:"placement"`
	Container  string      `json:"container"`
	Since      time.Time   `json:"since"`
	Relocation *Relocation `json:"roam,omitempty"`
}

// WaitsWithFiles reports whether the placement waits, and its container can leave its host only by a migration.
func (p *Placement) WaitsWithFiles() bool { return p.Waits() && (p.QueueEntry.Stays || p.Written) }

// MayRelocateUnasked reports whether the placement is a job in the queue about whose host no user has decided during this wait.
func (p *Placement) MayRelocateUnasked() bool {
	if !p.WaitsWithFiles() || p.Job == nil || p.Gang() != nil || p.IsMigrating() {
		return false
	}
	return !p.QueueEntry.Declined && (p.QueueEntry.Relocation == nil || p.QueueEntry.Relocation.Unasked)
}

// RelocatesUnasked reports whether the placement has a Relocation from [AllowRelocation].
func (p *Placement) RelocatesUnasked() bool {
	return p.HasQueueEntry() && p.QueueEntry.Relocation != nil && p.QueueEntry.Relocation.Unasked
}

func (l *Ledger) allowRelocation(c *AllowRelocation) Result {
	p, relocation := l.Placement(c.Placement), c.Relocation
	if !p.MayRelocateUnasked() || p.Container != c.Container || !p.QueueEntry.Since.Equal(c.Since) {
		return Result{}
	}
	if relocation != nil {
		if err := relocation.Request.Check(); err != nil {
			return refuse(Invalid, "invalid request for container %s: %v", p.Name, err)
		}
		relocation = new(*relocation)
		relocation.Unasked = true
	}
	l.changeQueueEntry(p.ID, func(t *QueueEntry) { t.Relocation = relocation })
	return Result{}
}

// relocationRequest returns what a placement with a Relocation asks of other nodes. An unasked move must not undo a later update.
func (p *Placement) relocationRequest() sched.Request {
	r := p.QueueEntry.Relocation.Request
	if p.RelocatesUnasked() || p.WasResized() {
		r.MilliCPU, r.Cores, r.Memory = p.Request.MilliCPU, p.Request.Cores, p.Request.Memory
	}
	if p.WasResized() { // the move may have been planned before
		r.GPUs, r.AllGPUs, r.Requires = p.Request.GPUs, p.Request.AllGPUs, p.Request.Requires
	}
	return r
}

// RetryPause returns how long the placement is not dispatched to a node again on which it has failed.
func (p *Placement) RetryPause() time.Duration {
	if p.RelocatesUnasked() {
		return retryCopyAfter
	}
	return retryAfter
}

// WasCancelledFor reports whether a user has cancelled the volume's latest move during the present wait of p, which may be nil.
func (o *Object) WasCancelledFor(p *Placement) bool {
	last := o.Transferred
	if last == nil || o.Transfer != nil || !p.HasQueueEntry() {
		return false
	}
	return last.Reason == AbortCancelled && last.At.After(p.QueueEntry.Since)
}

// preferVolumes puts the hosts first that have the placement's volumes. Otherwise the members of a sweep would bring
// their volume back to the host on which they were made.
func (l *Ledger) preferVolumes(p *Placement, hosts []*sched.Host) []*sched.Host {
	for _, o := range l.VolumesAway(p) {
		if at := slices.IndexFunc(hosts, func(h *sched.Host) bool { return h.ID == o.Destination() }); at > 0 {
			hosts = slices.Concat(hosts[at:at+1], hosts[:at], hosts[at+1:])
		}
	}
	return hosts
}

// noteFetched restarts the time limits of the containers that have held their places while a volume came to the node.
func (l *Ledger) noteFetched(o *Object, node string) {
	for _, old := range l.LiveUsersOf(o) {
		if old.Node == node && !old.Rests() {
			p := *old
			p.Fetched = l.at.UTC()
			l.replace(&p)
		}
	}
}
