package table

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// BriefDuration writes the two largest units of a duration: "45s", "12m", "3h5m", "2d4h".
func BriefDuration(d time.Duration) string {
	both := func(large time.Duration, largeUnit string, small time.Duration, smallUnit string) string {
		if rest := d % large / small; rest > 0 {
			return fmt.Sprintf("%d%s%d%s", d/large, largeUnit, rest, smallUnit)
		}
		return fmt.Sprintf("%d%s", d/large, largeUnit)
	}
	switch {
	case d >= 24*time.Hour:
		return both(24*time.Hour, "d", time.Hour, "h")
	case d >= time.Hour:
		return both(time.Hour, "h", time.Minute, "m")
	case d >= time.Minute:
		return both(time.Minute, "m", time.Second, "s")
	}
	return fmt.Sprintf("%ds", max(0, d/time.Second))
}

// Cores returns thousandths of a core as cores.
func Cores(milli int64) float64 { return float64(milli) / 1000 }

// BriefAges shortens the durations in a text of Docker's: "Up 2h", "5m ago".
func BriefAges(text string) string {
	return strings.NewReplacer("Less than a second", "0s", " seconds", "s", " second", "s", "About a minute", "1m",
		" minutes", "m", "About an hour", "1h", " hours", "h", " days", "d", " weeks", "w", " months", "mo", " years", "y").Replace(text)
}

// BriefMemory writes a part of some memory and the whole: "3.5/12 GiB".
func BriefMemory(part, all int64) string {
	return fmt.Sprintf("%.1f/%.0f GiB", float64(part)/units.GiB, float64(all)/units.GiB)
}

// BriefModel returns a GPU's model without its brand.
func BriefModel(model string) string {
	return strings.TrimPrefix(strings.TrimPrefix(model, "NVIDIA "), "GeForce ")
}

// KnownTime returns a time for a field of JSON: nil, which becomes null, if it is zero.
func KnownTime(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

// SizeFields are the resources of a container as numbers. They are null if the agent does not tell them.
type SizeFields struct {
	Cores       *float64
	MemoryBytes *int64
	GPUCount    *int
	// GPUShareBytes is set if the container has only a share of its one GPU.
	GPUShareBytes int64 `json:",omitempty"`
}

// NewSizeFields returns the fields for r. They are empty if r is nil.
func NewSizeFields(r *protocol.Resources) SizeFields {
	if r == nil {
		return SizeFields{}
	}
	return SizeFields{new(Cores(r.MilliCPU)), &r.Memory, &r.GPUs, r.GPUShare}
}

// PreemptionFields say how close a container is to being preempted.
type PreemptionFields struct {
	// PreemptReasons has idle, time, quota or spare for each reason for which it can be preempted.
	PreemptReasons []string
	// PreemptTime is when it will be preempted, or was.
	PreemptTime                                 *time.Time
	IsPreempted                                 bool
	IdleSinceTime, TimeLimitTime, KeptUntilTime *time.Time
}

// NewPreemptionFields takes the standing of a container that runs, or the prospect of a queued one. Both may be nil.
func NewPreemptionFields(s *protocol.Standing, is *protocol.Prospect) PreemptionFields {
	s = cmp.Or(s, &protocol.Standing{})
	f := PreemptionFields{PreemptReasons: []string{}, IdleSinceTime: KnownTime(s.IdleSince), TimeLimitTime: KnownTime(s.OverAt), KeptUntilTime: KnownTime(s.KeptUntil)}
	reasons, stop := s.Reasons, s.Stop
	if stop == nil && is != nil {
		stop = is.WasPreempted
	}
	if stop != nil {
		f.PreemptTime, f.IsPreempted = KnownTime(stop.At), stop.Stage != protocol.StopNoticed
		if !slices.Contains(reasons, stop.Reason) {
			reasons = append([]protocol.Reason{stop.Reason}, reasons...)
		}
	}
	names := map[protocol.Reason]string{protocol.ReasonIdle: "idle", protocol.ReasonShare: "quota"}
	for _, r := range reasons {
		f.PreemptReasons = append(f.PreemptReasons, cmp.Or(names[r], string(r)))
	}
	return f
}

// JoinNames joins a container's names without their leading slash. It leaves out the names that
// legacy links gave to the container.
func JoinNames(names []string) string {
	var own []string
	for _, name := range names {
		if name = strings.TrimPrefix(name, "/"); !strings.Contains(name, "/") {
			own = append(own, name)
		}
	}
	return strings.Join(own, ",")
}

// SortedKeys returns the keys of m in ascending order.
func SortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// ShortID returns an ID as docker shows it: the first twelve digits, without the algorithm.
func ShortID(id string) string {
	id = id[strings.Index(id, ":")+1:]
	return id[:min(len(id), 12)]
}

// Reading returns a reading with its unit, or "-" if it is unknown.
func Reading(n *int, unit string) string {
	if n == nil {
		return "-"
	}
	return strconv.Itoa(*n) + unit
}

// Dash returns text, or "-" if it is empty.
func Dash(text string) string { return cmp.Or(text, "-") }

// DiskSize writes bytes as docker's "system df" does.
func DiskSize(bytes int64) string { return units.HumanSize(float64(bytes)) }
