package gpu

import (
	"regexp"
	"strconv"
	"strings"
)

// This file interprets one reading of a GPU's memory.

const gib = 1 << 30

// MinLeak is how many unexplained bytes never count as a leak, however small the GPU is.
const MinLeak = gib

// profileSize matches the size in the name of a MIG profile.
var profileSize = regexp.MustCompile(`\.(\d+)gb`)

// Nominal returns the size under which the GPU is sold, in bytes. It is at least Memory.
//
// Most GPUs report less than a GiB below that size. Error correction takes a sixteenth of GDDR memory, and firmware as much
// of unified memory, so a GPU up to 8 % below a usual size has that size. A tolerance for all sizes would let a GPU of 24 GB
// pass for 25.
func (g *GPU) Nominal() int64 {
	if match := profileSize.FindStringSubmatch(g.Profile); match != nil {
		size, _ := strconv.ParseInt(match[1], 10, 16) // only digits
		return max(g.Memory, size*gib)
	}
	for _, usual := range [...]int64{16 * gib, 20 * gib, 24 * gib, 32 * gib, 48 * gib, 64 * gib, 128 * gib} {
		if usual*92/100 <= g.Memory && g.Memory <= usual {
			return usual
		}
	}
	return (g.Memory + gib - 1) / gib * gib
}

// Unexplained returns how many used bytes belong to none of the GPU's processes, or 0 if the reading cannot show that.
func (g *GPU) Unexplained() int64 {
	hasSiblings := strings.Contains(g.Profile, "c.") // MIG devices such as 1c.3g.40gb report the memory that they share
	if g.Memory == 0 || g.Unified || g.KernelManaged || hasSiblings {
		return 0
	}
	rest := g.Used
	for _, p := range g.Processes {
		if p.Memory == Unread {
			return 0
		}
		rest -= p.Memory
	}
	return max(0, rest)
}

// SeemsLeaked reports whether so much memory is unexplained that a program which expects the whole GPU may fail. That is also
// true for a moment after a process has ended.
func (g *GPU) SeemsLeaked() bool {
	var desktop int64
	for _, p := range g.Processes {
		if p.Bystander() {
			desktop += p.Memory
		}
	}
	buffers := min(2*desktop, 2*gib) // the driver counts a compositor's buffers for no process
	return g.Unexplained() > max(MinLeak, g.Memory/10+buffers)
}
