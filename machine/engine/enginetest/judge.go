package enginetest

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/mount"
)

// judge records the cores, GPUs and ports that b, which is running, shares with another running
// container.
func (t *Twin) judge(b *box) {
	cores, _ := cpuset(b.host.CpusetCpus) // cannot fail: it was checked when it was set
	for _, other := range t.containers {
		if other == b || !other.running {
			continue
		}
		theirs, _ := cpuset(other.host.CpusetCpus)
		for _, core := range cores {
			if slices.Contains(theirs, core) {
				t.violate("core", core, b, other)
			}
		}
	}
	for _, gpu := range b.gpus {
		t.judgeGPU(b, gpu)
	}
	t.judgePorts(b)
}

// LabelPercent tells the judge how much of its GPU a container may use. Without it, that is all.
const LabelPercent = "enginetest.percent"

func (b *box) percent() int {
	if n, err := strconv.Atoi(b.config.Labels[LabelPercent]); err == nil {
		return n
	}
	return 100
}

// judgeGPU records the running containers that overbook a GPU together with b.
func (t *Twin) judgeGPU(b *box, gpu string) {
	sum := b.percent()
	for _, other := range t.containers {
		if other == b || !other.running || !slices.Contains(other.gpus, gpu) {
			continue
		}
		if sum += other.percent(); sum > 100 {
			t.violate("GPU", gpu, b, other)
		}
	}
}

// judgePorts records ports that two containers hold. That only happens if choose is wrong.
func (t *Twin) judgePorts(b *box) {
	for _, p := range b.held {
		for _, mine := range t.bound[p] {
			for _, other := range t.bound[p] {
				if mine.by == b && other.by != b && overlap(mine.ip, other.ip) {
					t.violate("port", fmt.Sprintf("%d/%s", p.port, p.proto), b, other.by)
				}
			}
		}
	}
}

func (t *Twin) violate(kind string, what any, a, b *box) {
	t.violations = append(t.violations, fmt.Sprintf("%s %v is held by %s and %s", kind, what, a.name, b.name))
}

// Transition is the start or the end of a container.
type Transition struct {
	ID, Name string
	Running  bool
	Code     int      // of an end
	GPUs     []string // UUIDs, of a start
	Mounts   []mount.Mount
}

// Watch makes the engine call see at each start and each end of a container, with its lock held.
func (t *Twin) Watch(see func(Transition)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watch = see
}

func (t *Twin) report(b *box) {
	if t.watch != nil {
		t.watch(Transition{b.id, b.name, b.running, b.exit, slices.Clone(b.gpus), slices.Clone(b.host.Mounts)})
	}
}
