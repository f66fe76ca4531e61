package ledger

import (
	"fmt"
	"slices"
	"time"

	"ddocker/sched"
)

// A container that uses more GPU memory than its share makes the GPU unavailable, and its holder stops it if it has a neighbour.

// Excess says that one run of a container has used more than its share. Like a Placement, it is never modified.
type Excess struct {
	Container string `json:"container"`
	Started   string `json:"started"` // as its engine writes it
	// GPU is the index of its GPU on the host with the name Host. Used is in bytes.
	Host  string      `json:"host"`
	GPU   string      `json:"gpu"`
	Used  int64       `json:"used"`
	Share sched.Share `json:"share"`
	// Stopped says that the holder has ended the run for that. In the ledger, At is the leader's time of the first report.
	Stopped bool      `json:"stopped,omitempty"`
	At      time.Time `json:"at"`
	// Name and Owner are set if the stop has removed the container, because of --rm.
	Name  string `json:"name,omitempty"`
	Owner string `json:"owner,omitempty"`
}

// Outgrow records an excess, or with Over withdraws it. Only the holder sends it.
type Outgrow struct {
	Placement string `json:"placement"`
	Node      string `json:"node"`
	Excess    Excess `json:"excess"`
	Over      bool   `json:"over,omitempty"`
}

// maxOutgrown is how many removed containers are remembered for their owners' notices.
const maxOutgrown = 256

// IsOf reports whether the excess, which may be nil, is about this run.
func (e *Excess) IsOf(container, started string) bool {
	return e != nil && e.Container == container && e.Started == started
}

// IsStop reports whether the excess, which may be nil, has ended its run.
func (e *Excess) IsStop() bool { return e != nil && e.Stopped }

func (l *Ledger) outgrow(c *Outgrow) Result {
	now := c.Excess
	now.At = l.at.UTC()
	if now.Name != "" {
		if !slices.ContainsFunc(l.outgrown, func(e Excess) bool { return e.Container == now.Container }) {
			l.outgrown = append(slices.Clone(l.outgrown[max(0, len(l.outgrown)+1-maxOutgrown):]), now)
		}
		return Result{}
	}
	old := l.Placement(c.Placement)
	if old == nil || old.Node != c.Node {
		return Result{}
	}
	p, isKnown := *old, old.Excess.IsOf(now.Container, now.Started)
	isRepeated := isKnown && old.Excess.Stopped == now.Stopped
	switch {
	case c.Over && isRepeated:
		p.Excess = nil
	case c.Over, now.Container != old.Container, isKnown && old.Excess.Stopped:
		return Result{} // the command is late
	case isRepeated:
		now.At, p.Excess = old.Excess.At, &now
	default:
		p.Excess = &now
	}
	return l.replace(&p)
}

// Outgrown returns the excesses whose stops have removed their containers, oldest first.
func (l *Ledger) Outgrown() []Excess { return l.outgrown }

// PresentExcess returns the excess of the container that the placement has now, or nil.
func (p *Placement) PresentExcess() *Excess {
	if p == nil || p.Excess == nil || p.Excess.Container != p.Container {
		return nil
	}
	return p.Excess
}

// IsAboveShare reports whether the container runs on with more than its share.
func (p *Placement) IsAboveShare() bool { return p.PresentExcess() != nil && !p.Excess.Stopped }

// MustReturnGPU reports whether a container above its share must stop even without a neighbour: its account is beyond the hard limit,
// and another account waits for the GPU. A stop may delete files, so only one container of an account must stop at a time.
func (l *Ledger) MustReturnGPU(p *Placement, now time.Time) bool {
	if !l.HasQueue() || !l.IsBeyondHardLimit(p) {
		return false
	}
	queue, nodes := l.Next(now, func(*Placement, string) bool { return true })
	gate := l.GateAt(now)
	for _, outgrown := range slices.DeleteFunc(l.listUnder(&l.exempt, p.CountsFor()), func(q *Placement) bool { return !q.IsAboveShare() }) {
		node, leaves := outgrown.Node, func(q *Placement) bool { return q == outgrown }
		for i, w := range queue {
			isWaiting := nodes[i] == "" && !w.IsEarmarked() && gate.Blocker(w) == QueueBlockerNone
			hasClaim := w.WantsGPUs() && !w.Spare && w.CountsFor() != p.CountsFor()
			if isWaiting && hasClaim && l.FitsWithout(w, node, leaves) && !l.FitsWithout(w, node, noPlacement) && l.Eligibility(w, ForQueue).Allows(node) {
				return outgrown.ID == p.ID
			}
		}
	}
	return false
}

// countHeldGPUs returns what the placement's grant counts in quotas and in the queue. A container above its share has made
// the GPU unavailable to all others, and so counts with the whole GPU.
func (p *Placement) countHeldGPUs() sched.GPUCount {
	if p.IsAboveShare() {
		return sched.WholeGPUs(len(p.Grant.GPUs))
	}
	return p.Grant.CountGPUs()
}

// HasOutgrown reports whether the placement rests after a stop for more than its share. A retry would end in the same way.
func (p *Placement) HasOutgrown() bool { return p.End != nil && p.End.Cause == CauseShare }

// findAboveShare returns a container other than but for each GPU of the node that it makes unavailable, by UUID.
func (n *Node) findAboveShare(but string, gone func(*Placement) bool) map[string]*Placement {
	found := map[string]*Placement{}
	for id, p := range n.held {
		if id == but || !p.IsAboveShare() || gone(p) {
			continue
		}
		for _, uuid := range p.Grant.GPUs {
			if other := found[uuid]; other == nil || id < other.ID { // all replicas name the same
				found[uuid] = p
			}
		}
	}
	return found
}

// Needed returns a share that would be large enough, in whole GiB and with a quarter to spare.
func (e *Excess) Needed() int64 { return (e.Used + e.Used/4 + 1<<30 - 1) >> 30 << 30 }

// Describe returns the figures, in words that follow "used".
func (e *Excess) Describe() string {
	const roundUp = 1 << 30 / 100 // the two sizes must not print alike
	return fmt.Sprintf("%s of GPU %s on host %s with a share of %s", sched.Bytes(e.Used+roundUp), e.GPU, e.Host, sched.Bytes(e.Share.Bytes))
}

// Remedy returns advice for the owner: words, and the text to type that follows them. P is nil if the container is gone.
func (e *Excess) Remedy(p *Placement) (words, typed string) {
	size := fmt.Sprintf("%dg", e.Needed()>>30)
	flag, needsWhole := "--gpus 1,share="+size, !new(sched.Held).Admits("", sched.Share{Bytes: e.Needed(), Total: e.Share.Total})
	if needsWhole {
		flag = "--gpus 1"
	}
	switch isOfCompose := p != nil && p.Labels[labelProject] != ""; {
	case p == nil, p.AutoRemove:
		return "run it again with", flag
	case p.Gang() != nil:
		return "before a retry, give it more with", "ddocker jobs update " + flag + " " + p.Job.Name
	case isOfCompose && needsWhole:
		return "in its compose file, remove the GPU's option", "share"
	case isOfCompose:
		return "in its compose file, set the GPU's option", "share: " + size
	case e.Stopped:
		flag = "--start " + flag
	}
	return "give it more with", "ddocker move " + flag + " " + p.Name
}
