package cluster

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/api/status"
	"ddocker/api/why"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// picture is the cluster at one moment, for all who look. It is never changed: the next one shares the
// parts that are still true.
type picture struct {
	made time.Time
	// Pictures of one series have the same hosts, and their numbers count up.
	series string
	number int
	hosts  []*hostPart

	queue, folded listPart[why.Waiter] // see painter.foldQueue
	lost          listPart[protocol.NowContainer]
}

// listPart is a list in a picture that belongs to no host.
type listPart[Row any] struct {
	rows   []Row
	number int // the first picture with these rows
}

// look is what a client asks of the painter.
type look struct {
	viewer  fleet.Caller // only its name and role
	watch   string       // a host to ask for the next picture
	jobs    bool         // it shows jobs in place of their members
	recent  bool         // it shows no older jobs
	onlyOwn bool
}

// hostPart is one host of a picture.
type hostPart struct {
	protocol.NowHost
	number int    // the first picture with this part
	whole  []byte // as JSON
	narrow sync.Map
}

// showNow answers with what the caller may see of the picture and does not have yet.
func (a *Cluster) showNow(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	who, onlyOwn, recent := a.Who(c), a.OnlyOwn(c), wire.ParseBool(query.Get("recent"))
	p, jobs, err := a.painter.current(c.Context(), look{fleet.Caller{Name: who.Name, Role: who.Role}, query.Get("watch"), wire.ParseBool(query.Get("jobs")), recent, onlyOwn})
	if err != nil {
		return err
	}
	series := fmt.Sprintf("%s-%t-%t-", p.series, onlyOwn, jobs != nil) // with other rights or parameters, everything is new
	if recent {
		series += "recent-"
	}
	head := protocol.Now{Time: p.made, Stamp: series + strconv.Itoa(p.number), User: who.Name, Admin: who.Admin()}
	has := 0
	if text, ok := strings.CutPrefix(query.Get("since"), series); ok {
		if n, err := strconv.Atoi(text); err == nil && n > 0 && n <= p.number {
			has, head.Partial = n, true
		}
	}
	line := p.queue
	if jobs != nil {
		line, head.OlderJobs = p.folded, jobs.older
		head.Jobs, head.JobsPartial = jobs.listChanges(has)
	}
	if line.number > has {
		head.Queue = a.why.QueueFor(c, line.rows)
	}
	if p.lost.number > has {
		sees := a.Visibility(c)
		head.Lost = slices.DeleteFunc(slices.Clone(p.lost.rows), func(lost protocol.NowContainer) bool { return !sees(lost.Owner) })
	}
	for i := range head.Queue {
		if onlyOwn && line.rows[i].User != who.Name {
			head.Queue[i].Job = ""
		}
	}
	w.Header().Set("Content-Type", wire.TypeJSON)
	out := a.painter.writers.Get().(*bufio.Writer)
	defer a.painter.writers.Put(out)
	defer out.Reset(nil)
	out.Reset(w)
	out.Write(bytes.TrimSuffix(wire.Raw(head), []byte("}")))
	out.WriteString(`,"Hosts":[`)
	comma := ""
	for _, h := range p.hosts {
		if h.number <= has {
			continue
		}
		out.WriteString(comma)
		if comma = ","; onlyOwn {
			out.Write(h.onlyOf(who.Name))
		} else {
			out.Write(h.withoutReasons(who))
		}
	}
	out.WriteString("]}\n")
	out.Flush() // an error means that the client has gone
	return nil
}

// withoutReasons returns the JSON for a caller who sees what others have, but not why their containers could not start.
func (h *hostPart) withoutReasons(who fleet.Caller) []byte {
	isPrivate := func(c protocol.NowContainer) bool { return c.Why != "" && !who.Manages(c.Owner) }
	if !slices.ContainsFunc(h.Containers, isPrivate) {
		return h.whole
	}

	seen := h.NowHost
	seen.Containers = slices.Clone(h.Containers)
	for i, c := range seen.Containers {
		if isPrivate(c) {
			seen.Containers[i].Why = status.HideReason(c.Why)
		}
	}
	return wire.Raw(seen)
}

// onlyOf returns the JSON for a user who may not see what others have. It is kept in narrow, by user; all
// who have nothing on the host share one.
func (h *hostPart) onlyOf(user string) []byte {
	if !slices.ContainsFunc(h.Containers, func(c protocol.NowContainer) bool { return c.Owner == user }) {
		user = ""
	}
	if text, ok := h.narrow.Load(user); ok {
		return text.([]byte)
	}
	hides := func(owner string) bool { return owner != user || owner == "" }
	seen := h.NowHost
	seen.Containers = slices.DeleteFunc(slices.Clone(h.Containers), func(c protocol.NowContainer) bool { return hides(c.Owner) })
	for i := range seen.Containers {
		c := &seen.Containers[i]
		c.Why, c.Standing = fleet.Nameless(c.Why), status.HideStanding(c.Standing, func(owner string) bool { return !hides(owner) })
	}
	seen.Reason, seen.GPUs = h.NamelessReason, slices.Clone(h.GPUs)
	for i := range seen.GPUs {
		g := &seen.GPUs[i]
		if hides(g.Owner) {
			g.Container, g.Owner, g.Until = "", "", time.Time{}
		}
		g.Reason, g.Shares = g.NamelessReason, gpus.HideShares(g.Shares, func(owner string) bool { return !hides(owner) })
	}
	text := []byte(wire.Raw(seen))
	h.narrow.Store(user, text)
	return text
}
