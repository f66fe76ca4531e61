package sched

import (
	"errors"
	"fmt"
	"math"
	"strconv"
)

// A GPU is free, held whole, or shared. A share is a part of one GPU's memory, and the containers take turns computing.

const (
	// MinShare is the smallest share, in bytes. Each process needs some hundred MiB for its CUDA context alone.
	MinShare = 1 << 30
	// MinOverhead is how many bytes of a GPU are kept from shares even if its host measures less.
	MinOverhead = 512 << 20
	// wholeGPU is how many bytes of a GPU count as held if a container has the GPU to itself.
	wholeGPU = math.MaxInt64
)

// Share is a granted part of a GPU. The zero value means that the grant's GPUs are whole.
type Share struct {
	// Bytes is the size of the share, and Total the memory of its GPU.
	Bytes, Total int64
}

// IsZero reports whether there is no share.
func (s Share) IsZero() bool { return s.Bytes == 0 }

// Fraction returns as how much of a GPU the share counts.
func (s Share) Fraction() GPUCount { return max(1, GPUCount(s.Bytes*int64(OneGPU)/max(1, s.Total))) }

// Sharing says how a GPU's host keeps containers within their shares, or why the GPU takes none. It is empty until the
// host has said that.
type Sharing string

// The values of Sharing. They are stored in the log.
const (
	SharingEnforced  Sharing = "enforced"  // the driver refuses memory beyond a share
	SharingWatched   Sharing = "watched"   // the host stops a container that outgrows its share
	SharingExclusive Sharing = "exclusive" // the GPU's compute mode admits at most one process
	SharingUnified   Sharing = "unified"   // the GPU has no memory of its own
)

// WhyUnshared says why the GPU takes no shares, or returns "" if it does.
func (g *GPU) WhyUnshared() string {
	switch {
	case g.Profile != "":
		return "it is a MIG device"
	case g.Sharing == SharingEnforced, g.Sharing == SharingWatched:
		return ""
	case g.Sharing == SharingExclusive:
		return "its compute mode admits only one process"
	case g.Sharing == SharingUnified:
		return "it has no memory of its own"
	}
	return "its host has not reported that it supports shares"
}

// Shareable returns how many bytes all shares of the GPU may have together.
func (g *GPU) Shareable() int64 {
	if g.WhyUnshared() != "" {
		return 0
	}
	return max(0, g.Memory-g.overhead())
}

func (g *GPU) overhead() int64 {
	return max(MinOverhead, g.Overhead)
}

// GPUCount is a number of GPUs in fixed point. Integers keep sums the same on all replicas.
type GPUCount int64

// OneGPU is a whole GPU. Thirds and eighths of it are exact. It is coarse enough that 6 GiB count as a quarter of a GPU
// whose driver reports a few MiB less than 24 GiB.
const OneGPU GPUCount = 1200

// WholeGPUs returns the count of n GPUs.
func WholeGPUs(n int) GPUCount { return GPUCount(n) * OneGPU }

// Float returns the number of GPUs, rounded to thousandths.
func (n GPUCount) Float() float64 { return math.Round(float64(n)*1000/float64(OneGPU)) / 1000 }

// RoundUp returns the smallest number of whole GPUs that is not less.
func (n GPUCount) RoundUp() int { return int((n + OneGPU - 1) / OneGPU) }

// String returns the number of GPUs, such as "2" or "0.083".
func (n GPUCount) String() string { return strconv.FormatFloat(n.Float(), 'f', -1, 64) }

// CountGPUs returns how many GPUs the grant has. A share counts as its fraction, and a MIG device as one.
func (g *Grant) CountGPUs() GPUCount {
	if !g.Share.IsZero() {
		return g.Share.Fraction()
	}
	return WholeGPUs(len(g.GPUs))
}

// Share returns the size of the share that the request asks for, in bytes, or 0.
func (r *Request) Share() int64 {
	if len(r.GPUs) != 1 {
		return 0
	}
	return r.GPUs[0].Share
}

func (r *Request) checkShare(w *GPURequest) error {
	switch {
	case w.Share == 0:
		return nil
	case len(r.GPUs) > 1 || r.AllGPUs:
		return errors.New("a container can have a share of only one GPU, and no other GPU beside it: write --gpus 1,share=SIZE")
	case w.Profile != "":
		return errors.New("a MIG device cannot be shared: ask for either mig= or share=")
	case w.Share < MinShare:
		return errors.New("a share of a GPU must be at least 1g, because each process needs some hundred MiB for CUDA itself: write a size such as share=4g")
	}
	return nil
}

// Shared returns how many bytes of a GPU are held by shares. It is 0 if a container has the whole GPU.
func (h *Held) Shared(uuid string) int64 {
	if held := h.gpus[uuid]; held < wholeGPU/2 { // CountOnce may have lowered wholeGPU
		return held
	}
	return 0
}

// Admits reports whether a GPU has capacity for a share that was granted earlier.
func (h *Held) Admits(uuid string, s Share) bool {
	return s.Bytes <= s.Total-MinOverhead-h.gpus[uuid]
}

// CountOnce takes out what two added grants have in common, if only one of their containers can run: the smaller share of one GPU.
func (h *Held) CountOnce(a, b *Grant) {
	if !a.Share.IsZero() && !b.Share.IsZero() && a.GPUs[0] == b.GPUs[0] {
		h.gpus[a.GPUs[0]] -= min(a.Share.Bytes, b.Share.Bytes)
	}
}

// FreeForShares returns the largest share that an available GPU of the host could take now, reservations aside.
func (h *Host) FreeForShares(g *GPU) int64 {
	if !g.Unavailable.IsZero() {
		return 0
	}
	return max(0, g.Shareable()-h.Held.gpus[g.UUID])
}

// spot is a GPU that has capacity for a share.
type spot struct {
	gpu    int // -1: none
	shared bool
	left   int64 // bytes, with the share
}

// isTighter reports whether a share should go to s rather than to other. The fullest shared GPU comes first, which keeps
// whole GPUs free, and large gaps for large shares.
func (s spot) isTighter(other spot) bool {
	switch {
	case s.gpu < 0 || other.gpu < 0:
		return s.gpu >= 0
	case s.shared != other.shared:
		return s.shared
	}
	return s.left < other.left
}

// findSpot returns the GPU for a share. With first, any GPU that has capacity will do.
func (h *Host) findSpot(w *GPURequest, first bool) spot {
	best := spot{gpu: -1}
	for i := range h.GPUs {
		g := &h.GPUs[i]
		held := h.Held.gpus[g.UUID]
		s := spot{gpu: i, shared: held > 0, left: g.Memory - g.overhead() - w.Share - min(held, g.Memory)}
		if s.left < 0 || !s.isTighter(best) || !g.isOpenFor(w) {
			continue
		}
		if best = s; first {
			break
		}
	}
	return best
}

func (g *GPU) isOpenFor(w *GPURequest) bool {
	return g.Unavailable.IsZero() && w.Share >= g.Reserved && w.takes(g)
}

// NoSlack is the [Host.Slack] of a request that joins no shared GPU.
const NoSlack = math.MaxInt64

// Slack returns how many bytes stay free on the shared GPU that a share would join on this host, or NoSlack. A host with
// less slack is the better one.
func (h *Host) Slack(r *Request) int64 {
	if r.Share() > 0 {
		if s := h.findSpot(&r.GPUs[0], false); s.shared {
			return s.left
		}
	}
	return NoSlack
}

func fitShare(h *Host, w *GPURequest) (Shortage, bool) {
	if h.findSpot(w, true).gpu >= 0 {
		return Shortage{}, true
	}
	shortage := Shortage{Kind: NoGPU, Of: OfGPUMemory, Need: w.Share, Free: h.findLargestShare(w), What: w.words()}
	suitable, reserved := 0, 0
	for i := range h.GPUs {
		g := &h.GPUs[i]
		if !w.takes(g) {
			continue
		}
		suitable++
		if h.FreeForShares(g) >= w.Share {
			reserved++
		}
	}
	switch {
	case suitable == 0:
		return describeUnshared(h, w), false
	case reserved > 0:
		shortage.Why = fmt.Sprint(reserved, " reserved for a queued container")
		shortage.WhyNameless = shortage.Why
	default:
		shortage.Why, shortage.WhyNameless = h.unavailableReasons(func(i int) bool { return w.takes(&h.GPUs[i]) })
	}
	return shortage, false
}

// describeUnshared returns the shortage of a host none of whose GPUs could ever take the share.
func describeUnshared(h *Host, w *GPURequest) Shortage {
	shortage := Shortage{Kind: TooSmall, Of: OfGPUs, Need: 1, What: w.words()}
	largest := int64(0)
	for i := range h.GPUs {
		g := &h.GPUs[i]
		if !w.matchesGPU(g) || !SameModel(parent(g.Model), w.Model) {
			continue
		}
		largest = max(largest, g.Shareable())
		if why := g.WhyUnshared(); why != "" {
			shortage.What = w.words() + " that can be shared (" + why + ")"
		}
	}
	if largest > 0 {
		return Shortage{Kind: TooSmall, Of: OfGPUMemory, Need: w.Share, Free: largest, What: w.words()}
	}
	return shortage
}

// CountOn returns the least that a request for GPUs would count on the host, or 0 if the host has no GPU for its share.
func (r *Request) CountOn(h *Host) GPUCount {
	if r.AllGPUs {
		return WholeGPUs(len(h.GPUs))
	}
	if r.Share() == 0 {
		return WholeGPUs(len(r.GPUs))
	}
	share := Share{Bytes: r.Share()}
	for i := range h.GPUs {
		if g := &h.GPUs[i]; g.Memory > share.Total && r.GPUs[0].takes(g) {
			share.Total = g.Memory
		}
	}
	if share.Total == 0 {
		return 0
	}
	return share.Fraction()
}

// Takes reports whether the GPU could be one of the request's, if it were free.
func (r *Request) Takes(g *GPU) bool {
	for i := range r.GPUs {
		if r.GPUs[i].takes(g) {
			return true
		}
	}
	return r.AllGPUs
}
