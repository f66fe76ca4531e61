package sched

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// shownHosts is the largest number of hosts that a refusal names for one reason.
const shownHosts = 4

// NoFit is the error if no host fits a request. It has what each host lacks.
type NoFit struct {
	Request   *Request
	Shortages []Shortage
	// IsConfined says that some hosts are closed to the request, and may have what it asks for.
	IsConfined bool
}

// Error returns the refusal in one sentence, with the reasons grouped by kind, worst first.
func (m *NoFit) Error() string {
	if len(m.Shortages) == 0 {
		return "no host has joined the cluster that could take " + m.Request.String()
	}
	shortages := m.relevant()
	slices.SortStableFunc(shortages, func(a, b Shortage) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Free, a.Free), cmp.Compare(a.Host, b.Host))
	})
	refusal, wayOut := m.refusal(shortages), m.wayOut(shortages)
	var reasons []string
	for len(shortages) > 0 {
		n := 1
		for n < len(shortages) && shortages[n].Kind == shortages[0].Kind {
			n++
		}
		reasons = append(reasons, reason(shortages[:n]))
		shortages = shortages[n:]
	}
	return refusal + strings.Join(reasons, "; ") + m.only() + wayOut
}

// refusal begins the sentence. The shortages are sorted by kind.
func (m *NoFit) refusal(shortages []Shortage) string {
	none := "no host"
	if m.IsConfined {
		none = "no eligible host"
	}

	if shortages[len(shortages)-1].Kind == Unsuited {
		return none + " can run the image with " + m.Request.String() + ": "
	}
	if wanted := m.Request.String(); wanted != anything {
		return none + " has " + wanted + " free: "
	}
	return none + " can take " + anything + ": "
}

// only explains why other hosts were not considered.
func (m *NoFit) only() string {
	if m.Request.HostReason != "" {
		return fmt.Sprintf(" (only %s will do: %s)", m.Request.Host, m.Request.HostReason)
	}
	var rules []string
	for _, l := range m.Shortages {
		if l.Kind != Excluded {
			for _, rule := range m.Request.Only {
				rules = append(rules, rule.Words)
			}
			break
		}
	}
	if len(rules) == 0 {
		return "" // the reasons already name the rules
	}
	return fmt.Sprintf(" (only a host that meets %s will do)", strings.Join(rules, " and "))
}

// relevant returns the shortages to report. It leaves out hosts that the request excludes, unless it
// excludes all of them.
func (m *NoFit) relevant() []Shortage {
	for _, l := range m.Shortages {
		if l.Host == m.Request.Host {
			return []Shortage{l}
		}
	}
	for _, unasked := range []Kind{Excluded, OtherHost} {
		asked := slices.DeleteFunc(slices.Clone(m.Shortages), func(l Shortage) bool { return l.Kind == OtherHost || l.Kind == unasked })
		if len(asked) > 0 {
			return asked
		}
	}
	l := m.Shortages[0]
	l.Host = l.What
	return []Shortage{l}
}

func reason(shortages []Shortage) string {
	var words []string
	for _, l := range shortages[:min(len(shortages), shownHosts)] {
		words = append(words, l.String())
	}
	if more := len(shortages) - shownHosts; more > 0 {
		words = append(words, fmt.Sprintf("and %d more hosts likewise", more))
	}
	return strings.Join(words, ", ")
}

// Nameless returns the error for a reader who may not see who has unavailable GPUs.
func (m *NoFit) Nameless() *NoFit {
	shortages := slices.Clone(m.Shortages)
	for i := range shortages {
		shortages[i] = shortages[i].Nameless()
	}
	return &NoFit{m.Request, shortages, m.IsConfined}
}

// WithoutRules returns the error for a reader who may not see the request's container. Its rules and the
// reason for its host may name its owner's containers, volumes, networks and paths.
func (m *NoFit) WithoutRules() *NoFit {
	r, shortages := *m.Request, slices.Clone(m.Shortages)
	r.HostReason, r.Only, r.Requires = "", nil, nil
	for i := range shortages {
		switch shortages[i].Kind {
		case Excluded:
			shortages[i].What = "its rules"
		case Unschedulable:
			shortages[i].Why, shortages[i].WhyNameless = "", ""
		case Unsuited:
			shortages[i].What = "something else"
		}
	}
	return &NoFit{&r, shortages, m.IsConfined}
}

// Nameless returns the shortage for a reader who may not see who has unavailable GPUs.
func (l Shortage) Nameless() Shortage {
	l.Why = l.WhyNameless
	return l
}

// String describes what one host lacks, such as "gpu2 has 1× TITAN Xp free".
func (l Shortage) String() string {
	if l.Kind == OtherHost {
		return "no host is named " + l.Host
	}
	return l.Host + " " + l.Predicate()
}

// Predicate is String without the host, such as "has 1× TITAN Xp free".
func (l Shortage) Predicate() string {
	switch l.Kind {
	case Excluded:
		return "does not meet " + l.What
	case Unschedulable:
		if l.Why != "" {
			return "is " + l.What + ": " + l.Why
		}
		return "is " + l.What
	case TooSmall:
		if l.Of == OfGPUMemory {
			return "has only " + Bytes(l.Free) + " for shares on its largest " + l.What
		}
		if l.Free == 0 && l.What != "" {
			return "has no " + l.What
		}
		return "has only " + l.whole() + " in all"
	case Unsuited:
		return "has " + l.Why + ", but the image needs " + l.What
	case NoCores:
		if l.What != "" {
			return "has some of cores " + l.What + " in use"
		}
		return "has " + cores(l.Free) + " free"
	case NoMemory:
		return "has " + Bytes(l.Free) + " free"
	case NoGPU:
		words := "has " + gpus(l.Free, l.What) + " free"
		if l.CountsHeld && l.Of != OfGPUMemory {
			words = "has only " + gpus(l.Free, l.What) + " in service"
		} else if l.Of == OfGPUMemory && l.Free == 0 {
			words = "has no memory free on any " + l.What
		} else if l.Of == OfGPUMemory {
			words = "has at most " + Bytes(l.Free) + " free on one " + l.What
		}
		if l.Why != "" {
			words += " (" + l.Why + ")"
		}
		return words
	case NoPort:
		if l.Of == OfPortRange {
			return "has no " + l.What
		}
		return "has no free " + l.What
	case NoShared:
		return "has no core left to share"
	}
	return "is not " + l.What
}

func (l Shortage) whole() string {
	switch l.Of {
	case OfMemory:
		return Bytes(l.Free)
	case OfCores:
		return cores(l.Free)
	}
	return gpus(l.Free, l.What)
}
