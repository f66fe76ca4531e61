package agent

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/files"
	"ddocker/node/volumes"
	"ddocker/protocol"
	"ddocker/test/require"
)

// leaveBackedUp stops nb, and moves its volume to its backup host or to the host that has no part in the backup yet.
func (s storeroom) leaveBackedUp(toBackupHost bool) (backupHost, home *member) {
	backupHost = s.backupHost()
	home = s.hosts[1+slices.IndexFunc(s.hosts[1:], func(h *member) bool { return (h == backupHost) == toBackupHost })]
	s.must(s.entry.dockerOf("kim").ContainerStop(s.soon(), "nb", container.StopOptions{}))
	s.moveData("kim", s.far, home)
	return backupHost, home
}

func TestARestoredContainerMountsItsVolumeThatHasMoved(t *testing.T) {
	for name, toBackupHost := range map[string]bool{"to a third host": false, "to the keeper": true} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, func(t *testing.T, saved *saved) {
				s := storeroom{saved}
				backupHost, _ := s.leaveBackedUp(toBackupHost)
				if is := s.backup(); is.Suspended {
					t.Errorf("the backup is %+v", is)
				}
				s.split(s.far)
				offer, err := s.restore()
				if s.must(err); !slices.Equal(offer.Live, []string{"data"}) || len(offer.Beside) > 0 {
					t.Errorf("the offer is %+v", offer)
				}
				s.must(s.start())
				paths := s.paths(backupHost, s.entry.placement("nb").Container)
				s.wantThesis(paths[0], "first")
				s.wantThesis(paths[1], "data")

				s.net.Heal()
				time.Sleep(sweptWithin)
				if s.copyNow(); slices.Contains(s.backup().Lacks, "/data") {
					t.Errorf("the backup is %+v", s.backup())
				}
				s.must(s.entry.dockerOf("kim").ContainerRemove(s.soon(), "nb-on-n4", container.RemoveOptions{RemoveVolumes: true}))
				s.wantOn(backupHost, "data")
			})
		})
	}
}

func TestARestoredContainerGetsTheCopyOfAVolumeWhoseNewHostIsDead(t *testing.T) {
	withBackup(t, func(t *testing.T, saved *saved) {
		s := storeroom{saved}
		backupHost, home := s.leaveBackedUp(false)
		s.must(s.entry.configure(s.soon(), `{"volume_backup": "24h"}`))
		s.far.kill()
		_, err := s.entry.inside().node.Record(ledger.Command{Remove: &ledger.Remove{Node: s.entry.placement("nb").Node}}) // for the quorum
		s.must(err)
		time.Sleep(sweptWithin)
		home.kill()
		offer, err := s.restore()
		if s.must(err); len(offer.Live) > 0 || !offer.Ages["data"].After(offer.At) {
			t.Errorf("the offer is %+v", offer)
		}
		s.must(s.start())
		for _, name := range s.entry.placement("nb").Volumes {
			if s.object(name).Backup == nil {
				t.Errorf("the setting has given volume %s no backup", name)
			}
		}
		paths := s.paths(backupHost, s.entry.placement("nb").Container)
		s.wantThesis(paths[0], "first")
		s.wantThesis(paths[1], "data")
	})
}

func TestAVolumeWithoutABackupIsNotRestored(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("home", "")
		s.wantError(s.aboutHome("kim", http.MethodGet, protocol.PathVolumeRestore, "", nil), "is present on host n3, so there is nothing to restore")
	})
}

func TestAFailedRestoreChangesNothing(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		backupHost := s.copyHome()
		s.whileChanging(s.thesis(s.far, "nb")+".tmp", func() { s.must(s.aboutHome("kim", http.MethodPost, protocol.PathVolumeBackup, "now=1", nil)) })
		s.far.kill()
		var offer protocol.RestoreOffer
		s.eventually("the copy is offered", func() bool { return s.aboutHome("kim", http.MethodGet, protocol.PathVolumeRestore, "", &offer) == nil })
		wipe := sync.OnceFunc(func() {
			require.NoError(t, backupHost.inside().node.Cfg.Files.Drop(t.Context(), volumes.StageName("home--kim"), files.DropScratch))
		})
		s.setOnStep(func(_ *member, at crash.Step) {
			if at == crash.TransferSwitched {
				wipe()
			}
		})
		s.wantError(s.aboutHome("kim", http.MethodPost, protocol.PathVolumeRestore, fmt.Sprint("copy=", offer.Copy), nil), "nothing was restored")
		time.Sleep(sweptWithin)
		if (storeroom{s}).object("home").IsLeft() || (storeroom{s}).object("home--kim") != nil || s.restoreHome().Copy != offer.Copy {
			t.Error("the failed restore has left a trace")
		}
		s.must(s.runAtHome("nb", "", "off"))
		s.wantThesis(s.thesis(backupHost, "nb"), "first")
	})
}

func TestTheOldVolumeGoesWithItsContainerAsByVolumeRm(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		docker := s.entry.dockerOf("kim")
		s.must(docker.ContainerRemove(s.soon(), "twin", container.RemoveOptions{Force: true}))
		s.must(s.call(http.MethodPost, protocol.PathBackup, "every=1h&now=1", nil))
		old := s.thesis(s.far, "nb")
		s.split(s.far)
		_, err := s.restore()
		s.must(err)
		var offer protocol.RestoreOffer
		s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.FillPath(protocol.PathVolumeRestore, "home-on-n3"), nil, &offer))
		if !offer.Removed || len(offer.Replaced) == 0 {
			t.Errorf("the old volume would take the name without a question: %+v", offer)
		}
		s.net.Heal()
		time.Sleep(sweptWithin)
		s.must(docker.ContainerRemove(s.soon(), "nb-on-n3", container.RemoveOptions{RemoveVolumes: true}))
		time.Sleep(sweptWithin)
		var list []protocol.ListedBackup
		if s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.PathVolumeBackups, nil, &list)); len(list) != 1 || list[0].State != protocol.BackupPresent {
			t.Errorf("the backups are %+v", list)
		}
		if _, err := os.Stat(old); err == nil {
			t.Error("the old volume has stayed")
		}
	})
}

func TestTheOldVolumeStaysForAContainerOnAnotherHost(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, saved *saved) {
		s, docker := storeroom{saved}, saved.entry.dockerOf("kim")
		old := s.thesis(s.far, "nb")
		s.removeUsersOfHome()
		s.createWith("kim", "nb", "home", s.far, nil)
		s.entry.mustRun(wanted{name: "fill", gpus: 1, on: s.entry.name})
		s.split(s.far)
		s.restoreHome()
		s.net.Heal()
		time.Sleep(sweptWithin)
		config := &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: s.entry.name, protocol.LabelWait: "true"}}
		options := &container.HostConfig{Binds: []string{"home-on-n3:/home"}}
		options.DeviceRequests = []container.DeviceRequest{{Count: -1, Capabilities: [][]string{{"gpu"}}}}
		_, err := docker.ContainerCreate(s.soon(), config, options, nil, nil, "queued")
		s.must(err)
		s.must(docker.ContainerRemove(s.soon(), "nb-on-n3", container.RemoveOptions{RemoveVolumes: true}))
		s.wantThesis(old, "first")
	})
}

func TestTheVolumeOfABackedUpContainerIsRestoredByItself(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		s.far.kill()
		if done, err := s.choose("kim", "name=data&only=1"); err != nil || len(done.Volumes) != 1 {
			t.Errorf("%+v, %v", done, err)
		}
	})
}
