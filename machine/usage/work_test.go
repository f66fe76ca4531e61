package usage

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// loader is an engine with one container, whose threads each run and wait for the same parts of the time.
type loader struct {
	restingEngine
	threads     int
	runs, waits float64
	isBlocked   bool
	thread      engine.Thread
	reads       int
}

func (l *loader) CPUTime(*engine.Run) (time.Duration, error) {
	return time.Second + l.thread.Ran*time.Duration(l.threads), nil
}

func (l *loader) Threads(*engine.Run) map[int]engine.Thread {
	l.reads++
	threads := map[int]engine.Thread{}
	for id := range l.threads {
		threads[id] = l.thread
	}
	return threads
}

func idleGPU(uuid string) gpu.GPU { return gpu.GPU{UUID: uuid, Memory: 12 << 30, Used: 1 << 20} }

func workingGPU(percent int) gpu.GPU {
	g := idleGPU("a")
	g.Utilization = percent
	return g
}

// startMember returns a watch that has seen the start of the member fit.
func startMember(l *loader, holds tenure) *watch {
	w := newWatch("", nil, nil, l)
	h := newHolder(holds, true)
	h.run, w.holders["fit"] = new(engine.Run), h
	h.peak.work.noteStart(holds.gpus, &w.gpuWatch)
	return w
}

func (l *loader) run(w *watch, d time.Duration, gpus ...gpu.GPU) {
	for range d / lookEvery {
		time.Sleep(lookEvery)
		l.thread.Ran += time.Duration(l.runs * float64(lookEvery))
		l.thread.Waited += time.Duration(l.waits * float64(lookEvery))
		l.thread.IsBlocked = l.isBlocked
		w.look(nil, gpus, 0)
		w.sampleWork(gpus)
	}
}

func describeWork(w *watch) string {
	whole, recent := w.Work("fit")
	return fmt.Sprintf("%s %q, lately %s %q", whole.GPUs.Percent(), whole.Limit, recent.GPUs.Percent(), recent.Limit)
}

func TestEachLoaderGetsItsLimit(t *testing.T) {
	for name, c := range map[string]struct {
		loader
		cores   float64
		percent int
		want    protocol.Limit
	}{
		"no workers":                {loader{threads: 1, runs: 1}, 8, 20, protocol.LimitThread},
		"no workers, on one core":   {loader{threads: 1, runs: 1}, 1, 20, protocol.LimitThread},
		"no workers, on any core":   {loader{threads: 1, runs: 0.95, waits: 0.05}, 0, 20, protocol.LimitThread},
		"four workers on one core":  {loader{threads: 4, runs: 0.25, waits: 0.75}, 1, 20, protocol.LimitCores},
		"a quota that is used up":   {loader{threads: 4, runs: 0.125}, 0.5, 20, protocol.LimitCores},
		"a busy host":               {loader{threads: 4, runs: 0.5, waits: 0.5}, 0, 20, protocol.LimitCores},
		"a slow disk":               {loader{threads: 2, runs: 0.05, isBlocked: true}, 8, 20, protocol.LimitFiles},
		"a remote store":            {loader{threads: 2, runs: 0.05}, 8, 20, protocol.LimitWaiting},
		"a GPU that works":          {loader{threads: 1, runs: 1}, 8, 82, ""},
		"threads that are not seen": {loader{}, 8, 20, ""},
		"a MIG device":              {loader{threads: 1, runs: 1}, 8, gpu.Unread, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := startMember(&c.loader, tenure{gpus: []string{"a"}, cores: c.cores})
			c.run(w, 58*time.Second, workingGPU(c.percent))
			if whole, _ := w.Work("fit"); whole.Limit != "" {
				t.Errorf("%s: %s within the first minute", name, whole.Limit)
			}

			c.run(w, time.Minute, workingGPU(c.percent))
			percent := fmt.Sprint(c.percent, "%")
			if c.percent == gpu.Unread {
				percent = "-"
			}
			if got, want := describeWork(w), fmt.Sprintf("%s %q, lately %[1]s %[2]q", percent, c.want); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
			if isSlow := c.percent == 20; !isSlow && c.reads > 0 || c.reads > 12 {
				t.Errorf("%s: the threads were read %d times", name, c.reads)
			}
		})
	}
}

func TestARunKeepsTheLimitThatLastedLongest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &loader{threads: 1, runs: 1}
		w := startMember(l, tenure{gpus: []string{"a"}, cores: 8})
		for _, step := range []struct {
			minutes time.Duration
			percent int
			want    string
		}{
			{20, 0, `0% "unused", lately 0% "unused"`},
			{20, 90, `45% "thread", lately 90% ""`},
			{20, 90, `60% "", lately 90% ""`},
		} {
			l.run(w, step.minutes*time.Minute, workingGPU(step.percent))
			if got := describeWork(w); got != step.want {
				t.Errorf("got %s, want %s", got, step.want)
			}
		}
	})
}

func TestAGPUIsUnusedOnlyIfEveryReadingProvesIt(t *testing.T) {
	neighbour := func(g *gpu.GPU) {
		g.Utilization, g.Used, g.Processes = 90, 1<<30, []gpu.Process{{Container: "other", Memory: 1 << 30}}
	}
	for name, c := range map[string]struct {
		once             func(*gpu.GPU)
		shares, isUnused bool
	}{
		"nothing":                       {func(*gpu.GPU) {}, false, true},
		"a desktop":                     {func(g *gpu.GPU) { g.Utilization, g.Processes = 5, []gpu.Process{{Graphics: true}} }, false, true},
		"the neighbour of a share":      {neighbour, true, true},
		"a process of the member":       {func(g *gpu.GPU) { g.Processes = []gpu.Process{{Container: "fit"}} }, true, false},
		"a number of another namespace": {func(g *gpu.GPU) { g.Processes = []gpu.Process{{Command: "kthreadd"}} }, true, false},
		"no list":                       {func(g *gpu.GPU) { g.HidesProcesses = true }, false, false},
		"work without a process":        {func(g *gpu.GPU) { g.Utilization = 1 }, false, false},
		"a kernel between two readings": {func(g *gpu.GPU) { g.Bursts++ }, false, false},
		"memory without a process":      {func(g *gpu.GPU) { g.Used = 100 << 20 }, false, false},
		"unknown memory":                {func(g *gpu.GPU) { g.Memory = 0 }, false, false},
		"a reading without it":          {func(g *gpu.GPU) { g.UUID = "" }, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, odd := &loader{threads: 1, runs: 1}, idleGPU("a")
			c.once(&odd)
			w := startMember(l, tenure{gpus: []string{"a"}, shares: c.shares})
			l.run(w, time.Minute, idleGPU("a"))
			l.run(w, lookEvery, odd)
			l.run(w, 13*time.Minute, idleGPU("a"))
			if len(w.ListUnused()) > 0 {
				t.Errorf("%s: it is reported too early", name)
			}

			l.run(w, time.Minute, idleGPU("a"))
			whole, _ := w.Work("fit")
			if (whole.Limit == protocol.LimitUnused) != c.isUnused || (len(w.ListUnused()) > 0) != c.isUnused {
				t.Errorf("%s: the limit is %q, and reported are %v", name, whole.Limit, w.ListUnused())
			}
		})
	}
}

func TestTheLastHolderOfAGPUDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &loader{threads: 1, runs: 1}
		w := startMember(l, tenure{gpus: []string{"a", "b"}})
		busy := []gpu.GPU{workingGPU(100)}
		w.gpuWatch.note(busy, busy, time.Now())
		w.holders["fit"].peak.work.noteStart([]string{"a", "b"}, &w.gpuWatch)
		used := workingGPU(100)
		used.UUID = "b"

		l.run(w, lookEvery, workingGPU(100), used)
		l.run(w, 2*time.Minute, idleGPU("a"), used)
		if whole, _ := w.Work("fit"); whole.Unused != 1 || *whole.GPUs[0] != 0 || *whole.GPUs[1] != 1 {
			t.Errorf("%+v", whole)
		}
	})
}

func TestAPausedMemberDoesNotWaitForFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &loader{threads: 1, runs: 1}
		w := startMember(l, tenure{gpus: []string{"a"}})
		l.run(w, 2*time.Minute, workingGPU(30))
		w.Notice(engine.Event{Kind: "container", Action: "pause", ID: "fit"})
		l.runs, l.isBlocked = 0, true
		l.run(w, 10*time.Minute, workingGPU(0))
		if got, want := describeWork(w), `5% "thread", lately 0% ""`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestShortProcessesCountAsAThread(t *testing.T) {
	shell := map[int]engine.Thread{1: {Ran: time.Second}}
	var sums ThreadSums
	for range minLooks {
		sums.Add(CompareThreads(shell, shell, 9*time.Second, threadsEvery))
	}
	if limit, _ := FindLimit(0.1, sums, 8); limit != protocol.LimitThread {
		t.Errorf("the limit is %q", limit)
	}
}

func TestWorkersThatRestartWithEachEpochLackCores(t *testing.T) {
	main := map[int]engine.Thread{1: {Ran: time.Second}}
	withWorkers := map[int]engine.Thread{1: main[1]}
	for id := 2; id <= 5; id++ { // four share one core, and are three seconds old
		withWorkers[id] = engine.Thread{Ran: 750 * time.Millisecond, Waited: 2250 * time.Millisecond}
	}

	var sums ThreadSums
	for range minLooks {
		sums.Add(CompareThreads(main, withWorkers, threadsEvery, threadsEvery))
	}
	if limit, _ := FindLimit(0.1, sums, 1); limit != protocol.LimitCores {
		t.Errorf("the limit is %q", limit)
	}
}
