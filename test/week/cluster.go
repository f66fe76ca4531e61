package week

import (
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/sched"
	"ddocker/settings"
)

// The limits, where there are any.
const (
	usualQuota = 2
	hardLimit  = 1
	timeLimit  = 72 * time.Hour
	idle       = 2 * time.Hour
	notice     = settings.DefaultNotice
	grace      = settings.DefaultGrace
)

// What each host has beside its GPUs.
const (
	hostCores  = 32
	hostMemory = 256 << 30
)

type gpuModel string

const (
	rtx3090 gpuModel = "NVIDIA GeForce RTX 3090"
	a40     gpuModel = "NVIDIA A40"
	a100    gpuModel = "NVIDIA A100"
)

func (m gpuModel) memory() int64 {
	return map[gpuModel]int64{rtx3090: 24 << 30, a40: 48 << 30, a100: 80 << 30}[m]
}

// cluster is a ledger with a clock.
type cluster struct {
	*ledger.Ledger
	now      time.Duration
	nodes    []string
	gpus     map[string][]sched.GPU // by node
	accepted int                    // commands
	// faults are the commands that the ledger has refused, and whatever else keeps the model from going on.
	faults []string
}

// newCluster returns a cluster with a host for each list of GPUs.
func newCluster(hosts [][]gpuModel) *cluster {
	c := &cluster{Ledger: ledger.New(), gpus: map[string][]sched.GPU{}}
	c.apply(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for i, models := range hosts {
		node, has := fmt.Sprintf("h%03d", i), ledger.Capacity{Memory: hostMemory}
		for core := range hostCores {
			has.Cores = has.Cores.Union(sched.CPUs(core))
		}
		for g, model := range models {
			has.GPUs = append(has.GPUs, sched.GPU{
				UUID: fmt.Sprintf("GPU-%s-%d", node, g), Index: fmt.Sprint(g), Model: string(model), Memory: model.memory(), Sharing: sched.SharingWatched,
			})
		}
		c.apply(ledger.Command{Register: &ledger.Register{Node: node, Name: node, Speaks: ledger.Version, Capacity: has}})
		c.apply(ledger.Command{Observe: &ledger.Observe{Node: node}})
		c.apply(ledger.Command{Survey: &ledger.Survey{Node: node}})
		c.nodes, c.gpus[node] = append(c.nodes, node), has.GPUs
	}
	return c
}

func (c *cluster) setLimits(quota int) {
	set := settings.Default()
	set.Limits = settings.Limits{settings.Everybody: {GPUs: new(float64(quota)), HardGPUs: new(float64(hardLimit)), Time: timeLimit, Idle: idle}}
	c.apply(ledger.Command{Configure: &set})
}

func (c *cluster) clock() time.Time { return time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).Add(c.now) }

// stampf formats a message that begins with the time.
func (c *cluster) stampf(format string, args ...any) string {
	return c.clock().Format("Mon 15:04: ") + fmt.Sprintf(format, args...)
}

func (c *cluster) failf(format string, args ...any) {
	c.faults = append(c.faults, c.stampf(format, args...))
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

// size is what a container asks of its host.
type size struct {
	gpus   int
	gpu    sched.GPURequest // each of them
	cores  int
	memory int64
}

func newReserve(name, owner string, s size, candidates []string) *ledger.Reserve {
	return &ledger.Reserve{
		Placement: name, Name: name, Image: "pytorch", Owner: owner, Wait: true, Candidates: candidates,
		Request: sched.Request{GPUs: slices.Repeat([]sched.GPURequest{s.gpu}, s.gpus), MilliCPU: int64(s.cores) * sched.Core, Memory: s.memory},
	}
}

// applyPlanned applies the command with this index in the leader's plan. One command may change the order or reserve a host, so
// the ledger may refuse a dispatch that follows it. The next plan then has the right one.
func (c *cluster) applyPlanned(index int, command ledger.Command) {
	if err := c.try(command); err != nil && (index == 0 || command.Dispatch == nil) {
		c.failf("the ledger refuses %v", err)
	}
}

// allWell returns the facts of a cluster in which all hosts answer and get every image.
func allWell() queue.Facts {
	return queue.Facts{Alive: func(string) bool { return true }, CanMove: func(*ledger.Ledger, string) bool { return true }}
}
