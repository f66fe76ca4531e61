package usage

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
)

func TestIdleIsSinceWhenNothingRan(t *testing.T) {
	w, start := newWatch("", nil, nil, nil).gpuWatch, time.Now()
	used := []gpu.Process{{PID: 1}}
	for _, step := range []struct {
		at   time.Duration
		gpus []gpu.GPU
		idle string // of each GPU, in seconds after the start
	}{
		{0, []gpu.GPU{{UUID: "a", Processes: []gpu.Process{{PID: 2, Graphics: true}}}, {UUID: "b", Processes: used}, {UUID: "m", Utilization: gpu.Unread}}, "0 - 0"},
		{2, []gpu.GPU{{UUID: "a"}, {UUID: "b"}, {UUID: "m", Utilization: gpu.Unread}}, "0 2 0"},
		{4, []gpu.GPU{{UUID: "a", Utilization: 3}, {UUID: "b"}}, "- 2"},
		{6, []gpu.GPU{{UUID: "b"}, {UUID: "a"}}, "2 6"},
		{30, []gpu.GPU{{UUID: "b"}, {UUID: "m"}}, "2 0"}, // m was missing for 28 seconds
		{70, []gpu.GPU{{UUID: "b"}, {UUID: "m"}}, "70 70"},
		{72, []gpu.GPU{{UUID: "b", Bursts: 1}, {UUID: "m"}}, "- 70"},
		{74, []gpu.GPU{{UUID: "b", Bursts: 1}, {UUID: "m"}}, "74 70"},
	} {
		w.note(step.gpus, step.gpus, start.Add(step.at*time.Second))
		var idle []string
		for _, g := range step.gpus {
			said := "-"
			if since := w.gpus[g.UUID].idle; !since.IsZero() {
				said = fmt.Sprint(since.Sub(start).Seconds())
			}
			idle = append(idle, said)
		}
		if got := strings.Join(idle, " "); got != step.idle {
			t.Errorf("after %d s the GPUs are idle since %s, want %s", step.at, got, step.idle)
		}
	}
	if len(w.gpus) != 2 {
		t.Errorf("GPUs that are gone are remembered: %v", w.gpus)
	}
}

func TestTicksAreIdlenessAndACellIsWork(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		what   string
		used   func(second int) time.Duration // in the two seconds before
		active int                            // the last second of ten minutes that shows work
	}{
		{"a heavy start", func(s int) time.Duration { return map[int]time.Duration{2: time.Minute}[s] }, 2},
		{"a server's ticks", func(s int) time.Duration { return 10*ms + map[int]time.Duration{0: 400 * ms}[s%30] }, 0},
		{"one cell", func(s int) time.Duration { return map[int]time.Duration{300: time.Second}[s] }, 300},
		{"just below a twentieth", func(int) time.Duration { return 99 * ms }, 0},
		{"just above", func(int) time.Duration { return 101 * ms }, 600},
		{"a counter that begins anew", func(s int) time.Duration { return map[int]time.Duration{100: -time.Second}[s] }, 100},
	} {
		var w cpuWatch
		start, used := time.Now(), time.Second
		w.note(used, nil, start)
		for second := 2; second <= 600; second += 2 {
			used += c.used(second)
			w.note(used, nil, start.Add(time.Duration(second)*time.Second))
		}
		if got := int(w.active.Sub(start).Seconds()); got != c.active {
			t.Errorf("%s: awake at %d s, want %d", c.what, got, c.active)
		}
	}
}

// restingEngine has containers that use no CPU. It counts the readings.
type restingEngine struct {
	Engine
	readings int
}

func (*restingEngine) LastKey(*engine.Run) time.Time                { return time.Time{} }
func (e *restingEngine) CPUTime(*engine.Run) (time.Duration, error) { e.readings++; return 0, nil }

func TestAFrozenAgentAndAShortKernelEndIdleness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatch("", nil, nil, new(restingEngine))
		h := &holder{tenure: tenure{gpus: []string{"a"}}, run: new(engine.Run)}
		w.holders["nb"] = h
		for i, step := range []struct {
			after  time.Duration
			bursts int
			want   time.Duration
		}{{0, 0, 0}, {2, 0, 2}, {2, 0, 4}, {2, 1, 0}, {2, 1, 2}, {20, 1, 0}, {2, 1, 2}} {
			time.Sleep(step.after * time.Second)
			w.look(nil, []gpu.GPU{{UUID: "a", Bursts: step.bursts}}, 0)
			if got := w.idle(h, time.Now()); got != step.want*time.Second {
				t.Errorf("step %d: idle for %s, want %d s", i, got, step.want)
			}
		}
	})
}

func TestManyContainersAreReadSeldomAndStillIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := new(restingEngine)
		w := newWatch("", nil, nil, e)
		for i := range 400 {
			w.holders[fmt.Sprint(i)] = &holder{run: new(engine.Run)}
		}
		const looks = 300
		for range looks {
			time.Sleep(lookEvery)
			w.look(nil, nil, w.restingAge())
		}
		if got := w.idle(w.holders["7"], time.Now()); e.readings > looks*(readsALook+1) || got != (looks-1)*lookEvery {
			t.Errorf("%d readings, idle for %s", e.readings, got)
		}
	})
}

func TestADesktopsDrawingIsNoWork(t *testing.T) {
	desktop := gpu.Process{Graphics: true, Utilization: 9}
	for _, c := range []struct {
		name             string
		processes        []gpu.Process
		byProcess, works bool
	}{
		{"a desktop alone", []gpu.Process{desktop}, false, false},
		{"beside an unused context", []gpu.Process{desktop, {Container: "nb"}}, true, false},
		{"beside a training", []gpu.Process{desktop, {Container: "nb", Utilization: 1}}, true, true},
		{"the driver names no process", []gpu.Process{desktop, {Container: "nb"}}, false, true},
		{"the container draws", []gpu.Process{{Container: "nb", Graphics: true, Utilization: 9}}, true, true},
		{"MPS works for its client", []gpu.Process{desktop, {Command: "nvidia-cuda-mps", Utilization: 9}}, true, true},
	} {
		w, now := newWatch("", nil, nil, nil).gpuWatch, time.Now()
		for bursts := range 3 {
			now = now.Add(lookEvery)
			gpus := []gpu.GPU{{UUID: "a", Utilization: 9, Bursts: bursts, ByProcess: c.byProcess, Processes: c.processes}}
			w.note(gpus, gpus, now)
		}
		if works := w.lastActive(&holder{tenure: tenure{gpus: []string{"a"}}}, now).Equal(now); works != c.works {
			t.Errorf("%s: works is %t", c.name, works)
		}
	}
}

func TestAContainerThatHasDiedIsInspectedOnceActivitiesAreWanted(t *testing.T) {
	w := newWatch("", func(func(*ledger.Ledger)) {}, func() gpu.State { return gpu.State{} }, new(restingEngine))
	w.holders["loop"] = &holder{run: new(engine.Run)}
	w.Notice(engine.Event{Kind: "container", Action: "die", ID: "loop"})
	for _, want := range []string{"", "loop"} {
		if due, _ := w.takeDue(); due != want {
			t.Errorf("%q is inspected, want %q", due, want)
		}
		w.refresh()
	}
}
