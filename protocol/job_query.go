package protocol

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A list for people has the RecentJobs that have ended last, and the reader's own last RecentOwnJobs, however old they are.
const (
	RecentJobs    = 20
	RecentOwnJobs = 5
)

// HeaderOlderJobs counts the jobs that [JobQuery.Last] has left out. A query with Names or Since has no count.
const HeaderOlderJobs = "Ddocker-Older-Jobs"

// JobQuery is the parameters of [PathJobs]. The zero value asks for all jobs.
type JobQuery struct {
	Names []string // or patterns of [MatchName]; a job must match one
	Owner string
	Live  bool      // only jobs that have not ended
	Since time.Time // no jobs that have ended before
	Last  int       // unless 0, limits the ended jobs as [KeepRecent] does

	Members bool // adds Job.Members
	// ByName sorts by name instead of age. The agent then sends the jobs while it reads them.
	ByName bool
}

// Values returns the query for a URL.
func (q JobQuery) Values() url.Values {
	values := url.Values{"name": q.Names}
	for key, isSet := range map[string]bool{"live": q.Live, "members": q.Members, "by-name": q.ByName} {
		if isSet {
			values.Set(key, "1")
		}
	}
	if q.Owner != "" {
		values.Set("owner", q.Owner)
	}
	if !q.Since.IsZero() {
		values.Set("since", q.Since.Format(time.RFC3339Nano))
	}
	if q.Last > 0 {
		values.Set("last", strconv.Itoa(q.Last))
	}
	return values
}

// ParseJobQuery is the reverse of [JobQuery.Values].
func ParseJobQuery(values url.Values) (q JobQuery, err error) {
	isSet := func(key string) bool { return values.Get(key) == "1" }
	q = JobQuery{Names: values["name"], Owner: values.Get("owner"), Live: isSet("live"), Members: isSet("members"), ByName: isSet("by-name")}

	if text := values.Get("since"); text != "" {
		if q.Since, err = time.Parse(time.RFC3339, text); err != nil {
			return q, fmt.Errorf("since takes a time such as 2006-01-02T15:04:05Z, not %q", text)
		}
	}
	if text := values.Get("last"); text != "" {
		if q.Last, err = strconv.Atoi(text); err != nil || q.Last < 0 {
			return q, fmt.Errorf("last takes a number of jobs, not %q", text)
		}
	}
	return q, nil
}

// SelectsName reports whether a name passes Names.
func (q JobQuery) SelectsName(name string) bool {
	for _, pattern := range q.Names {
		// The first byte rules out most of a year's jobs cheaply.
		mayMatch := pattern != "" && (strings.HasPrefix(name, pattern[:1]) || IsPattern(pattern[:1]))
		if mayMatch && MatchName(pattern, name) {
			return true
		}
	}
	return len(q.Names) == 0
}

// Selects reports whether a job passes all conditions but Last.
func (q JobQuery) Selects(j *Job) bool {
	isTooOld := j.HasEnded() && (q.Live || j.Ended.Before(q.Since))
	isOfOwner := q.Owner == "" || q.Owner == j.User
	return !isTooOld && isOfOwner && q.SelectsName(j.Name)
}

// KeepRecent deletes the ended jobs of a list, but for the last ones and the reader's [RecentOwnJobs]. The order stays.
// Describe returns the zero time for a job that has not ended.
func KeepRecent[J any](jobs []J, last int, describe func(*J) (ended time.Time, isOwn bool)) (kept []J) {
	var ended []int // indexes, the latest end first
	ends, isOwn := make([]time.Time, len(jobs)), make([]bool, len(jobs))
	for i := range jobs {
		ends[i], isOwn[i] = describe(&jobs[i])
		if !ends[i].IsZero() {
			ended = append(ended, i)
		}
	}
	slices.SortStableFunc(ended, func(a, b int) int { return ends[b].Compare(ends[a]) })

	isOld, own := make([]bool, len(jobs)), 0
	for rank, i := range ended {
		if isOwn[i] {
			own++
		}
		isLastOwn := isOwn[i] && own <= RecentOwnJobs
		isOld[i] = rank >= last && !isLastOwn
	}

	for i := range jobs {
		if !isOld[i] {
			kept = append(kept, jobs[i])
		}
	}
	return kept
}

// NextJob is the name for a job that its user has not named. Equal submits make a series: see [SeriesName].
type NextJob struct {
	Name string
	// Exists says that the caller has a job of this name which lacks members. Its submit was interrupted, or still runs.
	Exists bool `json:",omitempty"`
}

// SeriesName returns base, base.2, base.3 and so on, for n from 1.
func SeriesName(base string, n int) string {
	if n == 1 {
		return base
	}
	return base + "." + strconv.Itoa(n)
}
