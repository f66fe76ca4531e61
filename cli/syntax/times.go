package syntax

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ddocker/protocol"
)

// ParseDeadline returns the moment that a user means, in the time zone of now. It is zero for "never", and may have
// passed if it has a date.
func ParseDeadline(text string, now time.Time) (time.Time, error) {
	word := strings.ToUpper(strings.TrimSpace(text))
	switch strings.ToLower(word) {
	case protocol.Never:
		return time.Time{}, nil
	case "now":
		return now, nil
	}
	if length, ok := ParseLength(word); ok {
		return now.Add(length), nil
	}
	for _, layout := range []string{"15:04", "3PM", "3:04PM"} {
		if t, err := time.Parse(layout, strings.ReplaceAll(word, " ", "")); err == nil {
			at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location())
			if !at.After(now) {
				at = time.Date(now.Year(), now.Month(), now.Day()+1, t.Hour(), t.Minute(), 0, 0, now.Location())
			}
			return at, nil
		}
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, strings.Replace(word, " ", "T", 1), now.Location()); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf(`invalid --by %q: write it like 18:00, 6pm, 2h, 1d, "2026-03-01 18:00", now or never`, text)
}

// ParseLength reads a length of time that may begin with days, such as 1d12h.
func ParseLength(text string) (time.Duration, bool) {
	if !LengthOfTime.MatchString(text) {
		return 0, false
	}
	days, rest, found := strings.Cut(strings.ToLower(text), "d")
	if !found {
		days, rest = "0", days
	}
	n, badDays := strconv.ParseFloat(days, 64)
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	const longest = 1e4 * 24 * time.Hour // the sum must not overflow
	return min(d, longest) + time.Duration(math.Round(min(n*float64(24*time.Hour), float64(longest)))), badDays == nil && err == nil
}

// LengthOfTime matches an argument such as 90m, 8h or 1d12h.
var LengthOfTime = regexp.MustCompile(`^(?i)([0-9]+(\.[0-9]+)?[dhms])+$`)

// BareNumber matches such an argument without its unit.
var BareNumber = regexp.MustCompile(`^[0-9]{1,3}(\.[0-9]+)?$`)
