package agent

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/internal/clock"
	"ddocker/internal/crash"
	filetree "ddocker/machine/files/tree"
	"ddocker/protocol"
)

// keepWriting lets a container on far change a file in its volume until the test ends, except while it is frozen.
func (s *saved) keepWriting(id string) {
	path := s.paths(s.far, id)[1] + "-" + id
	ctx, stop := context.WithCancel(s.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for n := 0; clock.Sleep(ctx, 15*time.Millisecond); n++ {
			if !s.far.twin.IsFrozen(id) {
				os.WriteFile(path, fmt.Append(nil, n), 0o600) // a failure makes the copies consistent, which the tests notice
			}
		}
	})
	s.t.Cleanup(func() { stop(); writing.Wait() })
}

// copyWith makes a copy of a backup, and calls a function when the source has frozen the writers.
func (s *saved) copyWith(path, query string, frozen func()) (is protocol.Backup) {
	s.t.Helper()
	s.setOnStep(func(_ *member, step crash.Step) {
		if step == crash.FreezeBegun {
			frozen()
		}
	})
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	if s.must(s.entry.send(ctx, "kim", http.MethodPost, path+"?now=1&"+query, nil, &is)); is.Why != "" {
		s.t.Fatalf("no copy: %+v", is)
	}
	return is
}

// runWriter starts a container on far that mounts the volume data.
func (s *saved) runWriter(name, bind string) string {
	s.t.Helper()
	made, err := s.entry.dockerOf("kim").ContainerCreate(s.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{bind}}, nil, nil, name)
	s.must(err)
	s.must(s.entry.dockerOf("kim").ContainerStart(s.soon(), made.ID, container.StartOptions{}))
	return made.ID
}

func TestABackupPausesOnlyIfAskedAndNeverForLong(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		path, kim := protocol.FillPath(protocol.PathBackup, "nb"), s.entry.dockerOf("kim")
		never := func() { t.Error("it has paused") }
		want := func(what string, is protocol.Backup, consistency protocol.Consistency, why protocol.NoPause) {
			t.Helper()
			if is.Consistency != consistency || is.NoPause != why || s.far.twin.IsFrozen("nb") {
				t.Errorf("%s: %+v", what, is)
			}
		}
		want("an idle container", s.copyWith(path, "pause=true", never), protocol.Consistent, "")
		s.keepWriting(s.old)
		want("without a pause", s.copyWith(path, "pause=false", never), protocol.Inconsistent, "")

		writer, reader := s.runWriter("second", "data:/data"), s.runWriter("third", "data:/data:ro")
		session, err := kim.ContainerExecCreate(s.soon(), "nb", container.ExecOptions{Cmd: []string{"true"}})
		s.must(err)
		executed := make(chan error, 1)
		is := s.copyWith(path, "pause=true", func() {
			if got := []bool{s.far.twin.IsFrozen("nb"), s.far.twin.IsFrozen(writer), s.far.twin.IsFrozen(reader)}; !slices.Equal(got, []bool{true, true, false}) {
				t.Errorf("the container, a writer and a reader are frozen: %v", got)
			}
			go func() {
				executed <- kim.ContainerExecStart(s.soon(), session.ID, container.ExecStartOptions{Detach: true})
			}()
			time.Sleep(time.Second)
		})
		want("with a pause", is, protocol.Consistent, "")
		if err := <-executed; err != nil || is.Paused < time.Second || !is.Pause {
			t.Errorf("an exec during the pause of %+v: %v", is, err)
		}

		want("a writer is stopped meanwhile", s.copyWith(path, "", func() {
			go func() { executed <- kim.ContainerStop(s.soon(), "second", container.StopOptions{}) }()
			if time.Sleep(time.Second); !s.far.twin.IsFrozen(writer) {
				t.Error("the stop has not waited")
			}
		}), protocol.Consistent, "")
		s.must(<-executed)
		s.must(kim.ContainerStart(s.soon(), writer, container.StartOptions{}))

		want("a process of the host writes", s.copyWith(path, "", func() {
			for until := filetree.Now().Add(20 * time.Millisecond); filetree.Now().Before(until); { // the times of files are not virtual
				s.write(s.far, s.old, "meanwhile")
			}
		}), protocol.Inconsistent, protocol.NoPauseDisturbed)

		want("a slow pass", s.copyWith(path, "", func() {
			if time.Sleep(5*time.Second + time.Millisecond); s.far.twin.IsFrozen("nb") {
				t.Error("it is frozen after the deadline")
			}
		}), protocol.Inconsistent, protocol.NoPauseSlow)
		want("right after a long pause", s.copyWith(path, "", never), protocol.Inconsistent, protocol.NoPauseRecent)

		s.entry.mustPost(protocol.PathChown + "?to=bob&kind=container&names=" + writer)
		want("another user's writer", s.copyWith(path, "", never), protocol.Inconsistent, protocol.NoPauseOthers)
	})
}
