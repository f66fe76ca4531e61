package protocol

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// unitSpace matches a unit of time with the spaces around it.
var unitSpace = regexp.MustCompile(` *([dhms]) *`)

// ParseDuration reads a length of time as people write it, such as 90m, 8h, 3d or 1d12h. It is false for anything else.
func ParseDuration(text string) (time.Duration, bool) {
	plain := unitSpace.ReplaceAllString(strings.ToLower(strings.TrimSpace(text)), "$1")
	var days float64
	if number, rest, ok := strings.Cut(plain, "d"); ok {
		var err error
		if days, err = strconv.ParseFloat(number, 64); err != nil || !(days >= 0 && days <= 1e4) {
			return 0, false
		}
		plain = cmp.Or(rest, "0")
	}
	rest, err := time.ParseDuration(plain)
	whole := time.Duration(math.Round(days * float64(24*time.Hour)))
	return whole + rest, err == nil && rest >= 0 && whole+rest >= 0
}

// FormatDuration writes a length of time without the parts that are zero.
func FormatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d%day == 0 && d > 3*day:
		return fmt.Sprint(int64(d/day), "d")
	case d%time.Hour == 0:
		return strings.TrimSuffix(d.String(), "0m0s")
	case d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return d.String()
}

// ParseTime reads the value of [LabelTime].
func ParseTime(text string) (time.Duration, error) { return parseRunTime(text, time.Minute) }

// ParseTimeLimit reads the value of [LabelJobTimeLimit].
func ParseTimeLimit(text string) (time.Duration, error) { return parseRunTime(text, time.Second) }

func parseRunTime(text string, shortest time.Duration) (time.Duration, error) {
	const longest = 366 * 24 * time.Hour
	d, ok := ParseDuration(text)
	if !ok || d < shortest || d > longest {
		return 0, fmt.Errorf("%q is not a time from %s to %s: write it like 90m, 8h or 3d", text, FormatDuration(shortest), FormatDuration(longest))
	}
	return d, nil
}
