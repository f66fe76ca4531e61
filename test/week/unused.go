package week

import (
	"slices"

	"ddocker/sched"
)

// Free GPUs are measured by seating the queued requests on them, the largest first. Each round disregards one more
// obstacle, so every GPU and every request counts once. Only the reservations are read from the ledger.

// obstacle is what keeps a queued request from a free GPU that suits it.
type obstacle int

const (
	noObstacle       obstacle = iota // the request fits
	reservedForLarge                 // the GPU or its host is reserved for another request, which needs several GPUs
	lacksDataset
	lacksCoresOrMemory
	filesElsewhere // the container has run on another host
	obstacles      // their number
)

// vacancy is what no container holds on a host.
type vacancy struct {
	gpus   []sched.GPU
	cores  int
	memory int64
}

func (v *vacancy) take(t *task, gpus []sched.GPU) {
	v.cores, v.memory = v.cores-t.cores, v.memory-t.memory
	for _, taken := range gpus {
		v.gpus = slices.DeleteFunc(v.gpus, func(g sched.GPU) bool { return g.UUID == taken.UUID })
	}
}

// seating is one count of the free GPUs.
type seating struct {
	*lab
	vacant   map[string]*vacancy // by node
	reserved map[string]*task    // by node or UUID
	// atLimit has the users whose containers with --rm may open no further GPU.
	atLimit map[string]bool
}

// countUnused returns how many free GPUs the queued requests could use, by obstacle.
func (l *lab) countUnused() (unused [obstacles]int) {
	s := &seating{lab: l, vacant: map[string]*vacancy{}, reserved: map[string]*task{}, atLimit: map[string]bool{}}
	for _, node := range l.nodes {
		s.vacant[node] = &vacancy{slices.Clone(l.gpus[node]), hostCores, hostMemory}
	}
	var queued []*task
	for _, t := range l.tasks {
		switch {
		case t.state >= running:
			s.seat(t, t.nodes, t.held)
		case t.state == waiting && t.gpus > 0:
			queued = append(queued, t)
			s.noteReserved(t)
		}
	}
	slices.SortStableFunc(queued, func(a, b *task) int { return b.gpus*b.hosts - a.gpus*a.hosts })
	for disregarded := range obstacles {
		for i, t := range queued {
			if t != nil && s.trySeat(t, disregarded) {
				unused[disregarded] += t.gpus * t.hosts
				queued[i] = nil
			}
		}
	}
	return unused
}

func (s *seating) noteReserved(t *task) {
	if !t.isLarge() {
		return
	}
	entry := s.Placement(t.ids[0]).QueueEntry
	for _, name := range append(entry.ReservedNodes(), entry.GPUs...) {
		s.reserved[name] = t
	}
}

func (s *seating) seat(t *task, nodes []string, gpus []sched.GPU) {
	for _, node := range nodes {
		s.vacant[node].take(t, gpus)
	}
	if t.kind == evaluation && s.Limits { // the hard limit is one GPU
		s.atLimit[t.owner] = true
	}
}

// trySeat seats a task if it meets no later obstacle than the disregarded one. A share takes a whole GPU here.
func (s *seating) trySeat(t *task, disregarded obstacle) bool {
	if t.kind == evaluation && s.atLimit[t.owner] {
		return false
	}
	var nodes []string
	var gpus []sched.GPU
	for _, node := range s.nodes {
		var usable []sched.GPU
		for _, g := range s.vacant[node].gpus {
			if t.accepts(&g) && s.findObstacle(t, node, g.UUID) <= disregarded {
				usable = append(usable, g)
			}
		}
		if len(usable) < t.gpus {
			continue
		}
		nodes, gpus = append(nodes, node), append(gpus, usable[:t.gpus]...)
		if len(nodes) == t.hosts {
			s.seat(t, nodes, gpus)
			return true
		}
	}
	return false
}

// findObstacle returns the last obstacle between a task and a free GPU.
func (s *seating) findObstacle(t *task, node, uuid string) obstacle {
	isReserved := func(name string) bool { return s.reserved[name] != nil && s.reserved[name] != t }
	switch v := s.vacant[node]; {
	case t.nodes != nil && !slices.Contains(t.nodes, node):
		return filesElsewhere
	case t.cores > v.cores, t.memory > v.memory:
		return lacksCoresOrMemory
	case !t.data.isOn(node):
		return lacksDataset
	case isReserved(node), t.gpu.Share > 0 && isReserved(uuid):
		return reservedForLarge
	}
	return noObstacle
}

// accepts reports whether a GPU has the wanted model, index and memory.
func (s *size) accepts(g *sched.GPU) bool {
	hasModel, hasIndex := s.gpu.Model == "" || s.gpu.Model == g.Model, s.gpu.Index == "" || s.gpu.Index == g.Index
	return hasModel && hasIndex && g.Memory >= s.gpu.Memory
}
