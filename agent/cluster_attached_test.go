package agent

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

// runJob sends the requests of "docker run" after the create, over a slow connection.
func (h *member) runJob(ctx context.Context, attaches bool) error {
	if attaches {
		h.post("/containers/job/attach?stream=1&stdout=1", nil) // the twin has no streams, but the agent holds the request back all the same
	}
	ended, failed := h.docker().ContainerWait(ctx, "job", container.WaitConditionNextExit)
	time.Sleep(time.Second)
	if err := h.docker().ContainerStart(ctx, "job", container.StartOptions{}); err != nil {
		return err
	}
	select {
	case <-ended:
		return nil
	case err := <-failed:
		return err
	}
}

func TestAQueuedRunRunsOnceWhateverAnotherTerminalSends(t *testing.T) {
	start := func(h *member) error { return h.post("/containers/job/start", nil) }
	for name, c := range map[string]struct {
		attaches bool
		second   func(*member) error
	}{
		"start":           {true, start},
		"start, detached": {false, start},
		"restart":         {true, func(h *member) error { return h.post("/containers/job/restart", nil) }},
		"start --attach":  {true, func(h *member) error { return h.runJob(h.of.soon(), true) }},
	} {
		t.Run(name, func(t *testing.T) {
			withWaiter(t, func(t *testing.T, w *world, h, other *member) {
				done := make(chan error)
				go func() { done <- h.runJob(w.soon(), c.attaches) }()
				time.Sleep(time.Second)
				go func() { done <- c.second(other) }()
				time.Sleep(time.Second)
				w.exit("fill-"+other.name, 0)
				if err := errors.Join(<-done, <-done); err != nil {
					t.Fatal(err)
				}
				if time.Sleep(time.Second); h.countRuns(w.soon(), false) != 1 {
					t.Fatalf("the container has run %d times", h.countRuns(w.soon(), false))
				}
				if h.mustPost("/containers/job/start"); h.countRuns(w.soon(), false) != 2 {
					t.Error("the next start has not run the container")
				}
			})
		})
	}
}

func TestNoStartIsExpectedOfAClientThatHasGone(t *testing.T) {
	withWaiter(t, func(t *testing.T, w *world, h, other *member) {
		ctx, cancel := context.WithTimeout(w.soon(), time.Second)
		defer cancel()
		if h.runJob(ctx, false) == nil {
			t.Fatal("the client has not waited")
		}
		time.AfterFunc(time.Second, func() { other.twin.Exit("fill-"+other.name, 0) })
		h.mustPost("/containers/job/start")
		time.Sleep(time.Second)
		if h.mustPost("/containers/job/start"); h.countRuns(w.soon(), false) != 2 {
			t.Errorf("two starts have run the container %d times", h.countRuns(w.soon(), false))
		}
	})
}
