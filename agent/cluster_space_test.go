package agent

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// These amounts are in units of a counted disk.
const (
	spareUnits = 100
	// With calmUnits free, a host evicts nothing by itself. With scantUnits free, it is open, but takes no copy.
	calmUnits  = 160
	scantUnits = 76
	// Beside calmUnits, the first size fits only without the spare copy, and the second does not fit at all.
	fittingUnits   = 170
	oversizedUnits = 280
)

// squeeze is a cluster in which only the target has a spare copy.
type squeeze struct {
	*saved
	target *member
}

// addSpareImage and addSpareDataset return a function that looks for the copy on the target's disk.
func (s squeeze) addSpareImage() (isThere func() bool) {
	s.entry.twin.AddLayered("old:1", randomUnits(spareUnits))
	s.eventually("two copies", func() bool { return len(s.imageHosts("old:1")) == 2 })
	s.spread(wanted{image: "old:1"})

	return func() bool { return s.target.imageID("old:1") != "" }
}

func (s squeeze) addSpareDataset() (isThere func() bool) {
	s.uploadUnits(s.entry, "old", spareUnits)
	s.spread(wanted{labels: protocol.LabelData + "=kim/old:/data"})

	dir := listVersionDirs(s.target)[0]
	return func() bool { return slices.Contains(listVersionDirs(s.target), dir) }
}

func listVersionDirs(h *member) []string {
	return must(filepath.Glob(h.agentDisks.(*countedDisk).dir + "/ddocker-datasets/versions/*"))
}

// spread brings the inputs of a container to all hosts, and keeps them in use everywhere but on the target.
func (s squeeze) spread(w wanted) {
	for _, h := range s.hosts {
		w.name, w.on = "user-"+h.name, h.name
		if h == s.target {
			s.must(s.useOnce(w))
		} else {
			s.entry.mustRun(w)
		}
	}
}

// fillDisks leaves the target as the only host with room.
func (s squeeze) fillDisks(freeOnTarget int64) {
	for _, h := range s.hosts {
		leaveUnitsFree(h, scantUnits)
	}
	leaveUnitsFree(s.target, freeOnTarget)
}

func (s squeeze) fillHome(size int) {
	s.must(s.runAtHome("nb", s.far.name, "off"))
	s.must(os.WriteFile(s.thesis(s.far, "nb"), randomUnits(size), 0o600))
}

func (s squeeze) backUpHome() error {
	var backup protocol.Backup
	err := s.aboutHome("kim", http.MethodPost, protocol.PathVolumeBackup, "every=1h&now=1", &backup)
	if err == nil && backup.Why != "" {
		return errors.New(backup.Why)
	}
	return err
}

func (s squeeze) receiveImage(size int) error {
	s.entry.twin.AddLayered("new:1", randomUnits(size/image.SpaceFactor))
	s.fillDisks(calmUnits)
	time.Sleep(5 * time.Second) // the cluster learns of the image

	return s.useOnce(wanted{on: s.target.name, image: "new:1"})
}

func (s squeeze) receiveDataset(size int) error {
	leaveUnitsFree(s.target, calmUnits)
	s.uploadUnits(s.entry, "new", size)

	return s.useOnce(wanted{on: s.target.name, labels: protocol.LabelData + "=kim/new:/data"})
}

func (s squeeze) receiveUpload(size int) error {
	s.fillDisks(calmUnits)
	return s.tryUploadUnits(s.entry, "new", size)
}

func (s squeeze) receiveOutput(size int) error {
	labels := protocol.LabelJob + "=fit&" + protocol.LabelJobOutput + "=model:/out"
	id := must(s.entry.create(s.soon(), wanted{name: "fit", on: s.far.name, gpus: 1, wait: true, labels: labels}))
	s.eventually("the job runs", func() bool {
		in, err := s.entry.docker().ContainerInspect(s.soon(), "fit")
		if err != nil {
			return false
		}
		id = in.ID
		return in.State.Running
	})

	layer := must(s.far.disks.Directories(s.soon(), id, nil)).Layer
	s.must(fileSet{"out/weights": string(randomUnits(size))}.write(layer))
	s.fillDisks(calmUnits)
	s.far.twin.Exit(id, 0)

	var pending []*ledger.Dataset
	s.eventually("the output is made or has failed", func() bool {
		pending = ledger.See(s.entry.inside().Log, (*ledger.Ledger).PendingOutputs)
		return len(pending) == 0 || pending[0].Output.Failure != ""
	})
	if len(pending) > 0 {
		return errors.New(pending[0].Output.Failure)
	}
	return nil
}

func (s squeeze) receiveBackup(size int) (err error) {
	s.fillHome(size)
	s.fillDisks(calmUnits)

	for range s.hosts[1:] { // a refused backup goes to the next host
		if err = s.backUpHome(); err == nil {
			break
		}
	}
	return err
}

func (s squeeze) receiveMove(size int) error {
	s.fillHome(size)
	s.must(s.entry.dockerOf("kim").ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true}))
	s.fillDisks(calmUnits)

	volumes := storeroom{s.saved}
	if _, err := volumes.move("kim", http.MethodPost, "home", `{"host":"`+s.target.name+`"}`); err != nil {
		return err
	}
	s.eventually("the move ends", func() bool { return volumes.object("home").Transfer == nil })
	if home := volumes.object("home"); home.Home != s.idOf(s.target) {
		return errors.New(home.Transferred.Why)
	}
	return nil
}

func (s squeeze) receiveRestore(size int) error {
	s.fillHome(size)
	s.fillDisks(calmUnits + int64(size))
	s.eventually("the target has a restore point", func() bool { return s.backUpHome() == nil })

	s.far.stop()
	s.split(s.far)
	time.Sleep(30 * time.Second) // the host counts as down

	var offer protocol.RestoreOffer
	if err := s.aboutHome("kim", http.MethodGet, protocol.PathVolumeRestore, "", &offer); err != nil {
		return err
	}
	return s.aboutHome("kim", http.MethodPost, protocol.PathVolumeRestore, fmt.Sprint("copy=", offer.Copy), nil)
}

func TestASpareCopyGoesOnlyIfThatMakesRoom(t *testing.T) {
	spares := map[string]func(squeeze) func() bool{"image": squeeze.addSpareImage, "dataset": squeeze.addSpareDataset}
	arrivals := map[string]func(squeeze, int) error{
		"image": squeeze.receiveImage, "dataset": squeeze.receiveDataset, "upload": squeeze.receiveUpload, "output": squeeze.receiveOutput,
		"backup": squeeze.receiveBackup, "move": squeeze.receiveMove, "restore": squeeze.receiveRestore,
	}

	for arrival, receive := range arrivals {
		hosts := 3
		if arrival == "restore" { // one host is lost
			hosts++
		}

		for spare, addSpare := range spares {
			for _, size := range []int{fittingUnits, oversizedUnits} {
				t.Run(fmt.Sprintf("%s of %d beside %s", arrival, size, spare), func(t *testing.T) {
					withCountedDisks(t, hosts, func(cluster *saved) {
						s := squeeze{cluster, cluster.hosts[1]}
						hasSpare := addSpare(s)

						err := receive(s, size)

						fits := size == fittingUnits
						if fits {
							s.must(err)
						} else {
							s.wantError(err, "disk")
						}
						if hasSpare() == fits {
							s.t.Errorf("the target has its spare copy: %t, want %t", fits, !fits)
						}
					})
				})
			}
		}
	}
}

func TestAQuietHourOnShortDisksCopiesNothing(t *testing.T) {
	withCountedDisks(t, 3, func(cluster *saved) {
		s := squeeze{cluster, cluster.hosts[1]}
		s.addSpareDataset()

		// An image and a dataset lack their second copies, and either would fit in place of the spare copy.
		s.fillDisks(scantUnits + 10)
		leaveUnitsFree(s.entry, calmUnits)
		list := func() string {
			return fmt.Sprint(listVersionDirs(s.target), listVersionDirs(s.far), s.imageHosts("new:1"))
		}
		s.entry.twin.AddLayered("new:1", randomUnits(10))
		before := list()
		s.must(s.tryUploadUnits(s.entry, "new", 50))
		time.Sleep(5 * time.Second) // the cluster learns of the image
		s.must(s.useOnce(wanted{on: s.entry.name, image: "new:1"}))

		for range 60 {
			time.Sleep(time.Minute)
			if now := list(); now != before {
				s.t.Fatalf("the copies were %s, and are %s", before, now)
			}
		}
	})
}

func TestAnImageReplacesTheSpareWithWhichItSharesALayer(t *testing.T) {
	withCountedDisks(t, 3, func(cluster *saved) {
		s, base := squeeze{cluster, cluster.hosts[1]}, randomUnits(10)
		s.entry.twin.AddLayered("old:1", base, randomUnits(spareUnits))
		s.eventually("two copies", func() bool { return len(s.imageHosts("old:1")) == 2 })
		s.spread(wanted{image: "old:1"})

		s.entry.twin.AddLayered("new:1", base, randomUnits(fittingUnits/image.SpaceFactor))
		s.fillDisks(calmUnits)
		time.Sleep(5 * time.Second) // the cluster learns of the image

		s.must(s.useOnce(wanted{on: s.target.name, image: "new:1"}))
		if s.target.imageID("old:1") != "" {
			s.t.Error("the target still has the spare image")
		}
	})
}
