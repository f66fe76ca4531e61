package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// loseDisk starts nb's engine on an empty disk, and returns the old one.
func (s *saved) loseDisk() *enginetest.Disk {
	disk := s.far.twin.SwapDisk(nil)
	s.eventually("nb and its volume are lost", func() bool {
		_, err := s.entry.dockerOf("kim").VolumeInspect(s.soon(), "data")
		return s.entry.placement("nb") == nil && strings.Contains(fmt.Sprint(err), `"ddocker volume restore data"`)
	})
	return disk
}

// listBackups returns the names and states of the backups that a user sees.
func (s *saved) listBackups(user string) (rows []string) {
	s.t.Helper()
	var list []protocol.ListedBackup
	s.must(s.entry.send(s.soon(), user, http.MethodGet, protocol.PathBackups, nil, &list))
	for _, b := range list {
		rows = append(rows, b.Name+" "+string(b.State))
	}
	return rows
}

func TestALastCopyGoesOnlyByARequestThatSaysSo(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost := s.backupHost()
		s.split(s.far)
		s.wantError(s.call(http.MethodDelete, protocol.PathBackup, "", nil), "ddocker backup nb off --force")
		s.net.Heal()
		s.whole()

		s.loseDisk()
		s.must(s.entry.dockerOf("kim").ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true, RemoveVolumes: true}))
		s.wantError(s.call(http.MethodDelete, protocol.PathBackup, "", nil), "ddocker backup nb off --force")
		s.wantError(s.entry.send(s.soon(), "bob", http.MethodDelete, protocol.FillPath(protocol.PathBackup, "nb")+"?force=1", nil, nil), "No such container")
		time.Sleep(sweptWithin)
		s.wantStages(backupHost)
		if kims, bobs := s.listBackups("kim"), s.listBackups("bob"); !slices.Equal(kims, []string{"nb removed"}) || len(bobs) > 0 {
			t.Errorf("kim sees %q, and bob %q", kims, bobs)
		}
		s.must(s.call(http.MethodDelete, protocol.PathBackup, "force=1", nil))
		for _, volume := range []string{"data", "sets"} {
			ofVolume := protocol.FillPath(protocol.PathVolumeBackup, volume)
			s.wantError(s.entry.send(s.soon(), "kim", http.MethodDelete, ofVolume, nil, nil), "ddocker volume backup "+volume+" off --force")
			s.must(s.entry.send(s.soon(), "kim", http.MethodDelete, ofVolume+"?force=1", nil, nil))
		}
		s.wantStages()
	})
}

func TestARestoreWorksAfterNewerOnesHaveTakenAllNames(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost, kim, had := s.backupHost(), s.entry.dockerOf("kim"), s.entry.placement("nb").Endpoint("front").Addresses[0]
		s.loseDisk()
		s.must(kim.ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true}))
		s.must(kim.VolumeRemove(s.soon(), "data", true))
		s.must(kim.NetworkRemove(s.soon(), "front"))
		_, err := kim.NetworkCreate(s.soon(), "front", network.CreateOptions{})
		s.must(err)
		create := func(name string, labels map[string]string) string {
			made, err := kim.ContainerCreate(s.soon(), &container.Config{Image: busybox, Labels: labels}, &container.HostConfig{Binds: []string{"data:/data"}, NetworkMode: "front"}, nil, nil, name)
			s.must(err)
			return made.ID
		}
		newer := create("nb", map[string]string{protocol.LabelNode: backupHost.name, protocol.LabelBackup: "1h"})
		s.write(backupHost, newer, "newer")
		s.copyNow()

		var offer protocol.RestoreOffer
		s.wantError(s.call(http.MethodGet, protocol.PathRestoreContainer, "", nil), "is up and has container nb")
		if s.must(s.call(http.MethodGet, protocol.PathRestoreContainer, "earlier=1", &offer)); offer.Newer != newer || offer.Replaced["data"] != "data-on-"+backupHost.name {
			t.Fatalf("the offer is %+v", offer)
		}
		s.wantError(s.call(http.MethodPost, protocol.PathRestoreContainer, fmt.Sprint("earlier=1&copy=", offer.Copy), nil), "ddocker rename")
		s.must(kim.ContainerRename(s.soon(), newer, "nb-replaced"))
		_, err = s.restore()
		s.must(err)
		s.must(s.start())
		restored := s.entry.placement("nb").Container
		s.wantFiles(backupHost, restored, "first")
		s.wantFiles(backupHost, newer, "newer")
		in, err := backupHost.engine().ContainerInspect(s.soon(), restored)
		s.must(err)
		if has := in.NetworkSettings.Networks["front"].IPAMConfig; has == nil || has.IPv4Address == had.String() {
			t.Errorf("nb has the address %+v on the recreated network, and had %v", has, had)
		}

		mounted := func(id string) (called, directory string) {
			in, err := kim.ContainerInspect(s.soon(), id)
			s.must(err)
			at := slices.IndexFunc(in.Mounts, func(m container.MountPoint) bool { return m.Destination == "/data" })
			return in.Mounts[at].Name, s.paths(backupHost, id)[1]
		}
		_, want := mounted(restored)
		if called, directory := mounted(create("next", nil)); called != "data" || directory != want {
			t.Errorf("a new container mounts %s at %s, want data at %s", called, directory, want)
		}
		if called, _ := mounted(newer); called != "data-on-"+backupHost.name {
			t.Errorf("the newer container mounts %s", called)
		}
	})
}

func TestARestoreHandsOutNoVolumeOfAnotherUser(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost := s.backupHost()
		s.loseDisk()
		s.entry.mustPost(protocol.PathChown + "?to=bob&kind=volume&names=data")
		s.wantError(s.call(http.MethodGet, protocol.PathRestoreContainer, "", nil), "its owner has no backup of that volume")
		s.entry.mustPost(protocol.PathChown + "?to=kim&kind=volume&names=data")
		_, err := s.restore()
		s.must(err)
		s.wantRestored(backupHost, "first")
	})
}

func TestARestoreHasTheRestartPolicyOfTheLastUpdate(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost, before := s.backupHost(), s.backup().At
		time.Sleep(time.Second)
		_, err := s.entry.dockerOf("kim").ContainerUpdate(s.soon(), "nb", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "unless-stopped"}})
		s.must(err)
		s.eventually("the copy is renewed", func() bool { return s.backup().At.After(before) })
		s.loseDisk()
		_, err = s.restore()
		s.must(err)
		s.must(s.start())
		in, err := backupHost.engine().ContainerInspect(s.soon(), "nb")
		if s.must(err); in.HostConfig.RestartPolicy.Name != "unless-stopped" {
			t.Errorf("nb has the policy %+v", in.HostConfig.RestartPolicy)
		}
	})
}

func TestTheFilesOfALastCopyOutliveALostClusterAndTheRestoreOfItsSnapshot(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		backupHost := s.backupHost()
		s.loseDisk()
		s.must(s.entry.dockerOf("kim").ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true}))
		snapshot := s.entry.save()
		for _, h := range s.hosts {
			h.stop()
		}
		s.must(os.RemoveAll(backupHost.data))
		s.hosts, backupHost.stores = []*member{backupHost}, consensus.NewStoresOn(&consensus.Disk{})
		backupHost.start()
		time.Sleep(sweptWithin)
		backupHost.restore(snapshot)
		time.Sleep(2 * sweptWithin)

		s.must(backupHost.ask(http.MethodGet, protocol.FillPath(protocol.PathRestoreContainer, "nb"), nil))
		if copies, _ := filepath.Glob(filepath.Join(s.dir, "engine-"+backupHost.name, "ddocker-stages", "kept-volume-*", "*", "volume", "work")); len(copies) != 1 {
			t.Errorf("the backup host has %q", copies)
		}
	})
}

func TestRefusalsAboutAVolumeOnASilentHostNameItsBackup(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		const advice = `"ddocker volume restore data" restores its backup`
		kim := s.entry.dockerOf("kim")
		s.far.kill()
		time.Sleep(time.Minute)
		_, err := kim.VolumeInspect(s.soon(), "data")
		s.must(err)
		_, err = kim.VolumeCreate(s.soon(), volume.CreateOptions{Name: "data"})
		s.wantError(err, advice)
		s.wantError(kim.VolumeRemove(s.soon(), "data", true), advice)
		_, err = kim.ContainerCreate(s.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{"data:/data"}}, nil, nil, "")
		s.wantError(err, advice)
		_, err = kim.VolumeCreate(s.soon(), volume.CreateOptions{Name: "sets"})
		s.wantError(err, `"ddocker volume restore sets"`)
	})
}

func TestALostJobHasRunAndNamesItsCopy(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		labels := map[string]string{protocol.LabelJob: "train", protocol.LabelBackup: "1h", protocol.LabelWait: ""}
		s.createWith("kim", "train", "checkpoints", s.far, labels)
		s.eventually("the job runs", func() bool { return s.entry.placement("train").State() == ledger.StateHolding })
		s.must(s.entry.send(s.soon(), "kim", http.MethodPost, protocol.FillPath(protocol.PathBackup, "train")+"?now=1", nil, nil))
		s.loseDisk()
		var job protocol.Job
		s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.PathJobs+"/train", nil, &job))
		if m := job.Members[0]; m.Started.IsZero() || !m.Ended.After(m.Started) || !strings.Contains(m.Why, `"ddocker backup train"`) {
			t.Errorf("the member is %+v", m)
		}
	})
}

func TestACopyOutlivesARemovalOnTheHostsOwnEngine(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		s.write(s.far, s.old, "newer")
		s.must(s.far.engine().ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true}))
		time.Sleep(sweptWithin)
		if rows := s.listBackups("kim"); !slices.Equal(rows, []string{"nb removed"}) {
			t.Fatalf("kim has the backups %q", rows)
		}
		offer, err := s.restore()
		if s.must(err); offer.To != s.far.name || !slices.Equal(offer.Live, []string{"data", "sets"}) {
			t.Errorf("the offer is %+v", offer)
		}
		s.must(s.start())
		s.copyNow()
		s.wantInBackup("nb", "/work", "first")
		s.remove("kim", "nb")
		time.Sleep(sweptWithin)
		if s.backup().Expires.IsZero() {
			t.Error("after kim's own removal the backup does not expire")
		}
		s.wantInVolume("data", s.far, "newer")
	})
}

func TestAJobThatIsDoneIsCopiedAtOnceAndNoAdviceRunsItAgain(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		labels := map[string]string{protocol.LabelJob: "train", protocol.LabelBackup: "24h", protocol.LabelWait: ""}
		id := s.createWith("kim", "train", "results", s.far, labels)
		time.Sleep(time.Minute)
		s.write(s.far, id, "the results")
		s.far.twin.Exit(id, 0)
		time.Sleep(time.Minute)
		s.loseDisk()
		s.wantInBackup("train", "/data/work", "the results")

		in, err := s.entry.dockerOf("kim").ContainerInspect(s.soon(), "train")
		s.must(err)
		s.wantSaid(in.State.Error, `"ddocker cp --from-backup train:PATH ." reads its backup`)
		var offer protocol.RestoreOffer
		if s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.FillPath(protocol.PathRestoreContainer, "train"), nil, &offer)); !offer.Done {
			t.Errorf("the offer is %+v", offer)
		}
	})
}

func TestAnEndedMemberIsCopiedEverMoreRarelyUntilFilesAreCopiedIntoIt(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		labels := map[string]string{protocol.LabelJob: "train", protocol.LabelBackup: "10m", protocol.LabelWait: ""}
		id := s.createWith("kim", "train", "results", s.far, labels)
		time.Sleep(time.Minute)
		s.far.twin.Exit(id, 0)
		time.Sleep(9 * time.Minute)
		copied := ledger.See(s.far.inside().Log, func(l *ledger.Ledger) time.Time { return l.CopyOf(l.PlacementOf(id)).At })
		if age := time.Since(copied); age < 4*time.Minute {
			t.Errorf("the ended member was copied %v ago", age)
		}

		s.write(s.far, id, "corrected")                                                                                 // this engine stores no files of a cp
		_ = s.entry.dockerOf("kim").CopyToContainer(s.soon(), id, "/", http.NoBody, container.CopyToContainerOptions{}) // only its effect is judged
		time.Sleep(20 * time.Second)
		s.wantInBackup("train", "/work", "corrected")
	})
}

func TestAPrunedContainerCanBeRestoredAndItsBackupGoesOn(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		kim := s.entry.dockerOf("kim")
		s.must(kim.ContainerStop(s.soon(), "nb", container.StopOptions{}))
		_, err := kim.ContainersPrune(s.soon(), filters.Args{})
		s.must(err)

		time.Sleep(sweptWithin)
		if rows, is := s.listBackups("kim"), s.backup(); !slices.Equal(rows, []string{"nb removed"}) || is.Expires.IsZero() {
			t.Fatalf("kim sees %q, which expires at %v", rows, is.Expires)
		}

		_, err = s.restore()
		s.must(err)
		s.must(s.start())
		s.copyNow()
		s.wantInBackup("nb", "/work", "first")
		if is := s.backup(); !is.Expires.IsZero() {
			t.Errorf("the backup of the restored container expires at %v", is.Expires)
		}
	})
}
