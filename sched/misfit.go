package sched

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// shownHosts is the largest number of hosts that a refusal names for one reason.
const shownHosts = 4

// Misfit is the error if no host fits a request. It has what each host lacks.
type Misfit struct {
	Request *Request
	Lacks   []Lack
}

// Error returns the refusal in one sentence, with the reasons grouped by kind, worst first.
func (m *Misfit) Error() string {
	if len(m.Lacks) == 0 {
		return "no host has joined the cluster that could take " + m.Request.String()
	}
	lacks := m.relevant()
	slices.SortStableFunc(lacks, func(a, b Lack) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Free, a.Free), cmp.Compare(a.Host, b.Host))
	})
	refusal, wayOut := m.refusal(lacks), m.wayOut(lacks)
	var reasons []string
	for len(lacks) > 0 {
		n := 1
		for n < len(lacks) && lacks[n].Kind == lacks[0].Kind {
			n++
		}
		reasons = append(reasons, reason(lacks[:n]))
		lacks = lacks[n:]
	}
	return refusal + strings.Join(reasons, "; ") + m.only() + wayOut
}

// refusal begins the sentence. The lacks are sorted by kind.
func (m *Misfit) refusal(lacks []Lack) string {
	if lacks[len(lacks)-1].Kind == Unsuited {
		return "no host can run the image with " + m.Request.String() + ": "
	}
	if wanted := m.Request.String(); wanted != anything {
		return "no host has " + wanted + " free: "
	}
	return "no host can take " + anything + ": "
}

// only explains why other hosts were not considered.
func (m *Misfit) only() string {
	if m.Request.HostReason != "" {
		return fmt.Sprintf(" (only %s will do: %s)", m.Request.Host, m.Request.HostReason)
	}
	var rules []string
	for _, l := range m.Lacks {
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

// relevant returns the lacks to report. It leaves out hosts that the request excludes, unless it
// excludes all of them.
func (m *Misfit) relevant() []Lack {
	for _, l := range m.Lacks {
		if l.Host == m.Request.Host {
			return []Lack{l}
		}
	}
	for _, unasked := range []Kind{Excluded, OtherHost} {
		asked := slices.DeleteFunc(slices.Clone(m.Lacks), func(l Lack) bool { return l.Kind == OtherHost || l.Kind == unasked })
		if len(asked) > 0 {
			return asked
		}
	}
	l := m.Lacks[0]
	l.Host = l.What
	return []Lack{l}
}

func reason(lacks []Lack) string {
	var words []string
	for _, l := range lacks[:min(len(lacks), shownHosts)] {
		words = append(words, l.String())
	}
	if more := len(lacks) - shownHosts; more > 0 {
		words = append(words, fmt.Sprintf("and %d more hosts likewise", more))
	}
	return strings.Join(words, ", ")
}

// Nameless returns the misfit for a reader who may not see who has closed GPUs.
func (m *Misfit) Nameless() *Misfit {
	lacks := slices.Clone(m.Lacks)
	for i := range lacks {
		lacks[i] = lacks[i].Nameless()
	}
	return &Misfit{m.Request, lacks}
}

// WithoutRules returns the misfit for a reader who may not see the request's container. Its rules and the
// reason for its host may name its owner's containers, volumes, networks and paths.
func (m *Misfit) WithoutRules() *Misfit {
	r, lacks := *m.Request, slices.Clone(m.Lacks)
	r.HostReason, r.Only, r.Requires = "", nil, nil
	for i := range lacks {
		switch lacks[i].Kind {
		case Excluded:
			lacks[i].What = "its rules"
		case Closed:
			lacks[i].Why, lacks[i].WhyNameless = "", ""
		case Unsuited:
			lacks[i].What = "something else"
		}
	}
	return &Misfit{&r, lacks}
}

// Nameless returns the lack for a reader who may not see who has closed GPUs.
func (l Lack) Nameless() Lack {
	l.Why = l.WhyNameless
	return l
}

// String describes what one host lacks, such as "gpu2 has 1× TITAN Xp free".
func (l Lack) String() string {
	if l.Kind == OtherHost {
		return "no host is named " + l.Host
	}
	return l.Host + " " + l.Predicate()
}

// Predicate is String without the host, such as "has 1× TITAN Xp free".
func (l Lack) Predicate() string {
	switch l.Kind {
	case Excluded:
		return "does not meet " + l.What
	case Closed:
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
		if l.Of == OfGPUMemory && l.Free == 0 {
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

func (l Lack) whole() string {
	switch l.Of {
	case OfMemory:
		return Bytes(l.Free)
	case OfCores:
		return cores(l.Free)
	}
	return gpus(l.Free, l.What)
}
