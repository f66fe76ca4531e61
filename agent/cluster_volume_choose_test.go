package agent

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"ddocker/internal/crash"
	"ddocker/protocol"
)

// choose carries out what the agent offers for a query.
func (s *saved) choose(user, query string) (done protocol.VolumeRestore, err error) {
	path := protocol.PathVolumeRestores + "?" + query
	if err = s.entry.send(s.soon(), user, http.MethodGet, path, nil, &done); err == nil {
		err = s.entry.send(s.soon(), user, http.MethodPost, path+"&plan="+done.Plan, nil, &done)
	}
	return done, err
}

func TestAPresentVolumeGoesBackToAPointAndForthAgain(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		s.must(os.WriteFile(s.thesis(s.far, "nb"), []byte("second"), 0o600))
		s.must(s.entry.dockerOf("kim").ContainerStop(s.soon(), "twin", container.StopOptions{}))
		_, err := s.choose("bob", "name=home&at=latest")
		s.wantError(err, "belongs to kim")
		_, err = s.choose("kim", "name=home")
		s.wantError(err, `"ddocker volume restore home --at `)

		query := "name=home&at=latest"
		for _, want := range []string{"first", "second"} {
			done, err := s.choose("kim", query)
			if s.must(err); fmt.Sprint(done.Restarted, done.Stopped, done.GivenUp, done.Failures) != "[nb] [twin] [] []" {
				t.Errorf("%s: %+v", query, done)
			}
			s.wantThesis(s.thesis(s.far, "nb"), want)
			s.wantThesis(s.thesis(s.far, "twin"), want)
			query = "name=" + done.Volumes[0].Kept
		}
	})
}

func TestACreateThatARestoreOvertakesDoesNotGetTheReplacedVolume(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		s.setOnStep(func(_ *member, step crash.Step) {
			if step == crash.CreateAsked {
				if _, err := s.choose("kim", "name=home&at=latest"); err != nil {
					t.Error(err)
				}
			}
		})
		_, err := s.entry.dockerOf("kim").ContainerCreate(s.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{"home:/home"}}, nil, nil, "late")
		s.wantError(err, "has just been replaced")
	})
}

func TestACreateThatARestoreOvertakesKeepsThePlaceholderInItsRequest(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("home", "")
		s.must(s.aboutHome("kim", http.MethodPost, protocol.PathVolumeBackup, "every=1h", nil))
		s.copyHome()

		making, restored, checked := make(chan struct{}), make(chan struct{}), make(chan struct{})
		s.setOnStep(func(h *member, step crash.Step) {
			switch step {
			case crash.CreateBegun:
				s.split(s.far)
			case crash.CreateMaking:
				close(making)
				<-restored
			case crash.CreateMade:
				if is, err := h.inside().files.IsPlaceholder(s.soon(), "home"); !is {
					t.Errorf("the engine has made an empty volume in place of the placeholder: %v", err)
				}
				close(checked)
			}
		})
		go func() {
			config := &container.Config{Image: busybox, Env: []string{"constraint:node==" + s.entry.name}}
			// The client's patience ends first, and the create goes on without it.
			_, _ = s.entry.dockerOf("kim").ContainerCreate(s.soon(), config, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "late")
		}()

		<-making
		s.eventually("the restore has overtaken the create", func() bool {
			_, _ = s.choose("kim", "name=home") // it is refused until the host is dead, and then waits for the create
			return s.entry.placement("late").NeedsRemount()
		})
		time.Sleep(sweptWithin)
		close(restored)
		<-checked

		s.setOnStep(nil)
		s.eventually("the placeholder is removed", func() bool {
			_, err := s.entry.engine().VolumeInspect(s.soon(), "home")
			return errdefs.IsNotFound(err)
		})
	})
}

func TestAScriptRestoresTheVolumesOfAContainerOneAfterTheOther(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		docker, config := s.entry.dockerOf("kim"), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelBackup: "1h"}}
		_, err := docker.ContainerCreate(s.soon(), config, &container.HostConfig{Binds: []string{"home:/home", "wal:/wal"}}, nil, nil, "db")
		s.must(err)
		s.must(docker.ContainerStart(s.soon(), "db", container.StartOptions{}))
		s.copyHome()
		s.split(s.far)
		time.Sleep(20 * time.Second)
		_, err = s.choose("bob", "node=n3")
		s.wantError(err, "none of your volumes")
		if done, err := s.choose("kim", "name=wal"); err != nil || len(done.Volumes) != 2 {
			t.Fatalf("%+v, %v", done, err)
		}
		if offer := s.restoreHome(); len(offer.Replaced) > 0 {
			t.Errorf("home was restored again: %+v", offer)
		}
		_, err = s.choose("kim", "name=home-on-n3")
		s.wantError(err, "repeat this when the host is back")
		_, err = s.choose("kim", "name=wal")
		s.wantError(err, `"ddocker volume restore wal --at `)
		s.net.Heal()
		time.Sleep(sweptWithin)
		if told := s.notices("kim", protocol.NoticeBoth); !strings.Contains(told, `may be newer: "ddocker volume restore home-on-n3"`) {
			t.Errorf("the notices do not advise restoring home-on-n3: %s", told)
		}
		if done, err := s.choose("kim", "name=home-on-n3"); err != nil || len(done.Volumes) != 2 {
			t.Errorf("%+v, %v", done, err)
		}
	})
}
