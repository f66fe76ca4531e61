package agent

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

func TestAMoveGivesUpOnATargetWithoutALeaderAndTheNextLeavesNoFilesToTheEngine(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0], far: w.hosts[3]}
		target := w.hosts[2]
		made, err := s.entry.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: s.far.name}},
			&container.HostConfig{Binds: []string{"data:/data"}}, nil, nil, "nb")
		s.must(err)
		s.must(s.entry.docker().ContainerStart(w.soon(), "nb", container.StartOptions{}))
		s.write(s.far, made.ID, "first")
		move := func() {
			s.must(s.entry.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "nb"), strings.NewReader(`{"host":"n3"}`), nil))
		}
		runsOn := func(h *member) bool {
			in, err := h.engine().ContainerInspect(w.soon(), "nb")
			return err == nil && in.State.Running
		}

		s.far.twin.SetLatency(enginetest.Rename, 2*time.Second)
		move()
		s.eventually("nb is frozen", func() bool { return s.entry.placement("nb").IsFrozen() })
		cut := time.Now()
		for _, h := range w.hosts[:2] { // the source still reaches it
			w.net.Cut(target.ip, h.ip)
			w.net.Cut(h.ip, target.ip)
		}
		s.eventually("nb runs again", func() bool { return !s.entry.placement("nb").IsMigrating() && runsOn(s.far) })
		if why := s.entry.placement("nb").Migrated.Why; why != "host n3 does not reach the cluster's leader" || time.Since(cut) > time.Minute {
			t.Errorf("after %v: %s", time.Since(cut), why)
		}

		w.net.Heal()
		w.whole()
		file := s.paths(s.far, made.ID)[1]
		var emptied atomic.Bool
		s.far.twin.RefuseIf(func(r *http.Request) string {
			if r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, "/volumes/data") {
				_, err := os.Stat(file)
				emptied.Store(os.IsNotExist(err))
			}
			return ""
		})
		move()
		s.eventually("nb runs on its target, and the old volume is removed empty", func() bool { return runsOn(target) && emptied.Load() })
		s.wantFiles(target, s.entry.placement("nb").Container, "first")
	})
}

func TestAContainerThatACancelledMoveHasPausedRunsWhenItsRemovedHostRejoins(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0], far: w.hosts[3]}
		made, err := s.entry.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: s.far.name}}, nil, nil, nil, "nb")
		s.must(err)
		s.must(s.entry.docker().ContainerStart(w.soon(), "nb", container.StartOptions{}))
		runs := func() bool {
			in, err := s.far.engine().ContainerInspect(w.soon(), made.ID)
			return err == nil && in.State.Running
		}
		s.far.twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, "/rename") {
				return "the host is going down"
			}
			return ""
		})
		s.must(s.entry.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "nb"), strings.NewReader(`{"host":"n3"}`), nil))
		s.eventually("nb is paused", func() bool { return !runs() })
		s.far.stop()
		s.hosts = s.hosts[:3]
		s.must(os.RemoveAll(s.far.data))
		s.must(s.entry.send(w.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathMove, "nb"), nil, nil))
		s.eventually("the host is removed", func() bool { return s.entry.ask(http.MethodDelete, "/ddocker/nodes/n4?force=1", nil) == nil })
		s.far.twin.RefuseIf(nil)
		s.far.twin.Restart()
		s.rejoin(s.far, s.entry, s.entry.token())
		s.eventually("nb runs again", runs)
	})
}
