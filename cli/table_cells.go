package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// briefDuration writes the two largest units of a duration: "45s", "12m", "3h5m", "2d4h".
func briefDuration(d time.Duration) string {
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

// cores returns thousandths of a core as cores.
func cores(milli int64) float64 { return float64(milli) / 1000 }

// briefAges shortens the durations in a text of Docker's: "Up 2h", "5m ago".
func briefAges(text string) string {
	return strings.NewReplacer("Less than a second", "0s", " seconds", "s", " second", "s", "About a minute", "1m",
		" minutes", "m", "About an hour", "1h", " hours", "h", " days", "d", " weeks", "w", " months", "mo", " years", "y").Replace(text)
}

// briefMemory writes a part of some memory and the whole: "3.5/12G".
func briefMemory(part, all int64) string {
	return fmt.Sprintf("%.1f/%.0fG", float64(part)/units.GiB, float64(all)/units.GiB)
}

// briefModel returns a GPU's model without its brand.
func briefModel(model string) string {
	return strings.TrimPrefix(strings.TrimPrefix(model, "NVIDIA "), "GeForce ")
}

// knownTime returns a time for a field of JSON: nil, which becomes null, if it is zero.
func knownTime(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

// sizeFields are the resources of a container as numbers. They are null if the agent is too old to tell.
type sizeFields struct {
	Cores       *float64
	MemoryBytes *int64
	GPUCount    *int
	// GPUShareBytes is set if the container has only a share of its one GPU.
	GPUShareBytes int64 `json:",omitempty"`
}

func newSizeFields(r *protocol.Resources) sizeFields {
	if r == nil {
		return sizeFields{}
	}
	return sizeFields{new(cores(r.MilliCPU)), &r.Memory, &r.GPUs, r.GPUShare}
}

// preemptionFields say how close a container is to being preempted.
type preemptionFields struct {
	// PreemptReasons has idle, time, quota or spare for each reason for which it can be preempted.
	PreemptReasons []string
	// PreemptTime is when it will be preempted, or was.
	PreemptTime                                 *time.Time
	IsPreempted                                 bool
	IdleSinceTime, TimeLimitTime, KeptUntilTime *time.Time
}

// newPreemptionFields takes the standing of a container that runs, or the prospect of a queued one. Both may be nil.
func newPreemptionFields(s *protocol.Standing, is *protocol.Prospect) preemptionFields {
	s = cmp.Or(s, &protocol.Standing{})
	f := preemptionFields{PreemptReasons: []string{}, IdleSinceTime: knownTime(s.AsleepSince), TimeLimitTime: knownTime(s.OverAt), KeptUntilTime: knownTime(s.KeptUntil)}
	reasons, stop := s.Reasons, s.Stop
	if stop == nil && is != nil {
		stop = is.MadeWay
	}
	if stop != nil {
		f.PreemptTime, f.IsPreempted = knownTime(stop.At), stop.Stage != protocol.StopNoticed
		if !slices.Contains(reasons, stop.Reason) {
			reasons = append([]protocol.Reason{stop.Reason}, reasons...)
		}
	}
	names := map[protocol.Reason]string{protocol.ReasonAsleep: "idle", protocol.ReasonShare: "quota"}
	for _, r := range reasons {
		f.PreemptReasons = append(f.PreemptReasons, cmp.Or(names[r], string(r)))
	}
	return f
}
