package week

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/sched"
	"ddocker/test/promises"
)

// describe returns the present moment for the judges. Only reservations and earmarks come from the ledger, as users are told them.
func (l *lab) describe() *promises.Cluster {
	c := &promises.Cluster{Now: l.now}
	for _, node := range l.nodes {
		host := promises.Host{Name: node, Cores: hostCores, Memory: hostMemory}
		for _, g := range l.gpus[node] {
			host.GPUs = append(host.GPUs, promises.GPU{ID: g.UUID, Model: g.Model, Memory: g.Memory, Overhead: sched.MinOverhead})
		}
		c.Hosts = append(c.Hosts, host)
	}
	if l.Limits {
		c.Limits = map[string]promises.Limit{}
		for user := range users {
			c.Limits[fmt.Sprint("user", user)] = promises.Limit{Quota: float64(l.Quota), Hard: hardLimit}
		}
	}
	members := map[string]int{} // by sweep
	for _, t := range l.tasks {
		if t.state >= running {
			c.Running = append(c.Running, l.describeRunning(t)...)
		}
		if t.state != waiting || l.isAtHardLimit(t) {
			continue
		}
		if t.sweep != "" && t.nodes == nil { // these are alike, and no more than a quota of them have a claim
			if members[t.sweep]++; members[t.sweep] > l.Quota+1 {
				continue
			}
		}
		c.Waiting = append(c.Waiting, l.describeQueued(t))
	}
	return c
}

// describeWithWholeQueue is [lab.describe] with the waiting tasks that it leaves out.
func (l *lab) describeWithWholeQueue() *promises.Cluster {
	c := l.describe()
	c.Waiting = nil
	for _, t := range l.tasks {
		if t.state == waiting {
			c.Waiting = append(c.Waiting, l.describeQueued(t))
		}
	}
	return c
}

// isAtHardLimit reports whether a task may open no further GPU, because the hard limit is one. It then waits for its
// owner's other containers, and has no claim on those of other users.
func (l *lab) isAtHardLimit(t *task) bool {
	return l.Limits && t.kind == evaluation && slices.ContainsFunc(l.tasks, func(other *task) bool {
		return other.kind == evaluation && other.owner == t.owner && other.state >= running
	})
}

func (t *task) describe(rank int) *promises.Work {
	w := &promises.Work{
		Name: t.ids[rank], Account: t.owner, Job: t.isJob(), Spare: t.spare, NeverPreempted: t.kind == evaluation,
		Request: promises.Request{Cores: int64(t.cores), Memory: t.memory, GPUs: t.gpus, Model: t.gpu.Model, MinMemory: t.gpu.Memory, Share: t.gpu.Share},
	}
	if t.hosts > 1 {
		w.Gang = t.name
	}
	if w.Job {
		w.JobName = cmp.Or(t.sweep, t.name)
	}
	return w
}

// describeRunning returns a task's containers by rank.
func (l *lab) describeRunning(t *task) (containers []*promises.Work) {
	for rank, node := range t.nodes {
		w := t.describe(rank)
		w.Host, w.Since, w.Leaving = node, t.started, t.state == stopping
		w.Lasting = l.now-t.started >= day || !l.Limits && !t.isJob() && !t.spare
		for _, g := range t.held[rank*t.gpus:][:t.gpus] {
			w.Held = append(w.Held, g.UUID)
		}
		containers = append(containers, w)
	}
	return containers
}

func (l *lab) describeQueued(t *task) *promises.Work {
	w := t.describe(0)
	w.Nodes, w.Since, w.Sweeps = t.hosts, t.since, t.index > 1
	if t.isJob() { // a preempted job keeps its place
		w.Since, w.Requeued = t.submitted, t.since
	}
	w.Preempted = t.after != ""
	l.turns.Recall(w)

	for _, node := range l.nodes {
		if t.data.isOn(node) && (t.nodes == nil || slices.Contains(t.nodes, node)) {
			w.OnHosts = append(w.OnHosts, node)
		}
		for _, g := range l.gpus[node] {
			if t.gpu != (sched.GPURequest{}) && t.accepts(&g) {
				w.OnGPUs = append(w.OnGPUs, g.UUID)
			}
		}
	}
	if entry := l.Placement(t.ids[0]).QueueEntry; entry != nil {
		w.Reserved, w.Behind = entry.ReservedNodes(), entry.Soft
		w.Vacated, w.Draining = entry.Earmarked, entry.GPUs
	}
	return w
}
