package usage

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

const (
	// lookEvery is as often as the GPUs are read.
	lookEvery = 2 * time.Second
	// saveEvery bounds what a crash loses.
	saveEvery = time.Minute
	// maxPause is the longest time for which one look counts. An agent that was frozen for longer
	// does not know what happened meanwhile.
	maxPause = time.Minute
)

// Meter follows what the GPUs and containers of one host do, and counts their usage. Its methods may be called
// from any goroutine.
type Meter struct {
	*watch
	shelf  shelf
	moment func() Moment
	wall   func() time.Time
	log    *slog.Logger

	files  sync.Mutex       // guards totals and the writing of files; it is taken before mu
	totals map[shelf]Totals // of the files that were read and have not changed since

	mu      sync.Mutex                // guards what follows; only Run changes it, and reads it without mu
	unsaved map[time.Time]*day        // whole days that are newer than their files
	unused  map[tenancy]time.Duration // for how long no kernel has run
	trouble error                     // why counting or saving fails at present
}

// tenancy is a GPU while it has the same holder, and runs no kernel.
type tenancy struct {
	uuid, user, container string
	bursts                int
}

func (g *GPU) tenancy() tenancy {
	return tenancy{g.UUID, g.User, g.Container, cmp.Or(g.Reading, &gpu.GPU{}).Bursts}
}

// NewMeter returns a meter that counts for a node. It makes dir when it has something to keep.
func NewMeter(dir, node string, view func(func(*ledger.Ledger)), gpus func() gpu.State, e Engine, log *slog.Logger) *Meter {
	m := &Meter{watch: newWatch(node, view, gpus, e), shelf: shelf(dir), wall: time.Now, log: log, totals: map[shelf]Totals{}, unsaved: map[time.Time]*day{}}
	m.moment = m.Moment
	return m
}

// Moment returns who holds the GPUs now, and who waits.
func (m *Meter) Moment() (now Moment) {
	state := m.gpus()
	m.view(func(l *ledger.Ledger) { now = join(l, m.node, state) })
	m.markIdle(&now)
	return now
}

// Run counts until ctx ends, and saves before it returns. A disk that fails does not end it.
func (m *Meter) Run(ctx context.Context) {
	looked, saved := time.Now(), time.Now()
	for running := true; running; {
		moment, at := m.moment(), m.wall().UTC()
		running = clock.Sleep(ctx, lookEvery)
		now := time.Now()
		if err := m.count(moment, at, min(now.Sub(looked), maxPause)); err != nil {
			m.note(err)
		}
		looked = now
		if len(m.unsaved) > 0 && (!running || now.Sub(saved) >= saveEvery) {
			m.note(m.save())
			saved = now
		}
	}
}

func (m *Meter) count(moment Moment, at time.Time, lasted time.Duration) (err error) {
	if len(moment.GPUs)+len(moment.Waiters) == 0 {
		return nil
	}
	midnight := at.Truncate(wholeDay)
	d := m.unsaved[midnight]
	if d == nil {
		if d, err = m.shelf.resume(midnight); err != nil {
			return err
		}
	}
	unused := map[tenancy]time.Duration{}
	for _, g := range moment.GPUs {
		if percent, known := g.Utilization(); known && percent == 0 && g.User != "" {
			unused[g.tenancy()] = m.unused[g.tenancy()] + lasted
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	d.count(moment, int(at.Sub(midnight)/quarter), lasted)
	m.unsaved[midnight], m.unused = d, unused
	if len(m.unsaved) > keptDays {
		delete(m.unsaved, slices.MinFunc(slices.Collect(maps.Keys(m.unsaved)), time.Time.Compare))
	}
	return nil
}

func (m *Meter) save() error {
	m.files.Lock()
	defer m.files.Unlock()
	for midnight, d := range m.unsaved {
		if err := m.store(m.shelf, midnight, d); err != nil {
			return err
		}
		m.mu.Lock()
		delete(m.unsaved, midnight)
		m.mu.Unlock()
	}
	return nil
}

// note remembers how the disk did, and logs the first of a series of failures.
func (m *Meter) note(err error) {
	if err != nil && m.trouble == nil {
		m.log.Warn("cannot keep the usage of GPUs on disk", "err", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.trouble = err
}

// Idle returns for how long the holder of a GPU of a [Meter.Moment] has done no work. Of a holder that is no
// running container of the cluster, only the kernels are known, as far as Run has seen them.
func (m *Meter) Idle(g *GPU) time.Duration {
	if g.runs {
		return g.idle
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unused[g.tenancy()]
}

// Report returns the rows that a query selects, without the host's name. With an error, they have
// the days that could be read. It has one file in memory at a time.
func (m *Meter) Report(ctx context.Context, q Query) ([]protocol.UsageRow, error) {
	rows, err := m.shelf.report(ctx, q, m.unsavedDays())
	m.mu.Lock()
	defer m.mu.Unlock()
	return rows, cmp.Or(err, m.trouble)
}

// unsavedDays returns copies of the days that are newer than their files.
func (m *Meter) unsavedDays() map[time.Time]*day {
	m.mu.Lock()
	defer m.mu.Unlock()
	days := map[time.Time]*day{}
	for midnight, d := range m.unsaved {
		days[midnight] = d.clone()
	}
	return days
}

// report sums up the shelf. Days replace their files.
func (s shelf) report(ctx context.Context, q Query, days map[time.Time]*day) ([]protocol.UsageRow, error) {
	stored, failed := s.days()
	all := slices.AppendSeq(stored, maps.Keys(days))
	slices.SortFunc(all, time.Time.Compare)
	sums := protocol.UsageSums{}
	for _, midnight := range slices.Compact(all) {
		if !midnight.Before(q.Until) || !midnight.Add(wholeDay).After(q.Since) || ctx.Err() != nil {
			continue
		}
		var err error
		d := days[midnight]
		if d == nil {
			d, err = s.read(midnight)
		}
		if err == nil {
			d.sum(sums, &q, midnight)
		}
		failed = cmp.Or(failed, err, s.checkWhole(midnight))
	}
	return sums.Rows(), cmp.Or(failed, ctx.Err())
}
