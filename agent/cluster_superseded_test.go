package agent

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// createWith creates a user's container that mounts a volume at /data. Host may be nil.
func (s *saved) createWith(user, name, volume string, host *member, labels map[string]string) string {
	s.t.Helper()
	config := &container.Config{Image: busybox, Labels: labels}
	if host != nil {
		config.Env = []string{"constraint:node==" + host.name}
	}
	made, err := s.entry.dockerOf(user).ContainerCreate(s.soon(), config, &container.HostConfig{Binds: []string{volume + ":/data"}}, nil, nil, name)
	s.must(err)
	return made.ID
}

func (s *saved) remove(user, ref string) {
	s.t.Helper()
	s.must(s.entry.dockerOf(user).ContainerRemove(s.soon(), ref, container.RemoveOptions{Force: true}))
}

// wantInVolume checks what a new container of kim finds in a volume.
func (s *saved) wantInVolume(volume string, on *member, want string) {
	s.t.Helper()
	id := s.createWith("kim", "probe", volume, nil, nil)
	if text, err := os.ReadFile(s.paths(on, id)[1]); string(text) != want {
		s.t.Errorf("volume %s has %q, want %q: %v", volume, text, want, err)
	}
	s.remove("kim", id)
}

func TestAVolumeThatComesBackLeavesItsNameToTheRestoredOne(t *testing.T) {
	for name, c := range map[string]struct {
		user        string // who makes a newer volume of the name
		onEmptyDisk bool
		early       bool   // it is removed before the disk is back
		late        string // or under this name after the old container is gone
		old         string // the name of the old volume at the end
	}{
		"the newer one is removed":       {user: "kim", early: true, old: "data-on-n4"},
		"it is on the empty disk":        {user: "kim", onEmptyDisk: true, late: "data-on-n4", old: "data-on-n4-2"},
		"another user's is on that disk": {user: "bob", onEmptyDisk: true, late: "data", old: "data-on-n4"},
	} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, func(t *testing.T, s *saved) {
				backupHost, user := s.backupHost(), s.entry.dockerOf(c.user)
				s.write(s.far, s.old, "old")
				disk := s.loseDisk()
				s.remove("kim", "nb")
				s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data", true))
				host := backupHost
				if c.onEmptyDisk {
					host = s.far
				}
				s.remove(c.user, s.createWith(c.user, "newer", "data", host, nil))
				_, err := s.restore()
				s.must(err)
				if c.early {
					s.must(user.VolumeRemove(s.soon(), "data-on-"+host.name, false))
				}

				s.far.twin.SwapDisk(disk)
				s.wantBoth("old")
				s.wantInVolume("data", backupHost, "first")
				s.remove("kim", "nb-on-n4")
				if c.late != "" {
					s.must(user.VolumeRemove(s.soon(), c.late, true))
				}
				time.Sleep(sweptWithin)
				s.wantInVolume("data", backupHost, "first")
				s.wantInVolume(c.old, s.far, "old")
			})
		})
	}
}

func TestARemovedServiceThatComesBackIsSafeFromComposeAndPrunes(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost, kim := s.backupHost(), s.entry.dockerOf("kim")
		labels := map[string]string{wire.LabelProject: "shop", "com.docker.compose.service": "db", "com.docker.compose.container-number": "1"}
		old, unmounted := s.createWith("kim", "db", "rows", s.far, labels), s.createWith("kim", "once", "notes", s.far, nil)
		s.write(s.far, old, "old")
		s.write(s.far, unmounted, "old notes")
		s.remove("kim", unmounted)
		disk := s.loseDisk()
		for _, name := range []string{"db", "nb", "reader"} { // or the prune would leave the host out
			s.remove("kim", name)
		}
		s.must(kim.VolumeRemove(s.soon(), "rows", true))
		s.must(kim.VolumeRemove(s.soon(), "notes", true))
		newer := s.createWith("kim", "db", "rows", backupHost, labels)
		s.write(backupHost, newer, "new")
		s.createWith("kim", "writer", "notes", backupHost, nil)

		s.far.twin.SwapDisk(disk)
		s.eventually("kim has a notice", func() bool { return strings.Contains(s.notices("kim", protocol.NoticeBoth), "db-"+old[:12]) })
		s.must(s.entry.ask(http.MethodPost, "/volumes/prune"+pruneQuery("", filters.Arg("all", "true")), nil))
		project := filters.NewArgs(filters.Arg("label", wire.LabelProject+"=shop"))
		if seen, err := kim.ContainerList(s.soon(), container.ListOptions{All: true, Filters: project}); len(seen) != 1 || seen[0].ID != newer {
			t.Errorf("compose sees %+v: %v", seen, err)
		}
		_, err := kim.ContainersPrune(s.soon(), filters.Args{})
		s.must(err)
		s.wantFiles(s.far, old, "old")
		s.remove("kim", old)
		s.wantInVolume("rows", backupHost, "new")
		s.wantInVolume("rows-on-n4", s.far, "old")
		time.Sleep(2 * sweptWithin)
		s.wantInVolume("notes-on-n4", s.far, "old notes")
	})
}

func TestAContainerThatComesBackDisplacedLeavesItsCopyAside(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost, disk := s.backupHost(), s.loseDisk()
		s.remove("kim", "nb")
		s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data", true))
		s.write(backupHost, s.createWith("kim", "nb", "data", backupHost, nil), "new")

		s.far.twin.SwapDisk(disk)
		s.eventually("kim has a notice", func() bool { return strings.Contains(s.notices("kim", protocol.NoticeBoth), "nb-"+s.old[:12]) })
		time.Sleep(2 * sweptWithin)
		var list []protocol.ListedBackup
		s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.PathBackups, nil, &list))
		if len(list) != 1 || list[0].State != protocol.BackupRemoved || list[0].ID == s.old || list[0].Host != backupHost.name || list[0].Why != "" {
			t.Fatalf("the backups are %+v", list)
		}
		s.remove("kim", s.old)
		time.Sleep(sweptWithin)
		s.wantStages(backupHost)
		s.wantInVolume("data", backupHost, "new")
	})
}

func TestARemovedContainerDoesNotTakeItsNameFromOneOnTheEmptyDisk(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		disk := s.loseDisk()
		s.remove("kim", "nb")
		s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data", true))
		s.createWith("kim", "nb", "data", s.far, nil)

		s.far.twin.SwapDisk(disk)
		s.eventually("kim has a notice", func() bool { return strings.Contains(s.notices("kim", protocol.NoticeBoth), "nb-"+s.old[:12]) })
		_, err := s.entry.dockerOf("kim").VolumeInspect(s.soon(), "data")
		s.wantError(err, "is missing on host n4")
		s.remove("kim", s.old)
		s.wantInVolume("data-on-n4", s.far, "first")
	})
}

func TestANetworkThatComesBackGoesWithTheNewerOneOfItsName(t *testing.T) {
	for name, removesOld := range map[string]bool{"the old container is removed": true, "the old container stays": false} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, func(t *testing.T, s *saved) {
				backupHost, kim := s.backupHost(), s.entry.dockerOf("kim")
				up := func() {
					t.Helper()
					_, err := kim.NetworkCreate(s.soon(), "front", network.CreateOptions{})
					s.must(err)
					config := &container.Config{Image: busybox, Env: []string{"constraint:node==" + backupHost.name}}
					_, err = kim.ContainerCreate(s.soon(), config, &container.HostConfig{NetworkMode: "front"}, nil, nil, "nb")
					s.must(err)
					s.must(s.start())
				}
				disk := s.loseDisk()
				s.remove("kim", "nb")
				s.must(kim.NetworkRemove(s.soon(), "front"))
				up()

				s.far.twin.SwapDisk(disk)
				s.eventually("kim has a notice", func() bool { return strings.Contains(s.notices("kim", protocol.NoticeBoth), "nb-"+s.old[:12]) })
				if removesOld {
					s.remove("kim", s.old)
				}
				s.remove("kim", "nb")
				s.must(kim.NetworkRemove(s.soon(), "front"))
				up()
				if !removesOld {
					s.wantFiles(s.far, s.old, "first")
				}
			})
		})
	}
}

func TestAnOldContainerIsNoLongerOnTheNetworksOfItsSuccessor(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		kim := s.entry.dockerOf("kim")
		s.must(kim.NetworkConnect(s.soon(), "front", "reader", nil))
		s.far.kill()
		_, err := s.restore()
		s.must(err)
		s.far.start()
		s.wantBoth("first")
		if in, err := kim.ContainerInspect(s.soon(), "nb-on-n4"); err != nil || in.NetworkSettings.Networks["front"] != nil {
			t.Errorf("it is on %+v: %v", in.NetworkSettings, err)
		}
	})
}
