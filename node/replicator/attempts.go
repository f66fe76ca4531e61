package replicator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/machine/disk"
)

const (
	// How many copies a node asks for at a time. The limits are separate, because a dataset may take hours.
	imagesAtOnce   = 2
	datasetsAtOnce = 4

	// After an attempt, the request is not repeated for firstPause. The pause doubles up to longestPause.
	firstPause   = 5 * time.Second
	longestPause = 2 * time.Minute
	// pauseLife is how long a pause is remembered after its end.
	pauseLife = time.Hour
	// backlogPause is how long no image must have been copied before a copy begins that can wait.
	backlogPause = 5 * time.Second
)

// request asks a node for one copy.
type request struct {
	copyplan.Item
	target  string
	purpose disk.Purpose
}

func newRequest(p copyplan.Plan, target string) request {
	purpose := disk.ForReplica
	switch {
	case p.Kind == copyplan.UnusedImage:
		purpose = disk.ForUnused
	case p.Kind == copyplan.Dataset, p.IsStranded():
		// ForReplica would stop at image_disk_percent, which the disks of a used lab have reached.
		purpose = disk.ForFiles
	}
	return request{p.Item, target, purpose}
}

func (r request) isImage() bool { return r.Kind != copyplan.Dataset }

// pause keeps a request from being repeated at once.
type pause struct {
	length  time.Duration
	until   time.Time
	noSpace bool // the target has refused an image for lack of space
}

// attempts is what a node remembers of its requests.
type attempts struct {
	open   map[request]bool
	pauses map[request]pause
	// lastImage is when the latest request for an image has ended.
	lastImage time.Time
}

func newAttempts() attempts {
	return attempts{open: map[request]bool{}, pauses: map[request]pause{}}
}

// begin returns the requests that should start now, and counts them as open.
func (a *attempts) begin(hosts copyplan.Hosts, plans []copyplan.Plan) (begun []request) {
	urgent := slices.DeleteFunc(slices.Clone(plans), func(p copyplan.Plan) bool { return p.CanWait })
	backlog := slices.DeleteFunc(slices.Clone(plans), func(p copyplan.Plan) bool { return !p.CanWait })

	for _, p := range append(urgent, backlog...) {
		for a.hasSlot(p, hosts.Now) {
			targets, _ := hosts.Targets(p)
			targets = slices.DeleteFunc(targets, func(node string) bool { return a.mustWait(newRequest(p, node), hosts.Now) })
			if len(targets) == 0 {
				break
			}

			// Hosts that have failed less come first, or the best host could keep all others from being tried.
			rank := hosts.Ranking(p.Item)
			best := newRequest(p, slices.MinFunc(targets, func(x, y string) int {
				return cmp.Or(cmp.Compare(a.pauses[newRequest(p, x)].length, a.pauses[newRequest(p, y)].length), rank(x, y))
			}))
			a.open[best] = true
			begun = append(begun, best)
		}
	}
	return begun
}

// hasSlot reports whether a plan needs a further request, and the limit allows one.
func (a *attempts) hasSlot(p copyplan.Plan, now time.Time) bool {
	if a.countOpen(func(r request) bool { return r.ID == p.ID }) >= p.Due {
		return false
	}

	images := a.countOpen(request.isImage)
	if p.Kind == copyplan.Dataset {
		return len(a.open)-images < datasetsAtOnce
	}
	if p.CanWait {
		return images == 0 && now.Sub(a.lastImage) >= backlogPause
	}
	return images < imagesAtOnce
}

func (a *attempts) mustWait(r request, now time.Time) bool {
	// A host gets one image at a time, so that a slow engine cannot take all slots.
	isBusy := r.isImage() && a.countOpen(func(o request) bool { return o.isImage() && o.target == r.target }) > 0
	return isBusy || a.open[r] || now.Before(a.pauses[r].until)
}

func (a *attempts) countOpen(counts func(request) bool) (n int) {
	for r := range a.open {
		if counts(r) {
			n++
		}
	}
	return n
}

// end closes a request. An image has a pause even after a success, because plain docker may remove each copy as it arrives.
func (a *attempts) end(r request, err error, now time.Time) {
	delete(a.open, r)
	if r.isImage() {
		a.lastImage = now
	}
	if err == nil && !r.isImage() {
		delete(a.pauses, r)
		return
	}

	length := min(max(2*a.pauses[r].length, firstPause), longestPause)
	a.pauses[r] = pause{length: length, until: now.Add(length)}
}

func (a *attempts) forgetOld(now time.Time) {
	maps.DeleteFunc(a.pauses, func(_ request, p pause) bool { return now.Sub(p.until) > pauseLife })
}

// noteNoSpace records that the target has no room for an image.
func (a *attempts) noteNoSpace(r request, now time.Time) {
	a.pauses[r] = pause{length: longestPause, until: now.Add(longestPause), noSpace: true}
}

// lacksSpace reports whether only the disks of other hosts keep an image from being copied.
func (a *attempts) lacksSpace(hosts copyplan.Hosts, p copyplan.Plan) bool {
	targets, hasFull := hosts.Targets(p)
	if len(targets) == 0 {
		return hasFull
	}
	return !slices.ContainsFunc(targets, func(node string) bool { return !a.pauses[newRequest(p, node)].noSpace })
}
