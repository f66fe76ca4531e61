package notice

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"ddocker/protocol"
)

// MaxAge is how long something that has happened stays a notice.
const MaxAge = 7 * 24 * time.Hour

// Notice is a [protocol.Notice] whose text is not written yet.
type Notice struct {
	// Topic is the same for all notices of one kind about one thing. Of two, the later one is news.
	Topic           string
	Event           protocol.NoticeEvent
	At, Due         time.Time
	User, Container string
	Job, Host       string
	Keep            bool
	Text            Text
}

// ID returns what tells this news from all other.
func (n *Notice) ID() string { return n.Topic + "@" + strconv.FormatInt(n.At.UnixMilli(), 10) }

// ForClient returns the notice as the API has it.
func (n *Notice) ForClient() protocol.Notice {
	return protocol.Notice{ID: n.ID(), Event: n.Event, At: n.At, User: n.User, Container: n.Container, Job: n.Job, Host: n.Host, Text: n.Text.String(), Due: n.Due, Keep: n.Keep}
}

// Sort puts the oldest notices first.
func Sort(list []Notice) {
	slices.SortFunc(list, func(a, b Notice) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Topic, b.Topic)) })
}

// Marks say by topic up to when a reader has had its notices.
type Marks map[string]time.Time

// Has reports whether the reader has had the notice.
func (m Marks) Has(n *Notice) bool { return !n.At.After(m[n.Topic]) }

// Add records that the reader has had the notice. That also covers the same trouble on a host that found it later.
func (m Marks) Add(n *Notice, now time.Time) { m[n.Topic] = latest(m[n.Topic], n.At, now) }

// Merge adds other marks, and reports whether any was new.
func (m Marks) Merge(other Marks) (changed bool) {
	for topic, at := range other {
		if at.After(m[topic]) {
			m[topic], changed = at, true
		}
	}
	return changed
}

// Prune drops the marks that are older than [MaxAge].
func (m Marks) Prune(now time.Time) {
	maps.DeleteFunc(m, func(_ string, at time.Time) bool { return now.Sub(at) > MaxAge })
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
