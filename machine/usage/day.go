package usage

import (
	"slices"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
)

const (
	// quarter is the unit in which time is kept. In every time zone, days begin at a quarter.
	quarter  = 15 * time.Minute
	wholeDay = 24 * time.Hour
	// maxTallies bounds a day. Users who come after that are counted as Others.
	maxTallies = 512
)

// Kinds of time, as they are stored. Readers ignore kinds that they do not know.
const (
	held   = "held"
	unread = "unread" // the part of held without a utilization
	worked = "worked"
	idle   = "asleep" // the part of held in which the container was idle
	waited = "waited"
	free   = "free"
)

// day has the sums of one day of UTC. It is stored as JSON.
type day struct {
	Host    string  `json:"host,omitempty"` // in a copy: the name of the host that counted it
	Tallies []tally `json:"tallies"`
}

type subject struct {
	Kind  string `json:"kind"`
	User  string `json:"user,omitempty"`
	Model string `json:"model"`
}

type tally struct {
	subject
	Millis [wholeDay / quarter]int64 `json:"ms"`
}

// count adds a moment that has lasted so long to a quarter of the day.
func (d *day) count(m Moment, at int, lasted time.Duration) {
	ms := lasted.Round(time.Millisecond).Milliseconds()
	for _, g := range m.GPUs {
		left := ms
		for i := range g.Shares {
			part := ms * int64(g.Shares[i].Share.Fraction()) / int64(sched.OneGPU)
			d.countHeld(&g.Shares[i], at, part)
			left -= part
		}
		if g.Free || g.open {
			d.add(subject{free, "", g.Model}, at, max(0, left))
		}
		if g.User != "" && len(g.Shares) == 0 && !g.isOnlyIntruders {
			d.countHeld(&g, at, ms)
		}
		for i := range g.Intruders {
			d.countHeld(&g.Intruders[i], at, ms/int64(len(g.Intruders)))
		}
	}
	for _, w := range m.Waiters {
		d.add(subject{waited, w.User, w.Model}, at, ms)
	}
}

// countHeld adds the time of a GPU's holder. For a share that is a fraction of the time that has passed.
func (d *day) countHeld(g *GPU, at int, ms int64) {
	d.add(subject{held, g.User, g.Model}, at, ms)
	if g.idle > 0 {
		d.add(subject{idle, g.User, g.Model}, at, ms)
	}
	if percent, known := g.Utilization(); known {
		d.add(subject{worked, g.User, g.Model}, at, ms*int64(percent)/100)
	} else {
		d.add(subject{unread, g.User, g.Model}, at, ms)
	}
}

func (d *day) add(s subject, at int, ms int64) {
	i := d.find(s)
	if i < 0 && len(d.Tallies) >= maxTallies && s.User != "" && d.find(subject{held, s.User, s.Model}) < 0 {
		s.User = Others
		i = d.find(s)
	}
	if i < 0 {
		i, d.Tallies = len(d.Tallies), append(d.Tallies, tally{subject: s})
	}
	d.Tallies[i].Millis[at] += ms
}

func (d *day) find(s subject) int {
	for i := range d.Tallies {
		if d.Tallies[i].subject == s {
			return i
		}
	}
	return -1
}

func (d *day) clone() *day { return &day{d.Host, slices.Clone(d.Tallies)} }

func (d *day) total() (ms int64) {
	for i := range d.Tallies {
		for _, part := range d.Tallies[i].Millis {
			ms += part
		}
	}
	return ms
}

// sum adds what the query selects of the day that begins at midnight.
func (d *day) sum(into protocol.UsageSums, q *Query, midnight time.Time) {
	quarters := map[string][]int{} // by the caller's day
	for i := range int(wholeDay / quarter) {
		if at := midnight.Add(time.Duration(i) * quarter); q.covers(at) {
			date := q.dayOf(at)
			quarters[date] = append(quarters[date], i)
		}
	}
	for i := range d.Tallies {
		t := &d.Tallies[i]
		for date, list := range quarters {
			var ms int64
			for _, at := range list {
				ms += t.Millis[at]
			}
			if g, selected := q.group(t.subject, date); selected && ms > 0 {
				if q.By("host") {
					g.Host = d.Host
				}
				addKind(into, g, t.Kind, float64(ms)/1000)
			}
		}
	}
}

func addKind(s protocol.UsageSums, g protocol.UsageGroup, kind string, seconds float64) {
	switch kind {
	case held:
		s.Add(protocol.UsageRow{UsageGroup: g, Held: seconds, Measured: seconds})
	case unread:
		s.Add(protocol.UsageRow{UsageGroup: g, Measured: -seconds})
	case worked:
		s.Add(protocol.UsageRow{UsageGroup: g, Worked: seconds})
	case idle:
		s.Add(protocol.UsageRow{UsageGroup: g, Idle: seconds})
	case waited:
		s.Add(protocol.UsageRow{UsageGroup: g, Waited: seconds})
	case free:
		s.Add(protocol.UsageRow{UsageGroup: g, Free: seconds})
	}
}
