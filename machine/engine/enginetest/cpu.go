package enginetest

import (
	"errors"
	"time"
)

// UnreadableCPU is the number of cores in [Twin.UseCPU] for a container whose CPU time cannot be read.
const UnreadableCPU = -1

// cpuUse is what the processes of a container do in its present run.
type cpuUse struct {
	cores float64
	since time.Time     // they have used that many
	spent time.Duration // before
}

func (u *cpuUse) total() time.Duration {
	return u.spent + time.Duration(max(u.cores, 0)*float64(time.Since(u.since)))
}

// UseCPU makes a running container use so many cores from now on, and reports whether it runs. Each run begins with none.
func (t *Twin) UseCPU(container string, cores float64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, _ := t.lookup(container)
	if b == nil || !b.running {
		return false
	}
	b.cpu = cpuUse{cores, time.Now(), b.cpu.total()}
	return true
}

// CPUTime returns the CPU time of a running container, as its control group would.
func (t *Twin) CPUTime(id string) (time.Duration, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.containers[id]
	if b == nil || !b.running || b.cpu.cores == UnreadableCPU {
		return 0, errors.New("no such control group")
	}
	return b.cpu.total(), nil
}
