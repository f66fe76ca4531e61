package agent

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/files/filestest"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// Read a unit as a gigabyte. With the default settings, a host closes below 50 free units, backups and moves leave 75, and
// second copies of images leave 150.
const (
	diskUnit     = 20_000 // bytes
	unitsPerDisk = 1000
)

// countedDisk is a disk whose free space follows from what its host stores: files, datasets and images.
type countedDisk struct {
	*filestest.Disks
	twin  *enginetest.Twin
	dir   string
	other atomic.Int64 // bytes that other programs use
}

// countDisk gives a host a counted disk. Call it before the host's agent starts.
func (w *world) countDisk(h *member) {
	h.agentDisks = &countedDisk{Disks: h.disks, twin: h.twin, dir: w.dir + "/engine-" + h.name}
}

func (d *countedDisk) Space(string) (disk.Space, error) {
	const total = unitsPerDisk * diskUnit
	return disk.Space{Total: total, Free: max(0, total-d.other.Load()-d.stored())}, nil
}

// stored returns the bytes of all images and files. Hard links to one file count once.
func (d *countedDisk) stored() int64 {
	sum := d.twin.ImageBytes()
	seen := map[uint64]bool{}

	// The agent removes files during the walk, so errors are expected.
	_ = filepath.WalkDir(d.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return nil
		}

		if inode := info.Sys().(*syscall.Stat_t).Ino; !seen[inode] {
			seen[inode] = true
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// withCountedDisks runs a test on a cluster of at least three hosts with the user kim. Entry is the first host, and far the third.
func withCountedDisks(t *testing.T, hosts int, test func(s *saved)) {
	inWorld(t, hosts, func(_ *testing.T, w *world) {
		w.mixed = true
		w.admitUsers("kim")
		for _, h := range w.hosts {
			w.countDisk(h)
		}

		w.found()
		test(&saved{world: w, entry: w.hosts[0], far: w.hosts[2]})
	})
}

// leaveUnitsFree lets other programs fill the rest of a host's disk.
func leaveUnitsFree(h *member, free int64) {
	d := h.agentDisks.(*countedDisk)
	d.other.Store((unitsPerDisk-free)*diskUnit - d.stored())
}

// randomUnits returns content that cannot be compressed or shared with other files.
func randomUnits(size int) []byte {
	content := make([]byte, size*diskUnit)
	rand.Read(content)
	return content
}

// uploadUnits creates a dataset of kim's through a host, and waits for its second copy.
func (s *saved) uploadUnits(by *member, name string, size int) {
	s.t.Helper()
	s.must(s.tryUploadUnits(by, name, size))
	s.eventually("two copies of dataset "+name, func() bool { return len(s.datasetHosts(name)) >= 2 })
}

// tryUploadUnits sends the requests of `dataset create` for a directory with one file.
func (s *saved) tryUploadUnits(by *member, name string, size int) error {
	ctx, dir := s.t.Context(), s.t.TempDir()
	s.must(os.WriteFile(filepath.Join(dir, "data"), randomUnits(size), 0o644))
	source := must(filestream.Scan(ctx, dir, filestream.Options{}))

	send := func(method, host string, body io.Reader) (answer []byte, draftHost string, err error) {
		url := fmt.Sprintf("http://%s%s?bytes=%d&files=%d&host=%s",
			net.JoinHostPort(by.ip, socketPort), protocol.FillPath(protocol.PathDatasetDraft, name), source.Bytes, source.Files, host)
		resp, err := by.dockerOf("kim").HTTPClient().Transport.RoundTrip(must(http.NewRequestWithContext(ctx, method, url, body)))
		if err != nil {
			return nil, "", err
		}
		defer resp.Body.Close()

		answer, err = io.ReadAll(resp.Body)
		if resp.StatusCode >= http.StatusBadRequest {
			return nil, "", fmt.Errorf("%s: %s", resp.Status, answer)
		}
		return answer, resp.Header.Get(protocol.HeaderDraftHost), err
	}

	known, host, err := send(http.MethodGet, "", nil)
	if err != nil {
		return err
	}

	var stream bytes.Buffer
	s.must(filestream.Send(ctx, &stream, source, bytes.NewReader(known), func(filestream.Progress) {}))
	events, _, err := send(http.MethodPut, host, &stream)
	if err != nil {
		return err
	}
	_, err = protocol.ReadDatasetEvents(bytes.NewReader(events), func(protocol.DatasetEvent) {})
	return err
}

// datasetHosts returns the sorted names of the hosts that the ledger lists for a dataset with one version.
func (s *saved) datasetHosts(name string) (hosts []string) {
	s.up()[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, d := range l.Datasets() {
			if d.Name != name {
				continue
			}
			for _, node := range d.Nodes {
				hosts = append(hosts, l.NodeName(node))
			}
		}
	})
	slices.Sort(hosts)
	return hosts
}

// imageHosts returns the names of the hosts whose engines have an image.
func (s *saved) imageHosts(name string) (hosts []string) {
	for _, h := range s.hosts {
		if h.imageID(name) != "" {
			hosts = append(hosts, h.name)
		}
	}
	return hosts
}

// useOnce creates a container and removes it, which leaves its image and datasets on its host.
func (s *saved) useOnce(w wanted) error {
	w.name = "once"
	by := s.up()[0]
	id, err := by.create(s.soon(), w)
	if err != nil {
		return err
	}
	return by.docker().ContainerRemove(s.soon(), id, container.RemoveOptions{Force: true})
}

// commitOn makes the image mine:1 on a host, and waits for its second copy.
func (s *saved) commitOn(h *member) {
	s.t.Helper()
	id := s.entry.mustRun(wanted{name: "work", on: h.name})
	s.entry.mustCommit("work", "mine:1")
	s.must(s.entry.docker().ContainerRemove(s.soon(), id, container.RemoveOptions{Force: true}))

	s.eventually("two copies of image mine:1", func() bool { return len(s.imageHosts("mine:1")) == 2 })
}

// backUpUnits replaces the file in the volume home, and asks for a backup now. The container nb must have the volume on far: see
// [saved.runAtHome].
func (s *saved) backUpUnits(size int) (backup protocol.Backup, err error) {
	s.t.Helper()
	s.must(os.WriteFile(s.thesis(s.far, "nb"), randomUnits(size), 0o600))
	time.Sleep(10 * time.Second) // each point gets a time of its own

	err = s.aboutHome("kim", http.MethodPost, protocol.PathVolumeBackup, "now=1", &backup)
	return backup, err
}
