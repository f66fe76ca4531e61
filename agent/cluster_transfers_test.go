package agent

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// shuttle is a cluster with the volume "home", which has one file. The machine entry never has a part in its moves.
type shuttle struct {
	*saved
	from, to *member
	text     string // of the file
}

func withShuttle(t *testing.T, test func(s *shuttle)) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		s := &shuttle{saved: &saved{world: w, entry: w.hosts[0]}, from: w.hosts[1], to: w.hosts[2]}
		config := &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: s.from.name}}
		_, err := s.entry.docker().ContainerCreate(w.soon(), config, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "first")
		s.must(err)
		s.fill("thesis")
		s.must(s.entry.docker().ContainerRemove(w.soon(), "first", container.RemoveOptions{}))
		test(s)
	})
}

func (s *shuttle) fill(text string) {
	v, err := s.from.disks.Volume(s.soon(), "home")
	s.must(err)
	s.must(os.WriteFile(v.Dir+"/work", []byte(text), 0o600))
	s.text = text
}

func (s *shuttle) volume() *ledger.Object {
	return ledger.See(s.entry.inside().Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, "home") })
}

func (s *shuttle) propose(c ledger.Command) {
	s.t.Helper()
	_, err := s.entry.inside().node.Record(c)
	s.must(err)
}

func (s *shuttle) begin() {
	s.t.Helper()
	s.propose(ledger.Command{StartTransfer: &ledger.StartTransfer{Volumes: []string{"home"}, To: s.to.inside().ID.NodeID()}})
}

// holdAt keeps the machine that reaches the step there until release is called. Reached is closed by then.
func (s *shuttle) holdAt(step crash.Step) (reached chan struct{}, release func()) {
	reached, released := make(chan struct{}), make(chan struct{})
	s.setOnStep(func(_ *member, at crash.Step) {
		if at == step && !isClosed(reached) {
			close(reached)
			<-released
		}
	})
	return reached, func() { close(released) }
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// wantHome waits until the file is on that machine, and no machine has anything else of the volume but an aborted stage.
func (s *shuttle) wantHome(home *member) *ledger.Transferred {
	s.t.Helper()
	s.eventually("only "+home.name+" has the volume", func() bool {
		o := s.volume()
		if o == nil || o.Transfer != nil || len(o.On) != 1 || o.Home != home.inside().ID.NodeID() {
			return false
		}
		text, _ := os.ReadFile(home.twin.VolumeDirs()["home"] + "/work")
		return string(text) == s.text && !slices.ContainsFunc(s.hosts, func(h *member) bool {
			return h != home && h.twin.VolumeDirs()["home"] != "" || o.Transferred.Why == "" && len(s.stagesOn(h)) > 0
		})
	})
	return s.volume().Transferred
}

func TestAVolumeMovesWhateverDiesAtWhicheverStep(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		all := slices.DeleteFunc(steps("transfer"), func(step crash.Step) bool { return strings.HasPrefix(string(step), "log.") })
		for _, step := range append(all, crash.MigrateReceived, crash.MigrateRecorded) {
			s.fill(string(step))
			dead := s.crashAt(step, 1, s.from, s.to)
			s.begin()
			select {
			case h := <-dead:
				h.forget()
				h.start()
			case <-time.After(time.Minute):
				t.Fatalf("no machine reaches %s", step)
			}
			s.whole()
			if end := s.wantHome(s.to); end.Why != "" {
				t.Errorf("after %s: %+v", step, end)
			}
			s.from, s.to = s.to, s.from
		}
	})
}

func TestAVolumeStaysIfItsMoveFails(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		wantWhy := func(words string) {
			t.Helper()
			if end := s.wantHome(s.from); !strings.Contains(end.Why, words) {
				t.Errorf("the move has ended with %+v, want %q", end, words)
			}
		}
		s.to.disks.SetFull(true)
		s.begin()
		wantWhy("not enough disk space")
		s.to.disks.SetFull(false)

		docker := s.from.engine()
		_, err := docker.ContainerCreate(s.soon(), &container.Config{Image: busybox, Cmd: []string{"sleep", "1000"}}, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "plain")
		s.must(err)
		s.must(docker.ContainerStart(s.soon(), "plain", container.StartOptions{}))
		s.begin()
		wantWhy("a container uses it")
		s.must(docker.ContainerRemove(s.soon(), "plain", container.RemoveOptions{Force: true}))

		reached, release := s.holdAt(crash.TransferSwitched)
		s.begin()
		<-reached
		s.must(os.RemoveAll(filepath.Join(s.stagesOn(s.to)[0], "1")))
		release()
		wantWhy("no complete copy")

		dead := s.to.crashAt(crash.TransferCopied, 1)
		s.begin()
		(<-dead).forget()
		s.eventually("the source gives up", func() bool { return s.volume().Transfer == nil })
		s.to.start()
		s.whole()
		wantWhy("does not answer")
		if len(s.stagesOn(s.to)) != 1 {
			t.Error("the target has not kept the files for the next move")
		}
	})
}

func TestAHostDoesNotLeaveWithSealedFilesAndBringsThemBackAfterItsRemoval(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		reached, release := s.holdAt(crash.MigrateReceived)
		s.begin()
		<-reached
		s.wantError(s.from.post("/ddocker/leave", nil), "volume home is moving from or to host n2")
		s.from.stop()
		s.hosts = []*member{s.entry, s.to}
		s.must(os.RemoveAll(s.from.data))
		s.eventually("the source is removed", func() bool { return s.entry.ask(http.MethodDelete, "/ddocker/nodes/n2?force=1", nil) == nil })
		release()
		_, err := s.entry.docker().ContainerCreate(s.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "")
		s.wantError(err, "volume home is on host n2, which is no longer in the cluster")
		s.rejoin(s.from, s.entry, s.entry.token())
		s.whole()
		s.eventually("the volume is back", func() bool {
			text, _ := os.ReadFile(s.from.twin.VolumeDirs()["home"] + "/work")
			return string(text) == s.text && s.volume() != nil && s.to.twin.VolumeDirs()["home"] == ""
		})
	})
}

func TestAHostThatLeavesByForceKeepsTheVolumeThatWasMovingAway(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		reached, release := s.holdAt(crash.MigrateReceived)
		defer release()
		s.begin()
		<-reached
		s.from.mustPost("/ddocker/leave?force=1")
		s.must(s.awaitEnd(s.from))
		if text, err := os.ReadFile(s.from.twin.VolumeDirs()["home"] + "/work"); string(text) != s.text {
			t.Errorf("the volume has %q: %v", text, err)
		}
	})
}

func TestARemovedTargetSetsItsCopyAsideWhenItIsBack(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		dead := s.to.crashAt(crash.TransferInstalled, 1)
		s.begin()
		(<-dead).forget()
		s.hosts = []*member{s.entry, s.from}
		s.must(os.RemoveAll(s.to.data))
		s.eventually("the target is removed", func() bool { return s.entry.ask(http.MethodDelete, "/ddocker/nodes/n3?force=1", nil) == nil })
		s.wantHome(s.from)
		s.fill("newer")
		s.rejoin(s.to, s.entry, s.entry.token())
		s.whole()
		dir := s.to.twin.VolumeDirs()["home"]
		s.eventually("the copy is out of use", func() bool { _, err := os.Stat(dir); return os.IsNotExist(err) })
		s.begin()
		s.eventually("the volume has moved", func() bool {
			text, _ := os.ReadFile(dir + "/work")
			return string(text) == s.text
		})
		if kept, _ := filepath.Glob(dir + ".kept-*/work"); len(kept) != 1 {
			t.Errorf("the target keeps %q", kept)
		}
	})
}

func TestARestoreFindsAVolumeThatHasMovedSinceTheSnapshot(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		s.from.runWithVolume("nb", "home", 0)
		s.must(s.entry.docker().ContainerStop(s.soon(), "nb", container.StopOptions{}))
		saved := s.entry.save()
		s.begin()
		s.eventually("the volume has moved", func() bool { return s.volume().Transfer == nil })
		for _, h := range s.hosts {
			h.loseData()
		}
		s.found()
		s.entry.restore(saved)
		if o := s.volume(); o == nil || o.Home != s.to.inside().ID.NodeID() || !o.Filled {
			t.Fatalf("the volume is %+v", o)
		}
		s.must(s.entry.docker().ContainerStart(s.soon(), "nb", container.StartOptions{}))
		s.wantHome(s.from)
	})
}

func TestNoEmptyVolumeReplacesOneThatItsHomeHasLost(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		s.from.runWithVolume("nb", "home", 0)
		s.must(s.entry.docker().ContainerStop(s.soon(), "nb", container.StopOptions{}))
		s.begin()
		s.eventually("the volume has moved", func() bool { return s.volume().Transfer == nil })
		disk := s.to.twin.SwapDisk(nil)
		s.eventually("the volume is lost", func() bool { return s.volume() == nil })
		s.wantError(s.entry.docker().ContainerStart(s.soon(), "nb", container.StartOptions{}), "volume home is missing on host n3")
		s.wantError(s.entry.docker().VolumeRemove(s.soon(), "home", false), "in use")
		s.to.twin.SwapDisk(disk)
		s.eventually("the volume is back", func() bool { return s.volume() != nil })
		s.must(s.entry.docker().ContainerStart(s.soon(), "nb", container.StartOptions{}))
		s.wantHome(s.from)
	})
}

func TestACreateMakesNoEmptyVolumeIfTheSourceIsRemovedMeanwhile(t *testing.T) {
	withShuttle(t, func(s *shuttle) {
		sealed, released := make(chan struct{}), make(chan struct{})
		s.setOnStep(func(_ *member, at crash.Step) {
			if at == crash.MigrateReceived && !isClosed(sealed) {
				close(sealed)
			}
			if at == crash.MigrateReceived || at == crash.CreateBegun {
				<-released
			}
		})
		created := make(chan error)
		go func() {
			config := &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: s.to.name}}
			_, err := s.entry.docker().ContainerCreate(s.t.Context(), config, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "nb")
			created <- err
		}()
		<-sealed
		s.from.stop()
		s.hosts = []*member{s.entry, s.to}
		s.eventually("the source is removed", func() bool { return s.entry.ask(http.MethodDelete, "/ddocker/nodes/n2?force=1", nil) == nil })
		s.eventually("the target knows that", func() bool {
			return ledger.See(s.to.inside().Log, func(l *ledger.Ledger) bool { return l.LostVolume("home") != nil })
		})
		close(released)
		s.wantError(<-created, "volume home is on host n2, which is no longer in the cluster")
		s.eventually("the target has no volume", func() bool { return s.to.twin.VolumeDirs()["home"] == "" })
	})
}
