package usage

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// request has the flags as they were typed.
type request struct {
	Since, Until, User string
	By                 []string
}

// Groups returns the fields of a usageRow that By names, in its order.
func (r *request) Groups() (fields []string, err error) {
	for _, word := range r.By {
		field := map[string]string{"user": "User", "model": "Model", "host": "Host", "day": "Day", "month": "Month"}[strings.ToLower(strings.TrimSpace(word))]
		if field == "" {
			return nil, fmt.Errorf("invalid --by %q: use user, model, host, day or month, or several with commas", word)
		}
		if !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	if fields == nil {
		fields = []string{"User"}
	}
	return fields, nil
}

// Query returns the parameters of /ddocker/usage. Dates and days are those of now's time zone.
func (r *request) Query(groups []string, now time.Time) (url.Values, error) {
	since := r.Since
	if at := slices.Index(groups, "Month"); at >= 0 { // agents report days, which sumMonths adds up
		groups = slices.Clone(groups)
		groups[at] = "Day"
		since = cmp.Or(since, fmt.Sprintf("%d-%d", now.Year()-1, now.Month()))
	}
	query := url.Values{"by": {strings.ToLower(strings.Join(groups, ","))}, "user": {r.User}}
	for _, flag := range [][2]string{{"since", since}, {"until", r.Until}} {
		at, ok := moment(flag[1], now.Location())
		if !ok {
			return nil, fmt.Errorf("invalid --%s %q: use a time ago such as 12h, 30d or 4w, or a date such as 2006-01, 2006-01-02 or 2006-01-02T15:04", flag[0], flag[1])
		}
		query.Set(flag[0], at)
	}
	if slices.Contains(groups, "Day") {
		query["zone"] = shifts(now)
	}
	return query, nil
}

var timestamp = regexp.MustCompile(`^[0-9]{9,10}$`)

// moment writes a time as the agent reads it. A time ago stays one: the cluster's clock counts.
func moment(typed string, zone *time.Location) (string, bool) {
	if typed == "" || timestamp.MatchString(typed) {
		return typed, true
	}
	if ago, isAge := protocol.ParseDuration(typed); isAge {
		return syntax.SpellInHours(ago), true
	}
	at, isDate := syntax.ParseDate(typed, zone)
	return at.Format(time.RFC3339), isDate
}

// shifts describes now's time zone over the last years. Its name would not do: a program cannot
// always find it out, and hosts may have no table of zones.
func shifts(now time.Time) (list []string) {
	last := 0
	for at := now.AddDate(-3, 0, 0).Truncate(time.Hour); at.Before(now.AddDate(0, 0, 2)); at = at.Add(30 * time.Minute) {
		if _, offset := at.Zone(); offset != last {
			list, last = append(list, fmt.Sprintf("%d:%d", at.Unix(), offset)), offset
		}
	}
	return list
}
