package cluster

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

const (
	// keepPicture is how long all who look get the same picture. One who asks each second then sees a
	// change within three.
	keepPicture = 1500 * time.Millisecond
	// hostsInTurn is how many hosts are asked for a picture although the ledger has no news of them. It
	// bounds the cost of looking at a large cluster.
	hostsInTurn = 16
	// afterNews is for how many pictures a host is asked when the ledger has news of it: a container starts
	// a moment after it got its place.
	afterNews = 3
	// longPause is the time without a look after which all hosts are asked. It is also how long the queue is
	// kept while the ledger does not change.
	longPause = 15 * time.Second
	// shortPatience is how long a picture waits for a host that has recent readings. A later answer goes
	// into the next picture.
	shortPatience = 300 * time.Millisecond
	// sameIdleness is how far two answers may differ about the start of an idle time and still mean the same: each takes its time.
	sameIdleness = 15 * time.Second
)

// painter makes the pictures. It works only while somebody looks.
type painter struct {
	*Cluster
	writers sync.Pool // of *bufio.Writer

	turn      chan struct{} // a lock that may be held during a wait; it guards the fields below
	last      *picture
	index     uint64 // of the ledger, when hosts were compared with it
	hosts     []*watchedHost
	queueMade time.Time
	viewers   map[string]time.Time // when users last looked
	jobs      map[audience]watchedJobs
}

// watchedHost is what the painter keeps of a host from one picture to the next.
type watchedHost struct {
	hostFacts
	part    *hostPart
	changed bool            // part does not show the facts
	urgent  int             // for so many pictures it is asked out of turn
	asked   time.Time       // when it was last asked
	answer  chan hostAnswer // not nil while a question is under way
	events  *listener
}

func newPainter(a *Cluster) *painter {
	return &painter{Cluster: a, turn: make(chan struct{}, 1), last: &picture{}, viewers: map[string]time.Time{}, jobs: map[audience]watchedJobs{},
		writers: sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 64<<10) }}}
}

// current returns a picture that is recent enough, and its jobs if they are wanted.
func (p *painter) current(ctx context.Context, l look) (*picture, *jobList, error) {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	p.viewers[l.viewer.Name] = time.Now()
	for _, h := range p.hosts {
		if h.row.Name == l.watch {
			h.urgent = max(h.urgent, 1)
		}
	}
	if time.Since(p.last.made) >= keepPicture {
		p.last = p.paint(context.WithoutCancel(ctx)) // others wait for it, too
	}
	switch {
	case !l.jobs:
		return p.last, nil, nil
	case l.recent:
		return p.last, p.listJobs(audience{onlyOwn: l.onlyOwn, last: protocol.RecentJobs, user: l.viewer}), nil
	}
	return p.last, p.listJobs(audience{onlyOwn: l.onlyOwn, user: l.viewer}), nil
}

func (p *painter) paint(ctx context.Context) *picture {
	next := *p.last
	next.made, next.hosts = time.Now(), make([]*hostPart, 0, len(p.hosts))
	next.number++
	index := p.index
	p.readLedger()
	if p.index != index || time.Since(p.queueMade) >= longPause {
		p.queueMade = next.made
		queue := p.why.Queue()
		next.queue.update(queue, next.number)
		next.folded.update(p.foldQueue(queue), next.number)
		next.lost.update(ledger.See(p.Cfg.Log, listLost), next.number)
	}
	p.listen(ctx)
	p.askHosts(ctx, time.Since(p.last.made) >= longPause)
	p.readStatuses(p.index != index)
	for _, h := range p.hosts {
		if h.changed {
			shown := h.show()
			if text := wire.Raw(&shown); h.part == nil || !bytes.Equal(text, h.part.whole) {
				h.part = &hostPart{NowHost: shown, number: next.number, whole: text}
			}
			h.changed = false
		}
		next.hosts = append(next.hosts, h.part)
	}
	if !slices.EqualFunc(next.hosts, p.last.hosts, func(a, b *hostPart) bool { return a.Name == b.Name }) {
		next.series = rand.Text()
	}
	return &next
}

// listLost returns the lost containers. The row of a job stands for its members.
func listLost(l *ledger.Ledger) []protocol.NowContainer {
	list := []protocol.NowContainer{}
	for _, lost := range l.Records(ledger.Lost) {
		if lost.Placement.Job == nil {
			list = append(list, formatForPage(new(status.Of(l, status.Facts{Record: lost}))))
		}
	}
	return list
}

func (l *listPart[Row]) update(rows []Row, number int) {
	if l.number == 0 || !reflect.DeepEqual(rows, l.rows) {
		l.rows, l.number = rows, number
	}
}

// readLedger brings the hosts up to date with ledger and gossip. The ledger replaces nodes and placements
// when they change, so it is enough to compare pointers. Only the buffer, and GPUs that another host claims,
// change in place.
func (p *painter) readLedger() {
	roles := p.roles()
	known := make(map[string]*watchedHost, len(p.hosts))
	for _, h := range p.hosts {
		known[h.row.ID] = h
	}
	p.hosts = p.hosts[:0]
	p.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, capacity := range l.Hosts() {
			n, h := l.Node(capacity.ID), known[capacity.ID]
			if h == nil {
				h = &watchedHost{}
			}
			p.hosts = append(p.hosts, h)
			if disk := p.describeDisk(n); disk != h.row.Disk {
				h.row.Disk, h.changed = disk, true
			}
			if h.node == n && h.role == roles[n.Node] && h.gone == p.Gone(n.Node) &&
				(l.Index() == p.index || h.buffer == capacity.Buffer && l.StillLive(n.Node, h.placed) && sameOwners(l, n, h.given) && unavailableAlike(capacity.GPUs, h.row.unavailable)) {
				continue
			}
			h.node, h.role, h.gone, h.buffer = n, roles[n.Node], p.Gone(n.Node), capacity.Buffer
			h.placed, h.given, h.row = l.Live(n.Node), l.UnmanagedOwners(), p.nodeRow(l, n, roles)
			h.changed, h.urgent = true, 1
			if h.part != nil {
				h.urgent = afterNews
			}
		}
		p.index = l.Index()
	})
}

func unavailableAlike(gpus []sched.GPU, reasons []sched.Unavailability) bool {
	return slices.EqualFunc(gpus, reasons, func(g sched.GPU, unavailable sched.Unavailability) bool { return g.Unavailable == unavailable })
}

// askHosts asks all hosts, or those whose turn it is, and takes the answers that come in time. No host has
// two questions at once.
func (p *painter) askHosts(ctx context.Context, all bool) {
	patience, turns := shortPatience, hostsInTurn
	if all {
		patience, turns = fleet.Patience, len(p.hosts)
	}
	var asked []*watchedHost
	now := time.Now()
	for _, h := range slices.SortedFunc(slices.Values(p.hosts), func(a, b *watchedHost) int { return a.asked.Compare(b.asked) }) {
		if len(h.answer) > 0 {
			h.take(<-h.answer)
		}
		if all { // what it said before the pause is out of date
			h.said, h.running, h.changed = hostAnswer{note: "it has not answered yet"}, nil, true
		}
		if h.gone || h.answer != nil || turns <= 0 && h.urgent == 0 {
			continue
		}
		turns--
		answer, node, placed := make(chan hostAnswer, 1), h.node, h.placed
		h.asked, h.urgent, h.answer = now, max(0, h.urgent-1), answer
		go func() {
			said := p.askHost(ctx, node)
			said.placed = placed
			answer <- said
		}()
		asked = append(asked, h)
	}
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, h := range asked {
		select {
		case said := <-h.answer:
			h.take(said)
		case <-waiting.Done():
			if len(h.answer) > 0 {
				h.take(<-h.answer)
			}
		}
	}
}

func (h *watchedHost) take(said hostAnswer) {
	before := h.running
	h.said, h.answer, h.changed, h.running = said, nil, true, status.Runs{}
	h.running.Add(said.Activities, said.at)
	for id, run := range h.running {
		if was := before[id].IdleSince; run.IdleSince.Sub(was).Abs() < sameIdleness {
			run.IdleSince = was
			h.running[id] = run
		}
	}
}

// readStatuses brings statuses and standings up to date. The latter change with the time, and with containers of other hosts.
func (p *painter) readStatuses(ledgerChanged bool) {
	running := status.Runs{}
	for _, h := range p.hosts {
		maps.Copy(running, h.running)
	}
	p.Cfg.Log.View(func(l *ledger.Ledger) {
		view := status.NewStandings(l, running, time.Now())
		for _, h := range p.hosts {
			if h.changed || ledgerChanged {
				h.changed = h.readStatuses(l) || h.changed
			}
			standings := map[string]*protocol.Standing{}
			for _, placed := range h.placed {
				if s := view.Of(placed); s != nil {
					standings[placed.ID] = s
				}
			}
			if !reflect.DeepEqual(standings, h.standings) {
				h.standings, h.changed = standings, true
			}
		}
	})
}

// sameOwners reports whether the node's containers from outside the cluster still have these owners.
func sameOwners(l *ledger.Ledger, n *ledger.Node, before map[string]string) bool {
	now := l.UnmanagedOwners()
	return !slices.ContainsFunc(n.Observed.Containers, func(o ledger.UnmanagedContainer) bool { return now[o.ID] != before[o.ID] })
}
