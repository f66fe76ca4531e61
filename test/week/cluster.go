package week

import (
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/sched"
	"ddocker/settings"
)

// The limits, where there are any.
const (
	usualQuota = 2
	timeLimit  = 72 * time.Hour
	idle       = 2 * time.Hour
	notice     = settings.DefaultNotice
	grace      = settings.DefaultGrace
)

// cluster is a ledger with a clock.
type cluster struct {
	*ledger.Ledger
	now      time.Duration
	nodes    []string
	accepted int // commands
	// faults are the commands that the ledger has refused, and the rules that were broken.
	faults []string
}

func newCluster(hosts, gpus, level int) *cluster {
	c := &cluster{Ledger: ledger.New()}
	c.apply(ledger.Command{Raise: &ledger.Raise{To: level}})
	for i := range hosts {
		node, has := fmt.Sprintf("h%03d", i), ledger.Capacity{Memory: 512 << 30}
		for core := range 32 {
			has.Cores = has.Cores.Union(sched.CPUs(core))
		}
		for g := range gpus {
			has.GPUs = append(has.GPUs, sched.GPU{UUID: fmt.Sprintf("GPU-%s-%d", node, g), Index: fmt.Sprint(g), Model: "NVIDIA A40", Memory: gpuMemory})
			if c.KeepsShares() {
				has.GPUs[g].Sharing = sched.SharingWatched
			}
		}
		c.apply(ledger.Command{Register: &ledger.Register{Node: node, Name: node, Speaks: ledger.Version, Capacity: has}})
		c.apply(ledger.Command{Observe: &ledger.Observe{Node: node}})
		c.apply(ledger.Command{Survey: &ledger.Survey{Node: node}})
		c.nodes = append(c.nodes, node)
	}
	return c
}

func (c *cluster) setLimits(quota int) {
	set := settings.Default()
	set.Limits = settings.Limits{settings.Everybody: {GPUs: new(float64(quota)), Time: timeLimit, Idle: idle}}
	c.apply(ledger.Command{Configure: &set})
}

func (c *cluster) clock() time.Time { return time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).Add(c.now) }

func (c *cluster) failf(format string, args ...any) {
	c.faults = append(c.faults, c.clock().Format("Mon 15:04: ")+fmt.Sprintf(format, args...))
}

// try applies a command that the ledger may refuse.
func (c *cluster) try(command ledger.Command) error {
	data, err := ledger.Encode(command)
	if err != nil {
		return err
	}
	if refusal := c.Apply(c.Index()+1, c.clock(), data).Refusal; refusal != nil {
		return fmt.Errorf("%s: %w", data, refusal)
	}
	c.accepted++
	return nil
}

func (c *cluster) apply(command ledger.Command) {
	if err := c.try(command); err != nil {
		c.failf("the ledger refuses %v", err)
	}
}

// confirm makes a placement's container on its holder.
func (c *cluster) confirm(id string) {
	c.apply(ledger.Command{Confirm: &ledger.Confirm{Placement: id, Container: fmt.Sprint(id, "@", c.Index())}})
}

func newReserve(name, owner string, gpus int, candidates []string) *ledger.Reserve {
	return &ledger.Reserve{
		Placement: name, Name: name, Image: "pytorch", Owner: owner, Wait: true, Candidates: candidates,
		Request: sched.Request{GPUs: make([]sched.GPURequest, gpus)},
	}
}

// allWell returns the facts of a cluster in which all hosts answer and get every image.
func allWell() queue.Facts {
	return queue.Facts{Alive: func(string) bool { return true }, CanMove: func(*ledger.Ledger, string) bool { return true }}
}
