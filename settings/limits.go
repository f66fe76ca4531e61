package settings

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tailscale/hujson"

	"ddocker/protocol"
)

// Everybody is the line of [Limits] for what a user's own line leaves out.
const Everybody = "*"

// Unlimited, in a [Limit], says that there is no limit.
const Unlimited = -1

// How long a container has after its notice, and after SIGTERM, unless the limits say otherwise.
const (
	DefaultNotice = 15 * time.Minute
	DefaultGrace  = 2 * time.Minute
	// DefaultMaxGrace is how far a container's own stop timeout may extend its grace.
	DefaultMaxGrace = time.Hour
)

// Bounds of the values of a limit.
const (
	maxGrace  = time.Hour
	maxNotice = 24 * time.Hour
	maxTime   = 366 * 24 * time.Hour
	maxGPUs   = 1 << 20
)

// Limits has what users can count on, by their names and for [Everybody]. While it is nil, only spare containers are preempted.
type Limits map[string]Limit

// Limit is one line of [Limits]. What is nil or 0 is left to the line for [Everybody].
type Limit struct {
	GPUs   *float64      `json:",omitempty"`
	Time   time.Duration `json:",omitempty"`
	Idle   time.Duration `json:",omitempty"`
	Notice time.Duration `json:",omitempty"`
	Grace  time.Duration `json:",omitempty"`

	HardGPUs *float64      `json:",omitempty"`
	MaxGrace time.Duration `json:",omitempty"`
}

// Allowance is the limit that holds for one user.
type Allowance struct {
	// GPUs is the user's quota, or [Unlimited].
	GPUs float64
	// Time is how long a container may run, and Idle how long it may be idle, before it can be preempted.
	// 0 is for ever.
	Time, Idle time.Duration
	// Notice is the time from that request to SIGTERM, and Grace from then to SIGKILL.
	Notice, Grace time.Duration
	// HardGPUs is how many GPUs the user's containers may hold that are never preempted, or [Unlimited].
	HardGPUs float64
	// MaxGrace is the longest grace that a container gets by its own stop timeout. It is at least Grace.
	MaxGrace time.Duration
}

// Of returns what holds for a user.
func (l Limits) Of(user string) Allowance {
	own, all := l[user], l[Everybody]
	grace := cmp.Or(own.Grace, all.Grace, DefaultGrace)
	return Allowance{
		GPUs: *cmp.Or(own.GPUs, all.GPUs, new(float64(Unlimited))),
		Time: max(0, cmp.Or(own.Time, all.Time)), Idle: max(0, cmp.Or(own.Idle, all.Idle)),
		Notice: cmp.Or(own.Notice, all.Notice, DefaultNotice), Grace: grace,
		HardGPUs: *cmp.Or(own.HardGPUs, all.HardGPUs, new(float64(Unlimited))),
		MaxGrace: max(grace, cmp.Or(own.MaxGrace, all.MaxGrace, DefaultMaxGrace)),
	}
}

// CapStopTimeout returns a container's stop timeout, which is in seconds and negative for ever, as far as MaxGrace allows it.
func (a Allowance) CapStopTimeout(seconds int) time.Duration {
	if seconds < 0 || seconds > int(a.MaxGrace/time.Second) {
		return a.MaxGrace
	}
	return time.Duration(seconds) * time.Second
}

func (r *reader) limits(c cursor) Limits {
	if c.saysNone() {
		return nil
	}
	limits := Limits{}
	c.named(strings.TrimSpace, func(user string, at place, c cursor) {
		_, isLine := c.value.Value.(*hujson.Object)
		switch {
		case !isLine && user != "" && strings.ContainsAny(user[:1], "_/#$"): // a comment, as in other objects
		case !isLine && slices.Contains(namesBelow("limits"), fieldName(user)):
			r.fail(at, `limits are given by user: write "limits": {"*": {%s: …}} for everybody`, quote(user))
		case !isLine && adviseOnDefaults(fieldName(user)) != "":
			r.fail(at, "%s", adviseOnDefaults(fieldName(user)))
		case user != Everybody && !ValidAccount(user):
			r.fail(at, `must be "*" or the name of a user or an account: %s`, AccountNameRule)
		default:
			var line Limit
			c.fields(limitFields(&line)...)
			limits[user] = line
		}
	})
	return limits
}

func limitFields(l *Limit) []field {
	return []field{
		{"gpus", func(c cursor) { l.GPUs = c.gpusOrNone() }},
		{"hard_gpus", func(c cursor) { l.HardGPUs = c.gpusOrNone() }},
		{"time", func(c cursor) { l.Time = c.durationOrNone() }},
		{"idle", func(c cursor) { l.Idle = c.durationOrNone() }},
		{"notice", func(c cursor) { l.Notice = c.duration(maxNotice, "") }},
		{"grace", func(c cursor) { l.Grace = c.duration(maxGrace, "") }},
		{"max_grace", func(c cursor) { l.MaxGrace = c.duration(maxNotice, "") }},
	}
}

// saysNone reports whether the value lifts a limit.
func (c cursor) saysNone() bool {
	lit, ok := c.value.Value.(hujson.Literal)
	return ok && (lit.Kind() == 'n' || lit.Kind() == '"' && slices.Contains([]string{"none", "unlimited"}, fieldName(lit.String())))
}

// gpusOrNone reads a number of GPUs, which may have a fraction for shares.
func (c cursor) gpusOrNone() *float64 {
	if c.saysNone() {
		return new(float64(Unlimited))
	}
	digits, ok := c.number()
	n, err := strconv.ParseFloat(digits, 64)
	if ok && (err != nil || n > maxGPUs) {
		c.fail("must be from 0 to %d", maxGPUs)
	}
	return new(math.Round(n*1000) / 1000)
}

func (c cursor) durationOrNone() time.Duration {
	if c.saysNone() {
		return Unlimited
	}
	return c.duration(maxTime, `, or "none"`)
}

// duration reads a length of time of at least a second. Other ends the error with what else is allowed.
func (c cursor) duration(longest time.Duration, other string) time.Duration {
	if lit, ok := c.value.Value.(hujson.Literal); ok && lit.Kind() == '"' {
		if d, ok := protocol.ParseDuration(lit.String()); ok && d >= time.Second && d <= longest {
			return d
		}
	}
	c.fail(`must be a time from 1s to %s with its unit, such as "30m", "2h" or "3d"%s`, formatDuration(longest), other)
	return 0
}

// formatDuration writes a length of time as the settings have it.
func formatDuration(d time.Duration) string {
	if d == Unlimited {
		return "none"
	}
	return protocol.FormatDuration(d)
}

// formatLimits returns a row of info.json for each line, that for everybody first.
func formatLimits(limits Limits) (rows []string) {
	for _, user := range slices.Sorted(maps.Keys(limits)) {
		l := limits[user]
		var parts []string
		for i, n := range []*float64{l.GPUs, l.HardGPUs} {
			if name := []string{"gpus", "hard_gpus"}[i]; n != nil && *n == Unlimited {
				parts = append(parts, fmt.Sprintf(`"%s": "none"`, name))
			} else if n != nil {
				parts = append(parts, fmt.Sprintf(`"%s": %s`, name, strconv.FormatFloat(*n, 'f', -1, 64)))
			}
		}
		for i, d := range []time.Duration{l.Time, l.Idle, l.Notice, l.Grace, l.MaxGrace} {
			if d != 0 {
				parts = append(parts, fmt.Sprintf(`"%s": "%s"`, []string{"time", "idle", "notice", "grace", "max_grace"}[i], formatDuration(d)))
			}
		}
		rows = append(rows, fmt.Sprintf("%s: {%s}", quote(user), strings.Join(parts, ", ")))
	}
	return rows
}
