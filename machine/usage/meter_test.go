package usage

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// machine is a host in virtual time, which begins at midnight of 2000-01-01.
type machine struct {
	*testing.T
	dir   string
	meter *Meter
	stop  func()

	mu     sync.Mutex
	moment Moment
	wrong  time.Duration // how far its wall clock is ahead
}

func onMachine(t *testing.T, play func(h *machine)) {
	synctest.Test(t, func(t *testing.T) {
		h := &machine{T: t, dir: filepath.Join(t.TempDir(), "usage")}
		h.start()
		defer func() { h.stop() }()
		play(h)
	})
}

// start starts an agent that sees nothing yet. The test then acts just before each look.
func (h *machine) start() {
	h.moment = Moment{}
	m := NewMeter(h.dir, "", nil, nil, nil, slog.New(slog.DiscardHandler))
	m.moment = func() Moment { h.mu.Lock(); defer h.mu.Unlock(); return h.moment }
	m.wall = func() time.Time { h.mu.Lock(); defer h.mu.Unlock(); return time.Now().Add(h.wrong) }
	ctx, cancel := context.WithCancel(h.Context())
	var running sync.WaitGroup
	running.Go(func() { time.Sleep(time.Microsecond); m.Run(ctx) })
	h.meter, h.stop = m, func() { cancel(); running.Wait() }
}

func (h *machine) restart(after time.Duration) { h.stop(); time.Sleep(after); h.start() }

func (h *machine) jump(by time.Duration) { h.mu.Lock(); h.wrong += by; h.mu.Unlock() }

func (h *machine) pass(long time.Duration, waiters []Waiter, gpus ...GPU) {
	h.mu.Lock()
	h.moment = Moment{gpus, waiters}
	h.mu.Unlock()
	time.Sleep(long)
}

func newGPU(model, user string, percent int) GPU {
	return GPU{UUID: model, Model: model, User: user, Free: user == "", Reading: &gpu.GPU{Utilization: percent}}
}

// want checks rows: the group, and the minutes held, measured, worked, waited and free.
func (h *machine) want(query, trouble string, rows ...string) {
	h.Helper()
	v, _ := url.ParseQuery(query)
	q, err := ParseQuery(v, time.Now())
	if err != nil {
		h.Fatal(err)
	}
	list, err := h.meter.Report(h.Context(), q)
	if (err == nil) != (trouble == "") || !strings.Contains(fmt.Sprint(err), trouble) {
		h.Errorf("%s: error %v, want %q", query, err, trouble)
	}
	var got []string
	for _, r := range list {
		got = append(got, fmt.Sprintf("%s: %g %g %g %g %g", r.Day+r.User+r.Model, r.Held/60, r.Measured/60, r.Worked/60, r.Waited/60, r.Free/60))
	}
	if !slices.Equal(got, rows) {
		h.Errorf("%s:\n got %q\nwant %q", query, got, rows)
	}
}

func TestAScriptedDayHasItsKnownHours(t *testing.T) {
	onMachine(t, func(h *machine) {
		h.pass(6*time.Hour, nil, newGPU("A100", "", 0), newGPU("T4", "", 0))
		h.pass(4*time.Hour, []Waiter{{"bob", "A100"}}, newGPU("A100", "alice", 90), newGPU("T4", "alice", 60))
		h.restart(time.Hour) // from 10:00 to 11:00
		h.pass(3*time.Hour, nil, newGPU("A100", "bob", 10), newGPU("T4", "", 0))
		h.jump(-15 * time.Hour) // from 14:00 to 23:00 of the day before, and on through hours that were counted
		h.pass(4*time.Hour, nil, newGPU("A100", "bob", 0), newGPU("T4", "carol", gpu.Unread))
		h.jump(20 * time.Hour) // from 03:00 to 23:00
		h.pass(6*time.Hour, nil, newGPU("A100", "alice", 100), GPU{Model: "T4"})
		h.restart(0)

		h.want("", "", "alice: 840 840 720 0 0", "bob: 420 420 18 240 0", "carol: 240 0 0 0 0", ": 0 0 0 0 900")
		h.want("by=model", "", "A100: 1020 1020 594 240 360", "T4: 480 240 144 0 540")
		h.want("by=day", "", "1999-12-31: 120 60 0 0 0", "2000-01-01: 1080 900 438 240 900", "2000-01-02: 300 300 300 0 0")
		h.want("by=day&user=alice&zone=0:20700", "", "2000-01-01: 480 480 360 0 0", "2000-01-02: 360 360 360 0 0")
		h.want("by=day&user=alice&zone=0:0&zone=946728000:-12600", "", "2000-01-01: 750 750 630 0 0", "2000-01-02: 90 90 90 0 0")
		h.want("user=alice&until=2000-01-01T07:20:00Z", "", "alice: 150 150 112.5 0 0")
		h.want("user=alice&since=2000-01-01T07:20:00Z", "", "alice: 690 690 607.5 0 0")
		h.want("viewer=bob", "", "(others): 1080 840 720 0 0", "bob: 420 420 18 240 0", ": 0 0 0 0 900")
		h.want("viewer=bob&user=alice", "")
	})
}

func TestACrashLosesAtMostAMinute(t *testing.T) {
	onMachine(t, func(h *machine) {
		h.pass(10*time.Minute+31*time.Second, nil, newGPU("T4", "alice", 100))
		h.want("", "", "alice: 10.5 10.5 10.5 0 0")
		h.meter = NewMeter(h.dir, "", nil, nil, nil, nil) // has only what is on the disk
		h.want("", "", "alice: 10 10 10 0 0")
	})
}

func TestOldDaysGoButAWrongClockDoesNotRemoveTheYear(t *testing.T) {
	onMachine(t, func(h *machine) {
		for range keptDays + 5 {
			h.pass(time.Minute, nil, newGPU("T4", "alice", 100))
			h.jump(wholeDay - time.Minute)
		}
		for _, years := range []time.Duration{30, -50} {
			h.jump(years * 365 * wholeDay)
			h.pass(2*time.Minute, nil, newGPU("T4", "bob", 100))
		}
		h.restart(0)
		h.want("since=0&until=2100-01-01T00:00:00Z", "", "alice: 398 398 398 0 0", "bob: 4 4 4 0 0")
		if files, _ := os.ReadDir(h.dir); len(files) != keptDays {
			t.Errorf("%d files", len(files))
		}
	})
}

func TestADayIsBoundedAndLosesNoTime(t *testing.T) {
	d, sums := &day{}, protocol.UsageSums{}
	for i := range 2000 {
		d.count(Moment{GPUs: []GPU{newGPU("T4", fmt.Sprint("user", i), 50)}}, 0, time.Second)
	}
	d.sum(sums, &Query{Until: time.Now()}, time.Time{})
	if all := sums[protocol.UsageGroup{}]; len(d.Tallies) > maxTallies+2 || all.Held != 2000 || all.Worked != 1000 {
		t.Errorf("%d tallies with %+v", len(d.Tallies), all)
	}
}

func TestADamagedDayIsNamedAndTheOthersCount(t *testing.T) {
	onMachine(t, func(h *machine) {
		h.pass(time.Minute, nil, newGPU("T4", "alice", 100))
		h.restart(wholeDay)
		os.WriteFile(filepath.Join(h.dir, "2000-01-02.json"), []byte(`{"tall`), 0o600)
		h.want("", "2000-01-02.json is damaged", "alice: 1 1 1 0 0")
		h.pass(time.Minute, nil, newGPU("T4", "alice", 100))
		h.restart(0)
		h.want("", "2000-01-02.json.damaged is damaged", "alice: 2 2 2 0 0")
		h.want("until=2000-01-02T00:00:00Z", "", "alice: 1 1 1 0 0")
	})
}

func TestHoursOutlastADiskThatTakesNothing(t *testing.T) {
	onMachine(t, func(h *machine) {
		obstacle := filepath.Join(h.dir, ".fresh")
		os.MkdirAll(obstacle, 0o700)
		h.pass(5*time.Minute+time.Second, nil, newGPU("T4", "alice", 100))
		h.want("", "is a directory", "alice: 5 5 5 0 0")
		os.Remove(obstacle)
		time.Sleep(time.Minute)
		h.want("", "", "alice: 6 6 6 0 0")
	})
}

func TestIdlenessEndsWithAKernelOrAnotherHolder(t *testing.T) {
	onMachine(t, func(h *machine) {
		for _, step := range []struct {
			GPU
			want time.Duration
		}{{newGPU("T4", "al", 0), 58}, {newGPU("T4", "al", 0), 118}, {newGPU("T4", "bob", 0), 58}, {newGPU("T4", "bob", 1), 0}, {newGPU("T4", "", 0), 0}} {
			h.pass(time.Minute, nil, step.GPU)
			if got := h.meter.Idle(&step.GPU); got != step.want*time.Second {
				t.Errorf("%+v: idle for %s", step, got)
			}
		}
	})
}

func TestAHostWithoutGPUsWritesNothing(t *testing.T) {
	onMachine(t, func(h *machine) {
		h.pass(time.Hour, nil)
		h.restart(0)
		h.want("", "")
		if _, err := os.Stat(h.dir); err == nil {
			t.Error("the directory exists")
		}
	})
}
