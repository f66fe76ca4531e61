package agent

import (
	"archive/tar"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// moveData gives the volume "data" a file, and moves it.
func (s storeroom) moveData(user string, from, to *member) {
	s.t.Helper()
	s.must(os.WriteFile(s.fileOf(from, "data"), []byte("data"), 0o600))
	_, err := s.move(user, http.MethodPost, "data", `{"host":"`+to.name+`"}`)
	s.must(err)
	s.wantOn(to, "data")
}

func TestAContainerThatWasLeftBehindIsRecreatedForAnotherGPU(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		home := w.hosts[0]
		home.plug("GPU-first", "GPU-second")
		w.found()
		s := storeroom{&saved{world: w, entry: home}}
		home.runWithVolume("nb", "data", 1)
		old := home.placement("nb")
		s.must(home.docker().ContainerStop(s.soon(), "nb", container.StopOptions{}))
		s.moveData("", home, w.hosts[1])
		home.mustRun(wanted{name: "rival", gpus: 1, gpu: old.Grant.GPUs[0], on: home.name})
		s.must(home.docker().ContainerStart(s.soon(), "nb", container.StartOptions{}))
		if s.wantOn(home, "data"); home.placement("nb").Container == old.Container {
			t.Error("nb has kept its container")
		}
	})
}

func TestAQueuedJobIsCarriedFromOnePlaceholderToAnother(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].plug()
		w.found()
		s := storeroom{&saved{world: w, entry: w.hosts[0]}}
		s.entry.runWithVolume("prep", "data", 0)
		s.must(os.WriteFile(s.fileOf(s.entry, "data"), []byte("data"), 0o600))
		s.must(s.entry.docker().ContainerStop(s.soon(), "prep", container.StopOptions{}))
		for _, h := range w.hosts[1:] {
			s.entry.mustRun(wanted{name: "fill-" + h.name, gpus: 1, on: h.name})
		}
		s.submitWithVolume("fit", "")
		s.entry.wantJob(time.Second, "fit", "waits: its volumes follow it to the host that takes it")
		other := w.hosts[3-slices.Index(w.hosts, s.hostOf("fit"))]
		s.exit("fill-"+other.name, 0)
		s.entry.wantJob(20*time.Second, "fit", "runs")
		s.wantOn(other, "data")
	})
}

// readThrough checks that cp reads the file of the volume "data" through one of kim's containers.
func (s storeroom) readThrough(name string) error {
	archive, _, err := s.entry.dockerOf("kim").CopyFromContainer(s.soon(), name, "/data/work")
	if err != nil {
		return err
	}
	defer archive.Close()
	members := tar.NewReader(archive)
	members.Next()
	if text, err := io.ReadAll(members); string(text) != "data" {
		s.t.Errorf("%s has %q: %v", name, text, err)
	}
	return nil
}

// giveUpLeftBehind lets kim give up a container whose volume "data" has moved, and returns its name when its host is back.
func (s storeroom) giveUpLeftBehind(meanwhile func()) string {
	s.createWith("kim", "nb", "data", s.far, nil)
	s.moveData("kim", s.far, s.hosts[1])
	s.split(s.far)
	time.Sleep(sweptWithin)
	s.remove("kim", "nb")
	meanwhile()
	s.net.Heal()
	time.Sleep(sweptWithin)
	return "nb-on-" + s.far.name
}

func TestAGivenUpContainerUsesTheVolumeThatHadLeftIt(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker, old := s.entry.dockerOf("kim"), s.giveUpLeftBehind(func() {})
		s.must(s.readThrough(old))
		s.wantWhy(old, "Its volume data is on host "+s.hosts[1].name, 2)
		s.must(docker.ContainerStart(s.soon(), old, container.StartOptions{}))
		s.wantOn(s.far, "data")
		s.must(docker.ContainerRemove(s.soon(), old, container.RemoveOptions{Force: true, RemoveVolumes: true}))
		s.wantOn(s.far, "data")
	})
}

// removeDataForGood removes kim's volume "data", which first stays under another name for a container on a host that is down.
func (s storeroom) removeDataForGood() {
	s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data", false))
	s.wantOn(s.hosts[1], "data")
	s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data-on-"+s.hosts[1].name, false))
}

func TestAGivenUpContainerKeepsTheVolumeThatWasRemovedWhileItsHostWasDown(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.must(s.readThrough(s.giveUpLeftBehind(func() {
			for _, user := range []string{"kim", ""} {
				docker := s.entry.dockerOf(user)
				_, _ = docker.VolumesPrune(s.soon(), pruneFilters(user, filters.Arg("all", "true"))) // a host is missing
				if s.object("data") == nil {
					t.Fatal("a prune has removed the volume")
				}
			}
			s.must(s.entry.dockerOf("kim").VolumeRemove(s.soon(), "data", false))
			s.createWith("kim", "next", "data", s.entry, nil)
		})))
	})
}

func TestAContainerOfARemovedHostKeepsTheVolumeThatHadLeftIt(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.createWith("kim", "nb", "data", s.far, nil)
		s.moveData("kim", s.far, s.hosts[1])
		s.split(s.far)
		s.eventually("the host is removed", func() bool {
			return s.entry.ask(http.MethodDelete, "/ddocker/nodes/"+s.far.name+"?force=1", nil) == nil
		})
		for _, user := range []string{"kim", ""} {
			docker := s.entry.dockerOf(user)
			_, err := docker.VolumesPrune(s.soon(), pruneFilters(user, filters.Arg("all", "true")))
			s.must(err)
			s.wantError(docker.VolumeRemove(s.soon(), "data", false), "a container that is missing on host "+s.far.name)
		}
		s.wantOn(s.hosts[1], "data")
	})
}

func TestAGivenUpContainerThatHasOutlivedItsVolumeSaysSo(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker := s.entry.dockerOf("kim")
		old := s.giveUpLeftBehind(s.removeDataForGood)
		s.wantError(s.readThrough(old), "ddocker volume ls")
		s.wantError(docker.ContainerStart(s.soon(), old, container.StartOptions{}), "ddocker volume ls")
		s.remove("kim", old)
	})
}

func TestAContainerThatWasNeverStartedLetsItsVolumeGo(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker := s.entry.dockerOf("kim")
		create := func(name string, on *member) {
			config := &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: on.name}}
			options := &container.HostConfig{Binds: []string{"data:/data"}, AutoRemove: true, Resources: container.Resources{Memory: 64 << 20}}
			_, err := docker.ContainerCreate(s.soon(), config, options, nil, nil, name)
			s.must(err)
		}
		s.store("data", "")
		resume := s.stall()
		create("first", s.hosts[1])
		_, err := s.move("kim", http.MethodDelete, "data", "")
		s.must(err)
		resume()
		s.eventually("the volume can move", func() bool {
			_, err := s.move("kim", http.MethodPost, "data", `{"host":"`+s.hosts[1].name+`"}`)
			return err == nil
		})
		if s.wantOn(s.hosts[1], "data"); s.entry.placement("first").Rests() {
			t.Error("first has lost its place for a volume that it did not have")
		}
		create("second", s.hosts[1])
		_, err = s.move("kim", http.MethodPost, "data", "{}")
		s.wantError(err, "is in use by container")
		time.Sleep(15 * time.Second)
		_, err = s.move("kim", http.MethodPost, "data", `{"dryRun":true}`)
		s.wantError(err, "is in use by container")
		draft := `{"Image":"` + busybox + `","Labels":{"ddocker.node":"n3"},"HostConfig":{"Binds":["data:/data"]}}`
		if s.must(s.entry.send(s.soon(), "kim", http.MethodPost, protocol.PathWhyNew, strings.NewReader(draft), new(protocol.Explanation))); s.entry.placement("second").Rests() {
			t.Error("second has lost its place to a question")
		}
		create("third", s.far)
		s.wantOn(s.far, "data")
		s.must(docker.ContainerStop(s.soon(), "third", container.StopOptions{}))
		s.moveData("kim", s.far, s.entry)
	})
}

func TestAContainerWhoseVolumeWasGivenAwayGetsNoAdviceToFetchIt(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.createWith("kim", "nb", "data", s.far, nil)
		s.moveData("kim", s.far, s.hosts[1])
		s.giveDataToBob()
		time.Sleep(time.Second)
		s.wantError(s.entry.dockerOf("kim").ContainerStart(s.soon(), "nb", container.StartOptions{}), hasOthers)
		s.wantOn(s.hosts[1], "data")
	})
}

func TestAStartNamesTheWayToKeepAVolumeThatIsLeaving(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.createWith("kim", "nb", "data", s.far, nil)
		defer s.stall()()
		_, err := s.move("kim", http.MethodPost, "data", "{}")
		s.must(err)
		s.wantError(s.entry.dockerOf("kim").ContainerStart(s.soon(), "nb", container.StartOptions{}), "ddocker volume move --cancel data")
	})
}

func TestAPatientContainerThatLosesARaceForItsVolumeQueues(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("data", "")
		resume := s.stall()
		s.createWith("kim", "nb", "data", s.hosts[1], map[string]string{protocol.LabelWait: "true"})
		started := make(chan error, 1)
		go func() { started <- s.entry.dockerOf("kim").ContainerStart(s.soon(), "nb", container.StartOptions{}) }()
		time.Sleep(time.Second)
		abort := &ledger.AbortTransfer{Volume: "data", Transfer: s.object("data").Transfer.ID, Reason: ledger.AbortInUse, Why: "a container uses it"}
		_, err := s.entry.inside().node.Record(ledger.Command{AbortTransfer: abort})
		resume()
		s.must(err)
		s.must(<-started)
		s.wantOn(s.hosts[1], "data")
	})
}

// giveUpBesideVolume lets kim give up a container beside its volume "data", and returns its name when its host is back.
func (s storeroom) giveUpBesideVolume(meanwhile func()) string {
	s.store("data", "")
	s.createWith("kim", "nb", "data", s.far, nil)
	s.split(s.far)
	time.Sleep(sweptWithin)
	s.remove("kim", "nb")
	meanwhile()
	s.net.Heal()
	time.Sleep(sweptWithin)
	return "nb-on-" + s.far.name
}

func TestAVolumeLeavesAGivenUpContainer(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker, old := s.entry.dockerOf("kim"), s.giveUpBesideVolume(func() {})
		s.createWith("kim", "nb", "data", s.hosts[1], nil)
		s.must(docker.ContainerStart(s.soon(), "nb", container.StartOptions{}))
		s.wantOn(s.hosts[1], "data")
		s.must(s.readThrough(old))
		s.wantError(docker.ContainerStart(s.soon(), old, container.StartOptions{}), "ddocker volume move data "+s.far.name)
		s.remove("kim", "nb")
		s.must(docker.ContainerStart(s.soon(), old, container.StartOptions{}))
		s.wantOn(s.far, "data")
		_, err := s.move("kim", http.MethodPost, "data", "{}")
		s.wantError(err, "ddocker stop "+old)
		s.must(docker.ContainerStop(s.soon(), old, container.StopOptions{}))
		s.moveData("kim", s.far, s.entry)

		s.must(docker.VolumeRemove(s.soon(), "data", false))
		if s.must(s.readThrough(old)); string(s.object("data").Called()) != "data-on-"+s.entry.name {
			t.Errorf("the removed volume is %+v", s.object("data"))
		}
	})
}

func TestADrainIsCompleteWithoutAGivenUpContainerThatHasRunAgain(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker, old := s.entry.dockerOf("kim"), s.giveUpBesideVolume(func() {})
		path := protocol.FillPath(protocol.PathEvacuation, s.far.name)
		s.must(docker.ContainerStart(s.soon(), old, container.StartOptions{}))
		s.must(s.entry.post(path, nil))
		for _, isStopped := range []bool{false, true} {
			var e protocol.Evacuation
			if s.must(s.entry.ask(http.MethodGet, path, &e)); len(e.Containers) != 1 || e.Containers[0].Old != isStopped {
				t.Errorf("stopped: %t, and the drain shows %+v", isStopped, e.Containers)
			}
			s.must(docker.ContainerStop(s.soon(), old, container.StopOptions{}))
		}
	})
}

func TestAnOldVolumeOutlivesItsContainerWhileItMoves(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		docker := s.entry.dockerOf("kim")
		old := s.giveUpBesideVolume(func() { s.must(docker.VolumeRemove(s.soon(), "data", false)) })
		s.createWith("kim", "nb", "data", s.hosts[1], nil)
		resume := s.stall()
		_, err := s.move("kim", http.MethodPost, "data-on-"+s.far.name, `{"host":"`+s.hosts[1].name+`"}`)
		s.must(err)
		time.Sleep(time.Second)
		s.must(s.readThrough(old))
		s.must(docker.ContainerRemove(s.soon(), old, container.RemoveOptions{RemoveVolumes: true}))
		resume()
		s.wantOn(s.hosts[1], "data")
		if _, err := os.Stat(s.fileOf(s.hosts[1], s.entry.placement("nb").Volumes[0])); !os.IsNotExist(err) {
			t.Errorf("the new volume has the old one's file: %v", err)
		}
	})
}

func TestAGivenUpContainerDoesNotReachAnotherUsersVolumeOfItsName(t *testing.T) {
	for name, passOn := range map[string]func(storeroom){
		"a later volume": func(s storeroom) {
			s.removeDataForGood()
			s.createWith("bob", "his", "data", s.entry, nil)
		},
		"a chown": storeroom.giveDataToBob,
	} {
		t.Run(name, func(t *testing.T) {
			withStoreroom(t, func(t *testing.T, s storeroom) {
				old := s.giveUpLeftBehind(func() { passOn(s) })
				s.wantError(s.readThrough(old), hasOthers)
				s.wantError(s.writeThrough(old), hasOthers)
				s.wantError(s.entry.dockerOf("kim").ContainerStart(s.soon(), old, container.StartOptions{}), hasOthers)
				s.remove("kim", old)
			})
		})
	}
}

const hasOthers = "until an admin gives its owner all that it uses"

func (s storeroom) giveDataToBob() {
	_, err := s.entry.inside().node.Record(ledger.Command{Chown: &ledger.Chown{To: "bob", Kind: ledger.Volume, Keys: []string{"data"}}})
	s.must(err)
}

// writeThrough copies an empty archive into the volume "data" through one of kim's containers.
func (s storeroom) writeThrough(name string) error {
	return s.entry.dockerOf("kim").CopyToContainer(s.soon(), name, "/data", strings.NewReader(strings.Repeat("\x00", 1024)), container.CopyToContainerOptions{})
}

func TestAVolumeThatIsGivenAwayWhileItIsFetchedIsNotUsed(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.createWith("kim", "nb", "data", s.far, nil)
		s.moveData("kim", s.far, s.hosts[1])
		resume, failed := s.stall(), make(chan error)
		go func() { failed <- s.start() }()
		go func() { failed <- s.writeThrough("nb") }()
		time.Sleep(time.Second)
		s.giveDataToBob()
		resume()
		for range 2 {
			s.wantError(<-failed, hasOthers)
		}
	})
}

func TestAHostThatHasMissedTheEndOfAMoveServesNoOldFiles(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		target := s.hosts[1]
		s.createWith("kim", "nb", "data", s.far, nil)
		s.must(os.WriteFile(s.fileOf(s.far, "data"), []byte("data"), 0o600))
		resume := s.stall()
		_, err := s.move("kim", http.MethodPost, "data", `{"host":"`+target.name+`"}`)
		s.must(err)
		time.Sleep(time.Second) // until all files are copied
		s.split(s.far)
		resume()
		s.wantOn(target, "data")
		s.must(os.WriteFile(s.fileOf(target, "data"), []byte("newer"), 0o600))
		_, _, err = s.far.dockerOf("kim").CopyFromContainer(t.Context(), "nb", "/data/work")
		s.wantError(err, "find the host of volume data")
	})
}

func TestAnUnfinishedPlaceholderIsRemoved(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		target := s.hosts[1]
		s.store("data", "")

		// The target's engine creates the volume, but the agent gets no further, as after a crash.
		target.twin.FailAfterSuccess(enginetest.Change)
		_, err := s.move("kim", http.MethodPost, "data", `{"host":"`+target.name+`"}`)
		s.must(err)
		s.eventually("the target has a volume", func() bool { return target.twin.Lies() == 0 })
		_, err = s.move("kim", http.MethodDelete, "data", "")
		s.must(err)

		time.Sleep(sweptWithin)
		s.wantOn(s.far, "data")
		s.must(s.entry.docker().VolumeRemove(s.soon(), "data", false))
		if left, err := s.entry.docker().VolumeList(s.soon(), volume.ListOptions{}); len(left.Volumes) > 0 || err != nil {
			t.Errorf("%d volumes are left: %v", len(left.Volumes), err)
		}
	})
}
