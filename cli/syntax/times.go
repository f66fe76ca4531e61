package syntax

import (
	"fmt"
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
	if length, isDuration := protocol.ParseDuration(word); isDuration && word != "0" {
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

// ParseDate reads a local time, a day or a month, and returns its beginning.
func ParseDate(text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339, "2006-1-2T15:04:05", "2006-1-2T15:04", "2006-1-2", "2006-1", "2006"} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), zone); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}
