package follow

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/moves"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

const (
	// window is how many waiters of one kind get permissions. The others move up as these are dispatched.
	window = 16
	// maxNamed is how many containers one command names.
	maxNamed = 256
)

// subject is what is examined: the move of a placement, or a volume for the containers of one owner.
type subject struct{ placement, volume, owner string }

// finding is the result of an examination.
type finding struct {
	of      *ledger.Placement // the waiter for which it was made
	hosts   []string          // as in question
	renewAt time.Time
	verdict fleet.Verdict      // of a volume
	move    *moves.PlannedMove // nil if the container cannot move, or if that is not known
	isTied  bool
}

// question is an examination that is due.
type question struct {
	subject
	of    *ledger.Placement
	hosts []string // the others that could take it, and those that have its volumes; a plan holds while they are the same
}

// kind is the same for waiters that are alike, such as the members of a sweep.
type kind struct {
	owner, job, volumes string
	demand              sched.Demand
}

// round is one decision about the containers that wait on a host.
type round struct {
	l       *ledger.Ledger
	now     time.Time
	answers func(node string) bool
	known   map[subject]finding

	questions []question
	commands  []ledger.Command
	needed    map[subject]bool // the other findings can be forgotten
	busy      map[subject]bool // volumes that the ledger shows in use
}

// decide finds what to examine and to propose for the containers that wait on the node, the most urgent first. It does no I/O.
func (r *round) decide(node string) {
	r.needed, r.busy = map[subject]bool{}, map[subject]bool{}
	if !r.l.HasQueue() {
		return
	}
	waiters := r.l.SelectOn(node, func(p *ledger.Placement) bool {
		return p.MayRelocateUnasked() || len(p.Volumes) > 0 && p.Waits() && !p.IsMigrating()
	})
	slices.SortFunc(waiters, func(a, b *ledger.Placement) int {
		return cmp.Or(cmp.Compare(b.QueueEntry.First, a.QueueEntry.First), a.QueueEntry.Rank.Compare(b.QueueEntry.Rank), cmp.Compare(a.ID, b.ID))
	})
	seen, gate := map[kind]int{}, r.l.Gate()
	for _, p := range waiters {
		k := kind{owner: p.Owner, volumes: strings.Join(p.Volumes, "/"), demand: p.Request.Demand()}
		if p.Job != nil {
			k.job = p.Job.Name
		}
		if seen[k]++; seen[k] > window || gate.Blocker(p) == ledger.QueueBlockerAfter {
			r.setFollows(p, nil)
		} else if p.IsMade() {
			r.decideWaiter(p)
		}
	}
}

func (r *round) decideWaiter(p *ledger.Placement) {
	var hosts []string
	for _, h := range r.l.Hosts() {
		if h.ID != p.Node && r.answers(h.ID) && isOpenFor(r.l, p, h.ID) {
			hosts = append(hosts, h.ID)
		}
	}
	away := r.l.VolumesAway(p)
	if len(hosts) == 0 && len(away) == 0 {
		return
	}
	var names []string
	var stays, isUnknown bool
	for _, o := range ListVolumes(r.l, p) {
		verdict, known := r.judgeVolume(p, o)
		names, stays, isUnknown = append(names, o.Name), stays || known && !r.isDue(p, o, verdict), isUnknown || !known
	}
	if stays {
		r.setFollows(p, nil)
	} else if !isUnknown {
		r.setFollows(p, names)
	}
	switch s := (subject{placement: p.ID}); {
	case !p.MayRelocateUnasked() || len(hosts) == 0:
	case (stays || isUnknown) && len(away) == 0: // a shared volume ties it for a while; only a plan that has succeeded is kept
		r.needed[s] = r.known[s].move != nil
	default:
		for _, o := range away {
			hosts = append(hosts, o.Destination())
		}
		r.decideRelocation(p, hosts)
	}
}

// judgeVolume returns whether a volume could move now, and false until that is known.
func (r *round) judgeVolume(p *ledger.Placement, o *ledger.Object) (fleet.Verdict, bool) {
	s := subject{volume: o.Name, owner: p.Owner}
	if r.l.Settings().FollowLimit() == 0 {
		return fleet.Verdict{Stay: fleet.StayOff}, true
	}
	if _, asked := r.busy[s]; !asked {
		r.busy[s] = o.Transfer != nil || r.l.FindPin(o, "", p) != nil
	}
	if r.busy[s] {
		return fleet.Verdict{Stay: fleet.StayPinned}, true
	}
	f, known := r.known[s]
	r.need(question{subject: s, of: p}, known)
	return f.verdict, known
}

func (r *round) isDue(p *ledger.Placement, o *ledger.Object, v fleet.Verdict) bool {
	if v.Stay != fleet.StayNone {
		return false
	}
	at, may := FollowAt(r.l, p, o, v.Size.Bytes())
	return may && !r.now.Before(at)
}

// need keeps a finding, and asks for a new one if it is missing or old.
func (r *round) need(q question, isValid bool) {
	if !r.needed[q.subject] && (!isValid || !r.now.Before(r.known[q.subject].renewAt)) {
		r.questions = append(r.questions, q)
	}
	r.needed[q.subject] = true
}

// setFollows lets these volumes follow a waiter, or none. Waiters with the same news share a command.
func (r *round) setFollows(p *ledger.Placement, volumes []string) {
	off := len(volumes) == 0
	isUnmarked := func(name string) bool { return !r.l.Object(ledger.Volume, name).Filled }
	if p.QueueEntry.Follows != off && !slices.ContainsFunc(volumes, isUnmarked) {
		return
	}
	for _, c := range r.commands {
		if f := c.AllowFollow; f != nil && slices.Equal(f.Volumes, volumes) && len(f.Placements) < maxNamed {
			f.Placements = append(f.Placements, p.ID)
			return
		}
	}
	r.commands = append(r.commands, ledger.Command{AllowFollow: &ledger.AllowFollow{Placements: []string{p.ID}, Volumes: volumes, Off: off}})
}

// decideRelocation gives a job its permission before another host has capacity. Otherwise newer containers would always get it first.
func (r *round) decideRelocation(p *ledger.Placement, hosts []string) {
	if suitsOwnHost(r.l, p) && r.now.Sub(p.QueueEntry.Since).Abs() < moveOverhead { // most are dispatched on their own host by then
		return
	}
	s := subject{placement: p.ID}
	f, known := r.known[s]
	known = known && f.of.Container == p.Container && f.of.QueueEntry.Since.Equal(p.QueueEntry.Since)
	r.need(question{s, p, hosts}, known && slices.Equal(f.hosts, hosts))
	if !known || f.move == nil && !f.isTied {
		return
	}
	allow := &ledger.AllowRelocation{Placement: p.ID, Container: p.Container, Since: p.QueueEntry.Since}
	if f.move != nil {
		m := &f.move.Migrate
		if at, may := ResumeAt(r.l, p, f.move); may && !r.now.Before(at) {
			allow.Relocation = &ledger.Relocation{Nodes: slices.Sorted(slices.Values(m.Candidates)), Request: m.Request, By: m.By, Volumes: m.Volumes}
		}
	}
	if !isSameRelocation(p.QueueEntry.Relocation, allow.Relocation) {
		r.commands = append(r.commands, ledger.Command{AllowRelocation: allow})
	}
}

func isSameRelocation(a, b *ledger.Relocation) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.By == b.By && slices.Equal(a.Nodes, b.Nodes) && slices.Equal(a.Volumes, b.Volumes)
}
