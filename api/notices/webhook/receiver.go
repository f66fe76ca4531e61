package webhook

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/internal/clock"
)

const (
	// pace is the least time between two messages, and maxBackoff the longest pause after failures.
	pace       = time.Second
	maxBackoff = 5 * time.Minute
	// maxDelay is how late a notice is still sent, unless it warns of a stop.
	maxDelay = 6 * time.Hour
	// maxBacklog is how many notices wait for a receiver beside those warnings. Older ones are only counted.
	maxBacklog = 40
	// patience is how many tries in a row must fail until that is worth a complaint.
	patience = 3
)

// Receiver feeds one webhook.
type Receiver struct {
	Address   string
	Transport http.RoundTripper
	// List returns everybody's notices, oldest first. The Receiver does not change them.
	List func() []notice.Notice
	// Since is the time before which notices are history.
	Since time.Time

	failure atomic.Pointer[string]
}

// Failure returns why messages do not arrive, or "". It may be called while Run runs.
func (r *Receiver) Failure() string {
	if why := r.failure.Load(); why != nil {
		return *why
	}
	return ""
}

// Run sends each notice once, until ctx ends. A message whose answer is lost may arrive twice.
func (r *Receiver) Run(ctx context.Context) {
	sent, failures := notice.Marks{}, 0
	for pause := pace; clock.Sleep(ctx, pause); {
		now := time.Now()
		due, omitted := r.findDue(sent, now)
		if pause = pace; len(due) == 0 {
			continue
		}
		body, taken := compose(r.Address, due, len(omitted))
		o := post(ctx, r.Transport, r.Address, body)
		if o.failure == "" || o.final {
			for _, n := range slices.Concat(due[:taken], omitted) {
				sent.Add(&n, now)
			}
			sent.Prune(now)
		}
		if failures++; o.failure == "" {
			failures = 0
		}
		if failures == 0 || failures >= patience || o.final {
			r.failure.Store(&o.failure)
		}
		if o.wait > 0 && failures < patience { // the receiver knows best
			pause = max(pace, o.wait)
		} else {
			pause = max(o.wait, min(pace<<min(failures, 16), maxBackoff))
		}
	}
}

// findDue returns what is to be sent, the warnings of a stop first, and what is too much.
func (r *Receiver) findDue(sent notice.Marks, now time.Time) (due, omitted []notice.Notice) {
	var forAdmins, others []notice.Notice
	for _, n := range r.List() {
		switch {
		case n.At.Before(r.Since), sent.Has(&n):
		case n.Event.WarnsOfStop():
			due = append(due, n)
		case now.Sub(n.At) > maxDelay:
		case n.User == "":
			forAdmins = append(forAdmins, n)
		default:
			others = append(others, n)
		}
	}
	others = append(others, forAdmins...)
	cut := max(0, len(others)-maxBacklog)
	return append(due, others[cut:]...), others[:cut]
}
