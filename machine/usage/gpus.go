package usage

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"ddocker/machine/gpu"
	"ddocker/protocol"
)

const (
	// maxAbsence is how long a GPU may be missing from the readings and still count as idle for the whole
	// time. It is long enough to replace a reader that hangs.
	maxAbsence = 30 * time.Second
	// looksAMinute is how many samples make a minute of a GPU's last hour.
	looksAMinute = int(time.Minute / lookEvery)
)

// gpuWatch is what the readings of the GPUs have shown over time.
type gpuWatch struct {
	gpus  map[string]*gpuPast // by UUID
	hours map[string]*gpuHour // by UUID
	looks int                 // that the hours have. They are counted because the clock may jump
}

type gpuPast struct {
	seen   time.Time
	bursts int
	// active is when a kernel ran last that was no intruder's, or when that was last unknown.
	active time.Time
	// unattributed is the same, without the kernels of which the driver has named the process.
	unattributed time.Time
	// idle is since when no process has used it and no kernel has run; zero while it is in use.
	idle time.Time
	// missed says that the latest reading lacks the GPU.
	missed bool
}

// note takes a reading, and its parts without intruders. It may be the same as the last.
func (w *gpuWatch) note(gpus, parts []gpu.GPU, now time.Time) {
	maps.DeleteFunc(w.gpus, func(_ string, past *gpuPast) bool { return now.Sub(past.seen) > maxAbsence })
	for uuid, past := range w.gpus {
		past.missed = past.missed || !slices.ContainsFunc(gpus, func(g gpu.GPU) bool { return g.UUID == uuid })
	}
	for i, g := range gpus {
		past := w.gpus[g.UUID]
		if past == nil {
			past = &gpuPast{missed: true, bursts: g.Bursts}
			w.gpus[g.UUID] = past
		}
		if onlyDesktopDraws(&g) {
			g.Utilization, past.bursts = 0, g.Bursts
		}
		hasWorked := g.Utilization != 0 || g.Bursts != past.bursts
		if part := &parts[i]; len(part.Processes) < len(g.Processes) && part.ByProcess {
			hasWorked = part.Utilization != 0 && !onlyDesktopDraws(part)
		}
		if hasWorked || past.missed {
			if past.active = now; !g.ByProcess || past.missed {
				past.unattributed = now
			}
		}
		if isInUse(&g) || g.Bursts > past.bursts {
			past.idle = time.Time{}
		} else if past.idle.IsZero() {
			past.idle = now
		}
		past.seen, past.bursts, past.missed = now, g.Bursts, false
	}
}

// onlyDesktopDraws reports whether the host's desktop explains the GPU's utilization: the GPU has no other process, or the
// driver says that no other has worked.
func onlyDesktopDraws(g *gpu.GPU) bool {
	if g.Utilization == gpu.Unread || len(g.Processes) == 0 {
		return false
	}
	for _, p := range g.Processes {
		isDesktop := p.Container == "" && p.Bystander() && (p.Desktop || p.Graphics)
		mayHaveWorked := !g.ByProcess || p.Utilization > 0
		if mayHaveWorked && !isDesktop {
			return false
		}
	}
	return true
}

func isInUse(g *gpu.GPU) bool {
	return g.Utilization > 0 && !onlyDesktopDraws(g) || slices.ContainsFunc(g.Processes, func(p gpu.Process) bool { return !p.Bystander() })
}

// lastActive returns when one of the holder's GPUs last ran a kernel, or may have. For a share, the kernels of known
// processes are left out. Now is the time of the latest reading.
func (w *gpuWatch) lastActive(h *holder, now time.Time) (last time.Time) {
	for _, uuid := range h.gpus {
		past := w.gpus[uuid]
		if past == nil || past.missed {
			return now
		}
		if h.shares {
			return past.unattributed
		}
		last = later(last, past.active)
	}
	return last
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

type gpuHour struct {
	minutes []byte // see [protocol.GPUReading]
	sum, n  int    // of the samples of the present minute
}

// sample adds a reading to the last hour. It is called looksAMinute times a minute.
func (w *gpuWatch) sample(gpus []gpu.GPU) {
	if w.looks%looksAMinute == 0 {
		for _, h := range w.hours {
			*h = gpuHour{minutes: append(h.minutes[1:], protocol.NoReading)}
		}
		maps.DeleteFunc(w.hours, func(_ string, h *gpuHour) bool { return slices.Min(h.minutes) == protocol.NoReading })
	}
	w.looks++
	for _, g := range gpus {
		if g.Utilization == gpu.Unread {
			continue
		}
		h := w.hours[g.UUID]
		if h == nil {
			h = &gpuHour{minutes: bytes.Repeat([]byte{protocol.NoReading}, 60)}
			w.hours[g.UUID] = h
		}
		h.sum, h.n = h.sum+min(g.Utilization, 100), h.n+1
		h.minutes[len(h.minutes)-1] = byte(h.sum / h.n)
	}
}
