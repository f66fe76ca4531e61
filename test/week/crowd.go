package week

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
	"ddocker/sched"
)

const (
	crowdGPUs     = 8  // on each host
	crowdEarmarks = 30 // for each 50 hosts
)

// Crowd is a cluster that is full and has a long queue, and in which the leader has nothing left to do.
type Crowd struct {
	*cluster
	seen queue.Activities
}

// NewCrowd returns a crowd of the scale times 50 hosts with 8 GPUs, 1,000 containers in the queue and, with limits, 30
// earmarks. Each GPU has a container, and each user two of them. Those in the queue are other users', and want one GPU or
// two. One container on each earmarked host is idle.
func NewCrowd(scale int, limits bool) (*Crowd, error) {
	c := newEmptyCrowd(scale)
	for h := range c.nodes {
		c.fill(h, size{gpus: 1}, usualQuota)
	}
	queued := c.draft("waits", 1000*scale, size{gpus: 1}, size{gpus: 2})
	return c, c.complete(queued, scale, limits)
}

// NewMixedCrowd is [NewCrowd] with limits, in which containers also take cores. The users of the hosts without earmarks hold twice
// their quota, and own a quarter of the queue. Another quarter is a sweep without GPUs, which has a member on all but two hosts. The rest
// is within quota, and needs the GPU model of the earmarked hosts.
func NewMixedCrowd(scale int) (*Crowd, error) {
	c, member := newEmptyCrowd(scale), size{cores: 12}
	for h, node := range c.nodes {
		perUser := usualQuota
		if h >= crowdEarmarks*scale {
			perUser *= 2
		}
		c.fill(h, size{gpus: 1, cores: 2}, perUser)
		if h < len(c.nodes)-2 {
			r := newReserve(fmt.Sprint("member-", h), "sweeper", member, []string{node})
			r.Job = &ledger.Job{Name: "sweep", Index: 1 + h}
			c.run(r)
		}
	}
	model := sched.GPURequest{Model: string(a100)}
	within := c.draft("waits", 500*scale, size{gpus: 1, gpu: model, cores: 6}, size{gpus: 2, gpu: model, cores: 6})
	over, sweep := c.draft("over", 250*scale, size{gpus: 1, cores: 6}), c.draft("sweep", 250*scale, member)
	for i := range over {
		over[i].Owner = nameHolder(len(c.nodes)-1-i/20, 0)
		sweep[i].Owner, sweep[i].Job = "sweeper", &ledger.Job{Name: "sweep", Index: len(c.nodes) + i}
	}
	return c, c.complete(slices.Concat(within, over, sweep), scale, true)
}

func newEmptyCrowd(scale int) *Crowd {
	hosts := make([][]gpuModel, 50*scale)
	for h := range hosts {
		model := a40
		if h < crowdEarmarks*scale {
			model = a100
		}
		hosts[h] = slices.Repeat([]gpuModel{model}, crowdGPUs)
	}
	return &Crowd{cluster: newCluster(hosts), seen: queue.Activities{}}
}

func nameHolder(host, user int) string { return fmt.Sprint("holder", host, "-", user) }

// fill runs a container on each GPU of a host.
func (c *Crowd) fill(host int, each size, perUser int) {
	c.seen[c.nodes[host]] = map[string]protocol.Activity{}
	for g := range crowdGPUs {
		c.run(newReserve(fmt.Sprint("runs-", host, "-", g), nameHolder(host, g/perUser), each, c.nodes[host:host+1]))
	}
}

func (c *Crowd) run(r *ledger.Reserve) {
	c.apply(ledger.Command{Reserve: r})
	c.confirm(r.Placement)
	p := c.Placement(r.Placement)
	c.apply(ledger.Command{Begin: &ledger.Begin{Placement: p.ID, Node: p.Node}})
	c.seen[p.Node][p.Container] = protocol.Activity{}
}

// draft returns n containers for the queue, which have the sizes in turn. Each user owns four.
func (c *Crowd) draft(name string, n int, sizes ...size) (queued []ledger.Placement) {
	var like []ledger.Placement
	for _, s := range sizes {
		c.apply(ledger.Command{Reserve: newReserve("like", "", s, c.nodes[:1])})
		like = append(like, *c.Placement("like"))
		c.apply(ledger.Command{Release: &ledger.Release{Placement: "like"}})
	}
	for i := range n {
		p := like[i%len(like)]
		p.ID, p.Owner = fmt.Sprint(name, "-", i), fmt.Sprint("waiter", i/4)
		p.Name, p.Container = p.ID, p.ID
		queued = append(queued, p)
	}
	return queued
}

// complete adds the queue and the earmarks, and lets the leader act.
func (c *Crowd) complete(queued []ledger.Placement, scale int, limits bool) error {
	if err := c.addQueue(queued); err != nil {
		return err
	}
	if c.now += idle; limits {
		c.setLimits(usualQuota)
		for h, node := range c.nodes[:crowdEarmarks*scale] {
			idler := c.Placement(fmt.Sprint("runs-", h, "-0"))
			c.seen[node][idler.Container] = protocol.Activity{Idle: idle}
			c.apply(ledger.Command{Preempt: &ledger.Preempt{
				For: queued[2*h].ID, Nodes: []string{node}, Victims: []ledger.Victim{{Placement: idler.ID, Reason: ledger.ReasonIdle, Idle: idle}},
			}})
		}
	}
	for range maxRounds {
		before := c.accepted
		for i, command := range queue.Plan(c.Ledger, c.clock(), allWell()) {
			c.applyPlanned(i, command)
		}
		if command, due := queue.PlanPreemption(c.Ledger, c.clock(), allWell(), c.seen); due {
			c.apply(command)
		}
		if c.accepted == before {
			break
		}
	}
	return c.getError()
}

// addQueue puts containers in the queue by way of a snapshot, because each Reserve would look at all that are there.
func (c *Crowd) addQueue(queued []ledger.Placement) error {
	var saved bytes.Buffer
	if _, err := c.Snapshot().WriteTo(&saved); err != nil {
		return err
	}
	for i, p := range queued {
		p.QueueEntry = &ledger.QueueEntry{Since: c.clock(), Rank: c.clock().Add(time.Duration(i))}
		if err := json.NewEncoder(&saved).Encode(p); err != nil {
			return err
		}
	}
	count := func(n int) string { return fmt.Sprintf(`"placements":%d,`, n) }
	had := 0
	for _, running := range c.seen {
		had += len(running)
	}
	return c.Restore(strings.NewReader(strings.Replace(saved.String(), count(had), count(had+len(queued)), 1)))
}

func (c *Crowd) getError() error {
	if len(c.faults) > 0 {
		return errors.New(c.faults[0])
	}
	return nil
}

// Chore is something that is done under the ledger's lock. It leaves the crowd as it was.
type Chore struct {
	Name string
	Do   func(*Crowd) error
}

// Chores returns those whose time depends on the queue.
func Chores() []Chore {
	return []Chore{
		{"Queue", func(c *Crowd) error { c.Queue(c.clock()); return nil }},
		{"Plan", func(c *Crowd) error { return expectNothing(len(queue.Plan(c.Ledger, c.clock(), allWell())) > 0) }},
		{"PlanPreemption", func(c *Crowd) error {
			_, due := queue.PlanPreemption(c.Ledger, c.clock(), allWell(), c.seen)
			return expectNothing(due)
		}},
		{"Reserve", func(c *Crowd) error {
			c.apply(ledger.Command{Reserve: newReserve("new", "newcomer", size{gpus: 1}, c.nodes)})
			c.apply(ledger.Command{Release: &ledger.Release{Placement: "new"}})
			return c.getError()
		}},
	}
}

func expectNothing(due bool) error {
	if due {
		return errors.New("the leader has something to do in a crowd that is at rest")
	}
	return nil
}
