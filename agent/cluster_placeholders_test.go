package agent

import (
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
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
		home.mustRun(wanted{name: "rival", gpus: 1, card: old.Grant.GPUs[0], on: home.name})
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

func TestAContainerThatWasLeftBehindIsRestoredBesideItsVolume(t *testing.T) {
	withBackup(t, func(t *testing.T, saved *saved) {
		s, keeper := storeroom{saved}, saved.keeper()
		s.must(s.entry.dockerOf("kim").ContainerStop(s.soon(), "nb", container.StopOptions{}))
		s.moveData("kim", s.far, keeper)
		s.far.kill()
		_, err := s.revive()
		s.must(err)
		s.must(s.start())
		s.wantFiles(keeper, s.entry.placement("nb").Container, "first")
		s.wantOn(keeper, "data")
	})
}
