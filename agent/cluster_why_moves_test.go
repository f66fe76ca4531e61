package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"ddocker/internal/crash"
	"ddocker/protocol"
)

// wantQueued checks the reason that the queue gives for a container.
func (s *saved) wantQueued(name, words string) {
	s.t.Helper()
	var queue []protocol.Waiting
	s.must(s.entry.ask(http.MethodGet, protocol.PathQueue, &queue))
	if !slices.ContainsFunc(queue, func(w protocol.Waiting) bool { return w.Name == name && strings.Contains(w.Why, words) }) {
		s.t.Errorf("the queue is %+v; want %q for %s", queue, words, name)
	}
}

func TestASweepIsQueuedUntilItsVolumeArrivesAndHeedsACancel(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := storeroom{&saved{world: w, entry: w.hosts[0]}}
		s.submitWithVolume("rt", "1")
		s.entry.wantJob(time.Second, "rt", "runs")
		s.submitWithVolume("rt", "2")
		s.exit("rt-1", 1)
		s.entry.wantJob(15*time.Second, "rt", "failed: exit code 1", "runs")
		home := s.hostOf("rt-2")
		other := w.hosts[1-slices.Index(w.hosts, home)]
		s.exit("rt-2", 1)
		s.entry.wantJob(10*time.Second, "rt", "failed: exit code 1", "failed: exit code 1")
		s.entry.mustRun(wanted{name: "fill", gpus: 1, on: home.name})
		resume := s.stall()
		for _, name := range []string{"rt-1", "rt-2"} {
			s.must(s.entry.post("/ddocker/queue/"+name+"/join", nil))
			time.Sleep(time.Second)
		}
		moving := "waits: its volume is moving to host " + other.name
		s.entry.wantJob(15*time.Second, "rt", moving, moving)
		for _, name := range []string{"rt-1", "rt-2"} {
			s.wantWhy(name, "Its previous run ended with exit code 1", 0)
			s.wantWhy(name, "Its volume data is moving to "+other.name, 0)
		}

		s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathVolumeMove, "data"), nil, nil))
		resume()
		stays := "its volume stays on host " + home.name + ", because the move was cancelled"
		s.entry.wantJob(30*time.Second, "rt", "waits: "+stays, "waits: "+stays)
		for _, name := range []string{"rt-1", "rt-2"} {
			s.wantQueued(name, stays)
			s.wantWhy(name, `its move was cancelled during this wait: "ddocker volume move data `+other.name+`" moves it.`, 0)
		}
		_, err := s.move("", http.MethodPost, "data", `{"host":"`+other.name+`"}`)
		s.must(err)
		s.eventually("a member runs", func() bool { return len(other.running()) == 1 })
	})
}

func TestAJobWhoseVolumeIsOnADeadHostIsToldOfItsBackup(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.found()
		s := storeroom{&saved{world: w, entry: w.hosts[0], far: w.hosts[2]}}
		s.must(s.entry.configure(w.soon(), `{"volume_backup": "10m"}`))
		s.far.plug()
		s.must(s.entry.docker().ContainerRemove(s.soon(), s.createWith("", "prep", "data", s.far, nil), container.RemoveOptions{}))
		s.must(s.entry.post(protocol.FillPath(protocol.PathVolumeBackup, "data")+"?now=1", nil))
		for _, h := range w.hosts[:2] {
			s.entry.mustRun(wanted{name: "fill-" + h.name, gpus: 1, on: h.name})
		}
		s.submitWithVolume("fit", "")
		s.split(s.far)
		time.Sleep(20 * time.Second)
		s.exit("fill-n2", 0)
		s.entry.wantJob(5*time.Second, "fit", "waits: its volume is on host n3, which does not answer")
		s.wantQueued("fit", "its volume is on host n3, which does not answer")
		s.wantWhy("fit", `"ddocker volume restore data" restores its backup`, 0)

		var offer protocol.RestoreOffer
		restore := protocol.FillPath(protocol.PathVolumeRestore, "data")
		s.must(s.entry.ask(http.MethodGet, restore, &offer))
		s.must(s.entry.post(fmt.Sprint(restore, "?copy=", offer.Copy), nil))
		s.exit("fill-"+offer.To, 0)
		s.entry.wantJob(30*time.Second, "fit", "runs")
		if in, err := s.entry.docker().ContainerInspect(s.soon(), "fit"); err != nil || in.Mounts[0].Name != "data" {
			t.Errorf("the job mounts %+v: %v", in.Mounts, err)
		}
	})
}

func TestAFailedJobThatMovesForItsStartHasNotEnded(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0]}
		s.submitWithVolume("train", "")
		s.entry.wantJob(time.Second, "train", "runs")
		home := s.hostOf("train")
		other := w.hosts[1-slices.Index(w.hosts, home)]
		s.exit("train", 1)
		s.entry.wantJob(10*time.Second, "train", "failed: exit code 1")
		_, resume := (&shuttle{saved: s}).holdAt(crash.MigrateCopied)
		s.entry.postBody(protocol.FillPath(protocol.PathMove, "train"), `{"start":true}`)
		s.entry.wantJob(time.Second, "train", "waits: moving to host "+other.name)
		resume()
		s.entry.wantJob(5*time.Second, "train", "runs")
		s.wantWhy("train", "It has moved from host "+home.name+" to host "+other.name, 0)
		s.exit("train", 1)
		s.entry.wantJob(10*time.Second, "train", "failed: exit code 1")
		s.wantWhy("train", "It has moved from host "+home.name, 0)
	})
}

func TestAJobThatCouldNotStartIsRetriedWithItsFiles(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.mustRun(wanted{name: "first", gpus: 1})
		h.submit("fit", 1)
		start := h.placement("fit-1").Container + "/start"
		h.twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, start) {
				return "executable file not found"
			}
			return ""
		})
		w.exit("first", 0)
		w.eventually("its start has failed", func() bool { return !h.placement("fit-1").HasQueueEntry() })
		h.mustRun(wanted{name: "second", gpus: 1})
		if h.mustPost("/ddocker/queue/fit-1/join"); !h.placement("fit-1").MayRelocateUnasked() {
			t.Errorf("another host would recreate it, without its files: %+v", h.placement("fit-1").QueueEntry)
		}
	})
}

func TestAVolumeOnItsWayToAJobRulesOutNoHost(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := storeroom{&saved{world: w, entry: w.hosts[0]}}
		s.submitWithVolume("train", "")
		s.entry.wantJob(time.Second, "train", "runs")
		other := w.hosts[1-slices.Index(w.hosts, s.hostOf("train"))]
		s.entry.mustRun(wanted{name: "busy", gpus: 1, on: other.name})
		home := s.retryBehindAnother("train")
		_, err := s.move("", http.MethodPost, "data", `{"host":"`+other.name+`"}`)
		s.must(err)
		time.Sleep(time.Second)
		defer s.stall()()
		_, err = s.move("", http.MethodPost, "data", `{"host":"`+home.name+`"}`)
		s.must(err)
		s.wantWhy("train", "Its volume data is moving to "+home.name, 0)
	})
}

func TestAContainerThatCouldNotStartKeepsItsVolumeWhileItWaits(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		made, err := h.docker().ImageImport(w.soon(), image.ImportSource{Source: bytes.NewReader(make([]byte, 1024)), SourceName: "-"}, "empty", image.ImportOptions{})
		w.must(nil, err)
		io.Copy(io.Discard, made)
		made.Close()
		h.mustRun(wanted{name: "first", gpus: 1})
		config := &container.Config{Image: "empty", Cmd: []string{"/none"}, Labels: map[string]string{protocol.LabelWait: "true"}}
		options := &container.HostConfig{Binds: []string{"data:/data"}}
		options.DeviceRequests = []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
		_, err = h.docker().ContainerCreate(w.soon(), config, options, nil, nil, "nb")
		w.must(nil, err)
		w.exit("first", 0)
		w.eventually("its start has failed", func() bool { return !h.placement("nb").HasQueueEntry() })
		h.mustRun(wanted{name: "second", gpus: 1})
		if h.mustPost("/ddocker/queue/nb/join"); !h.placement("nb").WaitsWithFiles() {
			t.Errorf("another host would fetch its volume, and fail to recreate it: %+v", h.placement("nb").QueueEntry)
		}
	})
}

func TestAVolumeThatMovesWithItsJobNamesItAndACancelBlamesNoHost(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := storeroom{&saved{world: w, entry: w.hosts[0]}}
		s.submitWithVolume("train", "")
		s.entry.wantJob(time.Second, "train", "runs")
		_, resume := (&shuttle{saved: s.saved}).holdAt(crash.MigrateCopied)
		defer resume()
		s.retryBehindAnother("train")
		s.eventually("train moves", func() bool { return s.entry.placement("train").IsMigrating() })
		var m protocol.Move
		if s.must(s.entry.ask(http.MethodGet, protocol.FillPath(protocol.PathVolumeMove, "data"), &m)); m.With != "train" {
			t.Errorf("the volume's move is %+v", m)
		}
		s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathMove, "train"), nil, nil))
		s.wantQueued("train", "because its move was cancelled")
		var x protocol.Explanation
		s.must(s.entry.ask(http.MethodGet, protocol.FillPath(protocol.PathWhy, "train"), &x))
		if !slices.ContainsFunc(x.Hosts, func(h protocol.HostReason) bool { return strings.Contains(h.Reason, "must move there first") }) {
			t.Errorf("%s %+v", x.Says, x.Hosts)
		}
	})
}
