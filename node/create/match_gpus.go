package create

import (
	"slices"
	"strings"

	"ddocker/sched"
)

// MatchGPUs returns the UUIDs of this host's GPUs that are asked for. It accepts what Docker and
// NVIDIA's toolkit accept: indices, prefixes of UUIDs, and "all". The index or UUID of a GPU also
// means all its MIG devices.
func MatchGPUs(asked []string, gpus []sched.GPU) []string {
	var out []string
	for _, g := range gpus {
		if slices.ContainsFunc(asked, func(a string) bool { return matchesGPU(a, &g) }) {
			out = append(out, g.UUID)
		}
	}
	return out
}

// matchesGPU reports whether one word of such a request means the GPU.
func matchesGPU(asked string, g *sched.GPU) bool {
	const kind = len("GPU-") // or "MIG-"
	whole, _, _ := strings.Cut(g.Index, ":")
	begins := func(uuid string) bool {
		return len(asked) > kind && len(asked) <= len(uuid) && strings.EqualFold(asked, uuid[:len(asked)])
	}
	switch {
	case asked == "":
		return false
	case strings.Trim(asked, "0123456789:") == "":
		return asked == g.Index || asked == whole
	case len(asked) >= kind && (strings.EqualFold(asked[:kind], "GPU-") || strings.EqualFold(asked[:kind], "MIG-")):
		return begins(g.UUID) || begins(g.Of)
	}
	return true // "all", or a name from the host's CDI specification, which may mean any GPU
}
