package fleet

import (
	"context"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

const (
	// createPatience is how long after a reservation requests wait for its container. A create that copies an image takes longer.
	createPatience = 10 * time.Second
	// retryGap is how long a create may take from the release of one host to the reservation of the next.
	retryGap = time.Second
)

// awaitCreate waits until the create of a queued container has ended. The queue shows a container from its reservation
// on, so a user can name it before its engine has it. After a timeout, the route says that the create goes on.
//
// Requests about other containers are refused at once: only the queue records a stop, and without that a stop would
// succeed just before the start that "docker run" sends next.
func (a *Fleet) awaitCreate(ctx context.Context, reserved *ledger.Placement) {
	age := max(0, time.Since(reserved.Created)) // the leader's clock may be ahead
	patient, cancel := context.WithTimeout(ctx, createPatience-age)
	defer cancel()
	for p := reserved; p != nil; {
		last, _ := a.AwaitPlacement(patient, p.ID, func(p *ledger.Placement) bool {
			return p.Presence() != ledger.PresenceReserved || !a.Hosts.Answers(p.Node)
		})
		// "No such container" between two tries would count as a success of "rm -f", and the container would run after all.
		if last != nil || !clock.Sleep(ctx, retryGap) {
			return
		}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			t, _ := l.Resolve(reserved.Name) // without a next try there is no placement
			p = t.Placement
		})
	}
}
