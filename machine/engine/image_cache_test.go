package engine_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// imageHost is an engine of Docker 29 whose lists of images take two minutes.
type imageHost struct {
	*testing.T
	twin  *enginetest.Twin
	pipe  *enginetest.Pipe
	file  string
	lists atomic.Int64
}

type slowLists struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (s slowLists) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := s.next.RoundTrip(r)
	if strings.HasSuffix(r.URL.Path, "/images/json") {
		s.count.Add(1)
		select {
		case <-time.After(2 * time.Minute):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	return resp, err
}

func onImageHost(t *testing.T, play func(h *imageHost)) {
	synctest.Test(t, func(t *testing.T) {
		h := &imageHost{T: t, twin: enginetest.New(enginetest.Config{API: "1.52"}), pipe: enginetest.Listen(), file: filepath.Join(t.TempDir(), "images")}
		h.twin.AddImage(busybox)
		serve(t, h.twin, h.pipe)
		play(h)
	})
}

func (h *imageHost) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *imageHost) connect(cfg engine.Config) *engine.Engine {
	cfg.Dial = h.pipe.Dial
	e, err := engine.New(cfg)
	h.must(err)
	h.Cleanup(e.Close)
	return e
}

func (h *imageHost) startAgent() *engine.Engine {
	return h.connect(engine.Config{ImageCache: h.file, Archive: func(next http.RoundTripper) http.RoundTripper { return slowLists{next, &h.lists} }})
}

// expect compares the agent's images with a new list, and checks how many lists the agent has needed since the last call.
func (h *imageHost) expect(agent *engine.Engine, lists int64) {
	h.Helper()
	got, err := agent.Images(h.Context())
	h.must(err)
	want, err := h.connect(engine.Config{}).Images(h.Context())
	h.must(err)

	synctest.Wait()
	if n := h.lists.Swap(0); n != lists || fmt.Sprint(got) != fmt.Sprint(want) {
		h.Fatalf("%d lists, want %d\ngot  %v\nwant %v", n, lists, got, want)
	}
}

func (h *imageHost) floodEvents() {
	for range 300 {
		h.twin.Tag(busybox, "flood:1")
	}
}

func TestChangesOfImagesShowAtOnceWithoutAList(t *testing.T) {
	onImageHost(t, func(h *imageHost) {
		agent, plain, ctx := h.startAgent(), h.connect(engine.Config{}), h.Context()
		remove := func(ref string) {
			_, err := plain.RemoveImage(ctx, ref, true)
			h.must(err)
		}
		h.expect(agent, 1)

		h.twin.AddLayered("web:1", []byte("old"))
		h.expect(agent, 0)

		// The image that loses a name has no event.
		parent := h.twin.AddLayered("web:1", []byte("new"))
		h.expect(agent, 0)
		h.twin.Tag(busybox, "web:1")
		remove("web:1")
		h.expect(agent, 0)

		// A child hides its parent, and takes the parent along.
		c, err := plain.Client(ctx)
		h.must(err)
		box, err := c.ContainerCreate(ctx, &container.Config{Image: parent, Cmd: []string{"true"}}, nil, nil, nil, "")
		h.must(err)
		child, err := c.ContainerCommit(ctx, box.ID, container.CommitOptions{})
		h.must(err)
		h.expect(agent, 0)
		h.must(c.ContainerRemove(ctx, box.ID, container.RemoveOptions{}))
		remove(child.ID)
		h.expect(agent, 0)
	})
}

func TestImagesAreListedAgainOnlyIfEventsAreLost(t *testing.T) {
	onImageHost(t, func(h *imageHost) {
		agent := h.startAgent()
		ctx, stop := context.WithCancel(h.Context())
		go func() { _ = agent.Watch(ctx, func(engine.Event) {}) }() // it ends with the test
		synctest.Wait()
		h.expect(agent, 1)

		h.twin.AddImage("streamed:1")
		h.floodEvents()
		synctest.Wait()
		stop()
		synctest.Wait()

		h.twin.AddImage("without-agent:1")
		agent = h.startAgent()
		h.expect(agent, 0)

		h.twin.AddImage("forgotten:1")
		h.floodEvents()
		h.expect(agent, 1)

		h.twin.AddImage("before-restart:1")
		h.twin.Restart()
		synctest.Wait()
		h.expect(agent, 1)
	})
}

func TestASlowListOfImagesOutlastsItsCallerAndIsRepeatedInTheBackground(t *testing.T) {
	onImageHost(t, func(h *imageHost) {
		agent := h.startAgent()
		brief, cancel := context.WithTimeout(h.Context(), time.Second)
		defer cancel()
		if list, err := agent.Images(brief); err == nil {
			h.Fatalf("before the list has ended: %v", list)
		}
		h.twin.AddImage("during:1")
		h.expect(agent, 1)

		time.Sleep(6 * time.Hour)
		began := time.Now()
		h.expect(agent, 1)
		h.twin.AddImage("during:2")
		h.expect(agent, 0)
		if waited := time.Since(began); waited > 0 {
			h.Errorf("readers waited %v", waited)
		}
		time.Sleep(time.Hour)
		h.expect(agent, 0)
	})
}

func TestAFailedAnswerRemovesNoImage(t *testing.T) {
	onImageHost(t, func(h *imageHost) {
		agent := h.startAgent()
		h.expect(agent, 1)

		h.twin.Tag(busybox, "web:1")
		h.twin.RefuseWith(http.StatusInternalServerError, func(r *http.Request) string {
			if strings.Contains(r.URL.Path, "/images/sha256:") {
				return "damaged"
			}
			return ""
		})
		h.expect(agent, 1)

		h.twin.Hang()
		defer h.twin.Unhang()
		if list, err := agent.Images(h.Context()); err == nil {
			h.Errorf("a hung engine has %v", list)
		}
	})
}

func TestASlowInspectionServesUntilAnImageChanges(t *testing.T) {
	onImageHost(t, func(h *imageHost) {
		old, agent := h.twin.AddLayered("web:1", []byte("old")), h.startAgent()
		h.expect(agent, 1)
		var inspections atomic.Int64
		h.twin.SetLatency(enginetest.Read, 30*time.Millisecond)
		h.twin.RefuseIf(func(r *http.Request) string {
			if strings.Contains(r.URL.Path, "web:1") {
				inspections.Add(1)
			}
			return ""
		})
		expect := func(want string, count int64) {
			h.Helper()
			if id, _, _, err := agent.ImageLayers(h.Context(), "web:1"); id != want || inspections.Load() != count {
				h.Errorf("image %s after %d inspections, %v", id, inspections.Load(), err)
			}
		}

		expect(old, 1)
		expect(old, 1)
		newest := h.twin.AddLayered("web:1", []byte("new"))
		expect(newest, 2)

		time.Sleep(time.Minute)
		go expect(newest, 3)
		time.Sleep(10 * time.Millisecond)
		expect(newest, 3) // the running inspection serves both
	})
}
