package create

import (
	"slices"
	"strings"

	"ddocker/sched"
)

// MatchGPUs returns the UUIDs of this host's cards that are asked for. It accepts what Docker and
// NVIDIA's toolkit accept: indices, prefixes of UUIDs, and "all". The index or UUID of a GPU also
// means all its MIG devices.
func MatchGPUs(asked []string, cards []sched.Card) []string {
	var out []string
	for _, c := range cards {
		if slices.ContainsFunc(asked, func(a string) bool { return matchesCard(a, &c) }) {
			out = append(out, c.UUID)
		}
	}
	return out
}

// matchesCard reports whether one word of such a request means the card.
func matchesCard(asked string, c *sched.Card) bool {
	const kind = len("GPU-") // or "MIG-"
	whole, _, _ := strings.Cut(c.Index, ":")
	begins := func(uuid string) bool {
		return len(asked) > kind && len(asked) <= len(uuid) && strings.EqualFold(asked, uuid[:len(asked)])
	}
	switch {
	case asked == "":
		return false
	case strings.Trim(asked, "0123456789:") == "":
		return asked == c.Index || asked == whole
	case len(asked) >= kind && (strings.EqualFold(asked[:kind], "GPU-") || strings.EqualFold(asked[:kind], "MIG-")):
		return begins(c.UUID) || begins(c.Of)
	}
	return true // "all", or a name from the host's CDI specification, which may mean any card
}
