package usage

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/machine/engine"
)

// checkedEngine has one container, whose processes the test runs.
type checkedEngine struct {
	restingEngine
	total time.Duration
	trees engine.TreeTimes
}

func (e *checkedEngine) CPUTime(*engine.Run) (time.Duration, error) { return e.total, nil }
func (e *checkedEngine) TreeTimes(*engine.Run) engine.TreeTimes     { return maps.Clone(e.trees) }

func (e *checkedEngine) compute(root int, used time.Duration) {
	e.total += used
	e.trees[root] += used
}

func TestHealthChecksAreNoWorkAndHideNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const server, session = 1, 2
		e := &checkedEngine{trees: engine.TreeTimes{server: 0}}
		w, h := newWatch("", nil, nil, e), &holder{run: &engine.Run{HealthCheck: "/check"}}
		w.holders["nb"] = h
		announce := func(command string) {
			w.Notice(engine.Event{Kind: "container", ID: "nb", Action: "exec_start: " + command + " "})
		}
		check := 100
		pass := func(looks int) time.Duration {
			for range looks {
				e.compute(check, 200*time.Millisecond)
				delete(e.trees, check)
				check++
				announce("/check")
				e.compute(check, 200*time.Millisecond)
				e.compute(server, 20*time.Millisecond) // its answer
				time.Sleep(lookEvery)
				w.look(nil, nil, 0)
			}
			return w.idle(h, time.Now())
		}
		finish := func() { e.compute(session, time.Second); delete(e.trees, session) }
		for _, step := range []struct {
			name  string
			do    func()
			works bool
		}{
			{"the start", func() {}, true},
			{"a cell", func() { e.compute(server, time.Second) }, true},
			{"an exec between two readings", func() { announce("python"); finish() }, true},
			{"an open shell", func() { announce("bash"); e.compute(session, 0) }, false},
			{"work in that shell", func() { e.compute(session, time.Second) }, true},
			{"work just before its end", finish, true},
			{"a session without an event", func() { e.compute(session, 0) }, false},
			{"its later work", func() { e.compute(session, time.Second) }, true},
		} {
			step.do()
			if idle := pass(1); (idle == 0) != step.works {
				t.Errorf("%s: idle for %s", step.name, idle)
			}
			if idle := pass(31); idle < time.Minute {
				t.Errorf("a minute after %s: idle for %s", step.name, idle)
			}
		}
	})
}
