package promises

import (
	"fmt"
	"slices"
)

// Overtaking judges that later work does not keep the first request in the queue from a free GPU. Its zero value is ready for use.
type Overtaking struct {
	passed map[string]overtaken // by container: the first request, from which its start took something
}

// overtaken is a request as it was at a start.
type overtaken struct {
	name string
	Request
}

// Start records a start, and returns an error if it takes the room in which the first request could have started. The
// cluster is as before the start.
func (o *Overtaking) Start(c *Cluster, started *Work) error {
	delete(o.passed, started.Name)
	for later, first := range o.passed {
		if first.name == started.Name {
			delete(o.passed, later)
		}
	}
	request := started
	if at := slices.IndexFunc(c.Waiting, func(w *Work) bool { return w.Name == started.Name || w.Gang != "" && w.Gang == started.Gang }); at >= 0 {
		request = c.Waiting[at]
	}
	first := c.First()
	if first == nil || first.GPUs == 0 || !c.Precedes(first, request) {
		return nil
	}
	if slices.Contains(request.Vacated, started.Host) { // the room is there only because of this request's quota
		return nil
	}
	if first.Spare && started.GPUs == 0 && !started.Spare { // a sweep does not yield to spare requests
		return nil
	}
	after := *c
	after.Running = append(slices.Clone(c.Running), started)
	isOthersRoom := slices.ContainsFunc(c.Hosts, func(h Host) bool { return h.Name == started.Host && c.isPromisedAway(first, started, h) })
	if c.Fits(first) && !after.Fits(first) && !isOthersRoom {
		return fmt.Errorf("%s takes the room on %s in which %s, the first in the queue, could start", started.Name, started.Host, first.Name)
	}
	for _, h := range c.Hosts {
		if h.Name == started.Host && c.takesFrom(first, started, h) && !c.mayPass(first, started, h) {
			if o.passed == nil {
				o.passed = map[string]overtaken{}
			}
			o.passed[started.Name] = overtaken{first.Name, first.Request}
		}
	}
	return nil
}

// isPromisedAway reports whether a start is excused because a preemption has freed GPUs on its host for another request, without
// which the first has too few there.
func (c *Cluster) isPromisedAway(first, started *Work, h Host) bool {
	// A request that lacks only one GPU still keeps its cores and memory, unless it is spare.
	mayLack := 0
	if started.GPUs == 0 && !first.Spare {
		mayLack = 1
	}

	return slices.ContainsFunc(c.Waiting, func(q *Work) bool {
		isDue := q != first && q.GPUs > 0 && q.Share == 0 && slices.Contains(q.Vacated, h.Name) && c.fitsOn(q, h, nil)
		lacks := first.GPUs - (c.findRoom(first, h, nil).gpus - q.GPUs)
		return isDue && c.fitsOn(first, h, nil) && lacks > mayLack
	})
}

// Check returns an error if the first request waits beside a free GPU only because of work that has passed it.
func (o *Overtaking) Check(c *Cluster) error {
	if len(o.passed) == 0 {
		return nil
	}
	first := c.First()
	if first == nil {
		return nil
	}

	for _, r := range c.Running {
		then := o.passed[r.Name]
		if then.name != first.Name {
			continue
		}

		// A start cannot leave room for a size that a user chooses later. So it must also be in the way of the size that it has passed.
		asPassed := *first
		asPassed.Request = then.Request
		later := filter(c.Running, func(other *Work) bool { return o.passed[other.Name] == then })
		if c.isKeptOff(first, r.Host, later) && c.isKeptOff(&asPassed, r.Host, later) {
			return fmt.Errorf("%s started after %s was first in the queue, and keeps it from a free GPU on %s", r.Name, first.Name, r.Host)
		}
	}
	return nil
}

// isKeptOff reports whether a request waits beside a free GPU of a host only because of some running containers.
func (c *Cluster) isKeptOff(w *Work, host string, by []*Work) bool {
	if c.Fits(w) || !c.Fits(w, by...) {
		return false
	}
	return slices.ContainsFunc(c.Hosts, func(h Host) bool { return h.Name == host && c.findRoom(w, h, nil).gpus > 0 && c.fitsOn(w, h, by) })
}

// FitsOnlyByOvertaking reports whether a request has room, but only with cores or memory that a request before it needs.
func (c *Cluster) FitsOnlyByOvertaking(w *Work) bool {
	earlier := filter(c.Waiting, func(q *Work) bool { return c.Precedes(q, w) })
	rest := *c
	rest.Hosts = filter(c.Hosts, func(h Host) bool {
		return !slices.ContainsFunc(earlier, func(q *Work) bool { return c.takesFrom(q, w, h) && c.fitsOn(q, h, c.Running) })
	})
	return c.Fits(w) && !rest.Fits(w)
}

// takesFrom reports whether a start takes a GPU that the first request could use, or leaves it too few cores or too little memory.
func (c *Cluster) takesFrom(first, started *Work, h Host) bool {
	free := c.findRoom(first, h, nil)
	takesGPU := slices.ContainsFunc(h.GPUs, func(g GPU) bool { return first.accepts(g) && slices.Contains(started.Held, g.ID) })
	takesCores := started.Cores > 0 && free.cores-started.Cores < first.Cores
	takesMemory := started.Memory > 0 && free.memory-started.Memory < first.Memory
	return first.mayUse(h) && (takesGPU || takesCores || takesMemory)
}

// mayPass has the exceptions to the promise. Without them, one large request would make all hosts idle.
func (c *Cluster) mayPass(first, started *Work, h Host) bool {
	mayEndSooner := filter(c.Running, func(r *Work) bool { return r.Ends < started.Ends })
	if started.Ends > 0 && !c.fitsOn(first, h, mayEndSooner) {
		return true // it fills a gap
	}
	if first.Spare {
		return true
	}
	if started.GPUs == 0 && c.findRoom(first, h, nil).gpus >= first.GPUs-1 {
		return false
	}
	if promised := slices.Concat(first.Reserved, first.Vacated); len(promised) > 0 {
		return !slices.Contains(promised, h.Name)
	}
	isWithinQuota := c.IsWithinQuota(first)
	ending := filter(c.Running, func(r *Work) bool { return !r.Lasting && (isWithinQuota || r.Job || r.Ends > 0) })
	return !c.fitsOn(first, h, ending) || !c.Fits(first, ending...)
}
