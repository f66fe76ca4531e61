package promises

import (
	"slices"
	"time"
)

// tolerance absorbs the rounding in sums of fractions of GPUs.
const tolerance = 1e-4

// Cluster is a cluster at one moment. Times count from any fixed start, and amounts have any unit.
type Cluster struct {
	Now     time.Duration
	Hosts   []Host           // only hosts that take work
	Running []*Work          // everything that holds resources
	Waiting []*Work          // queued requests that wait only for resources, in any order
	Limits  map[string]Limit // by account; an account without an entry has no limit
}

// Host has the resources that containers can get.
type Host struct {
	Name          string
	Cores, Memory int64
	GPUs          []GPU
}

// GPU is a device. Its ID is unique in the cluster.
type GPU struct {
	ID, Model string
	Memory    int64
	Overhead  int64 // the part of the memory that shares cannot get
}

// Limit has an account's limits in GPUs. Infinity stands for none.
type Limit struct{ Quota, Hard float64 }

// Request is what a container needs on one host.
type Request struct {
	Cores, Memory int64
	GPUs          int
	Model         string // "" for any
	MinMemory     int64  // of each GPU; it only tells requests apart, and [Work.OnGPUs] has its effect
	Share         int64  // GPU memory, if the request is for a part of one GPU
}

// Work is a running container or a queued request.
type Work struct {
	Name, Account string
	Request
	Since          time.Duration // when it started or, if queued, when it joined the queue; a preempted one counts from its create
	Requeued       time.Duration // when a preemption put it back in its old place in the queue
	Ends           time.Duration // by its --time; 0 if unknown
	Job, Spare     bool
	Sweeps         bool // it is a member of a sweep, and not the first
	NeverPreempted bool
	JobName        string // equal for the members of a sweep

	// These describe a running container.
	Host    string
	Held    []string // IDs of GPUs
	Gang    string   // containers of one gang stop together
	Leaving bool     // its preemption is decided
	Lasting bool     // no end is in sight, as for a service or a day-old container

	// These describe a queued request.
	OnHosts  []string // the hosts that it can use; nil for all
	OnGPUs   []string // the GPUs that it can use; nil for all
	Nodes    int      // how many hosts a gang needs
	Reserved []string // the hosts that users are told are reserved for it
	Behind   bool     // those hosts were reserved while another request was first
	Draining []string // the GPUs that are reserved for it against smaller shares
	Vacated  []string // the hosts on which containers are preempted for it

	// These describe a queued job among the others of its account.
	Preempted bool     // that has put it in the queue, so later jobs do not pass it
	standing  standing // see [Turns.Recall]
}

func (w *Work) mayUse(h Host) bool { return w.OnHosts == nil || slices.Contains(w.OnHosts, h.Name) }

func (w *Work) accepts(g GPU) bool {
	isNamed := w.OnGPUs == nil || slices.Contains(w.OnGPUs, g.ID)
	return isNamed && w.Share <= g.Memory && (w.Model == "" || w.Model == g.Model)
}

// room is what a host has free for a request.
type room struct {
	cores, memory int64
	gpus          int
}

func (c *Cluster) findRoom(w *Work, h Host, gone []*Work) room {
	free, used := room{cores: h.Cores, memory: h.Memory}, map[string]int64{}
	var whole []string
	for _, r := range c.Running {
		if r.Host != h.Name || slices.Contains(gone, r) {
			continue
		}
		free.cores -= r.Cores
		free.memory -= r.Memory
		if r.Share > 0 && w.Share > 0 {
			used[r.Held[0]] += r.Share
		} else {
			whole = append(whole, r.Held...)
		}
	}
	for _, g := range h.GPUs {
		if w.accepts(g) && !slices.Contains(whole, g.ID) && used[g.ID]+w.Share <= g.Memory-g.Overhead {
			free.gpus++
		}
	}
	return free
}

func (c *Cluster) fitsOn(w *Work, h Host, gone []*Work) bool {
	if !w.mayUse(h) {
		return false
	}
	free := c.findRoom(w, h, gone)
	return free.cores >= w.Cores && free.memory >= w.Memory && free.gpus >= w.GPUs
}

// Fits reports whether a request has room once some running containers are gone.
func (c *Cluster) Fits(w *Work, gone ...*Work) bool {
	hosts := filter(c.Hosts, func(h Host) bool { return c.fitsOn(w, h, gone) })
	return len(hosts) >= max(1, w.Nodes)
}

// count returns how many GPUs a container or request counts for. A queued share counts as on the smallest GPU that could take it.
func (c *Cluster) count(w *Work) float64 {
	if w.Share == 0 {
		return float64(w.GPUs * max(1, w.Nodes))
	}
	var part float64
	for _, h := range c.Hosts {
		for _, g := range h.GPUs {
			if slices.Contains(w.Held, g.ID) || w.Held == nil && w.accepts(g) {
				part = max(part, float64(w.Share)/float64(g.Memory))
			}
		}
	}
	return part * float64(max(1, w.Nodes))
}

func (c *Cluster) sum(list []*Work) (gpus float64) {
	for _, w := range list {
		gpus += c.count(w)
	}
	return gpus
}

func filter[T any](list []T, keep func(T) bool) (kept []T) {
	for _, item := range list {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}
