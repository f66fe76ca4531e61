package usage

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/protocol"
)

// maxShifts bounds the parameter zone.
const maxShifts = 64

// Query selects and groups what a meter has counted.
type Query struct {
	// Since and Until are rounded down to quarters, so periods that follow each other share nothing.
	Since, Until time.Time
	by           []string
	user, viewer string
	zone         []shift
}

// shift says that from a time on, the caller's clock is so many seconds ahead of UTC.
type shift struct{ from, offset int64 }

// ParseQuery reads the parameters of a request, all of which may be missing:
//
//	since, until  RFC 3339, seconds since 1970, or a time ago such as 168h; seven days by default
//	by            any of user, model, host and day, with commas; user by default
//	user          only this user
//	viewer        all users but this one count as Others
//	zone          for days: FROM:OFFSET in seconds, for each change of the clocks; UTC by default
func ParseQuery(v url.Values, now time.Time) (q Query, err error) {
	q = Query{by: strings.Split(cmp.Or(v.Get("by"), "user"), ","), user: v.Get("user"), viewer: v.Get("viewer")}
	q.by = slices.Compact(slices.Sorted(slices.Values(q.by)))
	for _, word := range q.by {
		if !slices.Contains([]string{"user", "model", "host", "day"}, word) {
			return q, fmt.Errorf("cannot group by %q: use user, model, host or day", word)
		}
	}
	if q.Until, err = parseTime(v.Get("until"), now, now); err != nil {
		return q, err
	}
	if q.Since, err = parseTime(v.Get("since"), now, q.Until.Add(-7*wholeDay)); err != nil {
		return q, err
	}
	if q.Since.After(q.Until) {
		return q, fmt.Errorf("the period ends (%s) before it begins (%s)", q.Until.Format(time.RFC3339), q.Since.Format(time.RFC3339))
	}
	if v.Get("until") == "" {
		q.Until = now.Add(wholeDay) // a host's clock may be ahead, or may have been
	}
	q.Since, q.Until = q.Since.Truncate(quarter), q.Until.Truncate(quarter)
	if q.Since.Equal(q.Until) {
		return q, errors.New("the period is shorter than 15 minutes: to see one day, end the period with the next day's date")
	}
	for _, word := range v["zone"] {
		var s shift
		if _, err := fmt.Sscanf(word, "%d:%d", &s.from, &s.offset); err != nil || max(s.offset, -s.offset) > 24*3600 || len(q.zone) == maxShifts {
			return q, fmt.Errorf("invalid zone %q: use FROM:OFFSET in seconds, at most %d times", word, maxShifts)
		}
		q.zone = append(q.zone, s)
	}
	return q, nil
}

func parseTime(text string, now, otherwise time.Time) (time.Time, error) {
	if text == "" {
		return otherwise, nil
	}
	if seconds, err := strconv.ParseInt(text, 10, 40); err == nil {
		return time.Unix(seconds, 0), nil
	}
	if ago, isAge := protocol.ParseDuration(text); isAge {
		return now.Add(-ago), nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, fmt.Errorf("invalid time %q: use 168h, 2006-01-02T15:04:05Z or seconds since 1970", text)
	}
	return at, nil
}

// By reports whether the query groups by "user", "model", "host" or "day".
func (q *Query) By(what string) bool { return slices.Contains(q.by, what) }

func (q *Query) covers(at time.Time) bool { return !at.Before(q.Since) && at.Before(q.Until) }

// dayOf returns the caller's date at a time, or "" if days do not matter.
func (q *Query) dayOf(at time.Time) string {
	if !q.By("day") {
		return ""
	}
	var offset int64
	for _, s := range q.zone {
		if s.from <= at.Unix() {
			offset = s.offset
		}
	}
	return time.Unix(at.Unix()+offset, 0).UTC().Format(time.DateOnly)
}

// group returns the row to which a subject counts, without the host. Names are hidden before they
// are selected, so that selecting tells nothing about them.
func (q *Query) group(s subject, date string) (g protocol.UsageGroup, selected bool) {
	if q.viewer != "" && s.User != "" && s.User != q.viewer {
		s.User = Others
	}
	g.Day = date
	if q.By("user") {
		g.User = s.User
	}
	if q.By("model") {
		g.Model = s.Model
	}
	return g, q.user == "" || q.user == s.User
}
