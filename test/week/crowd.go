package week

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
)

const crowdGPUs = 8 // on each host

// Crowd is a cluster that is full and has a long queue, and in which the leader has nothing left to do.
type Crowd struct {
	*cluster
	seen queue.Activities
}

// NewCrowd returns a crowd of the size times 50 hosts with 8 GPUs, 1,000 containers in the queue and, with limits, 30
// earmarks. Each GPU has a container, and each user two of them. Those in the queue are other users', and want one GPU or
// two. One container on each earmarked host is idle.
func NewCrowd(size int, limits bool) (*Crowd, error) {
	c := &Crowd{cluster: newCluster(50*size, crowdGPUs, ledger.Version), seen: queue.Activities{}}
	for h, node := range c.nodes {
		c.seen[node] = map[string]protocol.Activity{}
		for g := range crowdGPUs {
			name := fmt.Sprint("runs-", h, "-", g)
			c.apply(ledger.Command{Reserve: newReserve(name, fmt.Sprint("holder", h, "-", g/usualQuota), 1, []string{node})})
			c.confirm(name)
			c.seen[node][c.Placement(name).Container] = protocol.Activity{}
		}
	}
	if err := c.addQueue(1000 * size); err != nil {
		return nil, err
	}
	if c.now += idle; limits {
		c.setLimits(usualQuota)
		for h, node := range c.nodes[:30*size] {
			idler := c.Placement(fmt.Sprint("runs-", h, "-0"))
			c.seen[node][idler.Container] = protocol.Activity{Idle: idle}
			c.apply(ledger.Command{Preempt: &ledger.Preempt{
				For: fmt.Sprint("waits-", 2*h), Nodes: []string{node}, Victims: []ledger.Victim{{Placement: idler.ID, Reason: ledger.ReasonIdle, Idle: idle}},
			}})
		}
	}
	for _, keep := range queue.Plan(c.Ledger, c.clock(), allWell()) {
		c.apply(keep)
	}
	return c, c.getError()
}

// addQueue puts containers in the queue by way of a snapshot, because each Reserve would look at all that are there.
func (c *Crowd) addQueue(n int) error {
	var like [2]ledger.Placement
	for i := range like {
		c.apply(ledger.Command{Reserve: newReserve("like", "", 1+i, c.nodes)})
		like[i] = *c.Placement("like")
		c.apply(ledger.Command{Release: &ledger.Release{Placement: "like"}})
	}
	var saved bytes.Buffer
	if _, err := c.Snapshot().WriteTo(&saved); err != nil {
		return err
	}
	for i := range n {
		p := like[i%2]
		p.ID, p.Owner = fmt.Sprint("waits-", i), fmt.Sprint("waiter", i/4)
		p.Name, p.Container = p.ID, p.ID
		p.QueueEntry = &ledger.QueueEntry{Since: c.clock(), Rank: c.clock().Add(time.Duration(i))}
		if err := json.NewEncoder(&saved).Encode(p); err != nil {
			return err
		}
	}
	count := func(n int) string { return fmt.Sprintf(`"placements":%d,`, n) }
	had := len(c.nodes) * crowdGPUs
	return c.Restore(strings.NewReader(strings.Replace(saved.String(), count(had), count(had+n), 1)))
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
			c.apply(ledger.Command{Reserve: newReserve("new", "newcomer", 1, c.nodes)})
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
