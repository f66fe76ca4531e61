package moves_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/datasets"
	"ddocker/protocol"
)

// scratchBody returns the create of a container on n1 with a scratch mount, further labels and the fields of its HostConfig.
func scratchBody(labels, host string) string {
	return fmt.Sprintf(`{"Image":"busybox","WorkingDir":"/data","Labels":{"ddocker.data":"set:/data:scratch","ddocker.node":"n1"%s},"HostConfig":{%s}}`, labels, host)
}

// runScratch starts nb, and changes its file. It returns the source of the bind.
func (w dataWorld) runScratch(labels, host string) string {
	w.Helper()
	w.n1.Create("nb", scratchBody(labels, host))
	w.post("start")
	return w.change(w.n1)
}

// change checks that nb runs with a fresh layer, and writes to that.
func (w dataWorld) change(h *apitest.Host) (source string) {
	w.Helper()
	source = w.wantRunning(h)
	if err := os.WriteFile(filepath.Join(source, "f"), []byte("changed"), 0o644); err != nil {
		w.Fatal(err)
	}
	return source
}

func (w dataWorld) wantLayers(h *apitest.Host, want int) {
	w.Helper()
	time.Sleep(time.Second)
	root, err := h.API.Cfg.DatasetStore.Root(w.Context())
	if layers, _ := os.ReadDir(filepath.Join(root, "scratch")); err != nil || len(layers) != want {
		w.Errorf("%s has the layers %v, want %d: %v", h.ID, layers, want, err)
	}
}

func TestAScratchLayerLastsForOneRun(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.n1.Twin.SetListLag(5 * time.Second)
		source := w.runScratch("", "")
		w.n1.Want(http.StatusNotModified, "", wire.Post, "/containers/nb/start", "")
		time.Sleep(3 * time.Minute)
		if text, err := os.ReadFile(filepath.Join(source, "f")); string(text) != "changed" {
			t.Errorf("the running container has %q: %v", text, err)
		}

		w.post("restart")
		w.change(w.n1)
		w.wantLayers(w.n1, 1)

		w.CopyFile("nb", "/out")
		w.post("stop")
		w.wantLayers(w.n1, 0)
		w.n1.Want(http.StatusOK, "mine", wire.Get, "/containers/nb/archive?path=/out/.", "")
		w.n1.Want(http.StatusConflict, "only while the container runs", wire.Get, "/containers/nb/archive?path=/data/f", "")
		if w.n1.Docker.Start(w.Context(), w.Placement("nb").Container) == nil {
			t.Error("plain docker has started the container without a layer")
		}

		w.post("start")
		w.change(w.n1)
		w.n1.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?force=1", "")
		w.wantLayers(w.n1, 0)
	})
}

func TestAScratchMountMovesWithoutItsChanges(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.runScratch("", "")
		askMove(w.World, `{"host":"`+w.spare.API.Cfg.Name+`"}`)
		finishMove(w.World)
		w.wantRunning(w.spare)
		w.wantLayers(w.spare, 1)
		w.wantLayers(w.n1, 0)

		if label := w.n1.Inspect("nb").Config.Labels[protocol.LabelData]; label != "set@1:/data:scratch" {
			t.Errorf("the inspection shows %q", label)
		}
		inspection, err := w.spare.Docker.Inspect(w.Context(), w.Placement("nb").Container)
		if err != nil || string(wire.Field(inspection, "Mounts/*/RW")) != "true" {
			t.Errorf("the bind is not writable: %s, %v", inspection, err)
		}
	})
}

func TestAScratchMountComesBackAfterAReboot(t *testing.T) {
	withData(t, func(w dataWorld) {
		merged, err := filepath.EvalSymlinks(w.runScratch("", `"RestartPolicy":{"Name":"always"}`))
		if err = errors.Join(err, w.n1.Disks.Unmount(filepath.Dir(merged))); err != nil {
			t.Fatal(err)
		}
		w.n1.Twin.Reboot()
		time.Sleep(30 * time.Second)
		w.wantRunning(w.n1)
		w.wantLayers(w.n1, 1)
	})
}

func TestAStartByPlainDockerWithoutALayerIsStopped(t *testing.T) {
	withData(t, func(w dataWorld) {
		link, _ := engine.ParseDataLink(w.runScratch("", ""))
		w.stop()
		end, err := w.n1.Node.DataLinks.Lend(w.Context(), link)
		if err = errors.Join(err, w.n1.Docker.Start(w.Context(), w.Placement("nb").Container)); err != nil {
			t.Fatal(err)
		}
		end()
		w.Settle()
		apitest.WantList(t, "running", apitest.FormatContainers(w.n1.Ps("")))
	})
}

func TestEachScratchMountHasItsOwnLayer(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.runScratch("", "")
		for name, body := range map[string]string{
			"writer": onN1(`"VolumesFrom":["nb"]`),
			"reader": onN1(`"VolumesFrom":["nb:ro"]`),
			"twice":  `{"Image":"busybox","Labels":{"ddocker.data":"set:/data:scratch,set:/again:scratch,set:/plain","ddocker.node":"n1"}}`,
		} {
			w.n1.Create(name, body)
			w.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
		}
		if w.Placement("reader").HasScratch() {
			t.Error("--volumes-from with :ro gives a writable mount")
		}
		w.wantLayers(w.n1, 4)
	})
}

func TestAHostDeletesOnlyIdleLayersWhenItLeaves(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.runScratch("", "")
		store := w.n1.API.Cfg.DatasetStore
		left := engine.DataLink{Placement: "gone", Version: w.id, Layer: "1"}
		root, _ := store.Root(w.Context())
		err := os.MkdirAll(filepath.Join(root, "scratch", left.Name(), "upper"), 0o700)
		if _, undeleted := datasets.DeleteSpare(w.Context(), store, w.n1.Docker, ""); err != nil || undeleted != nil {
			t.Fatal(err, undeleted)
		}
		w.wantLayers(w.n1, 1)
	})
}

func TestAStartWithoutOverlaysNamesTheHostAndTheCause(t *testing.T) {
	withData(t, func(w dataWorld) {
		const words = "host n1 cannot make the scratch layer of dataset set@1: its kernel has no overlayfs"
		w.n1.Disks.RefuseOverlays(errors.New("its kernel has no overlayfs"))
		w.n1.Create("nb", scratchBody("", ""))
		w.n1.Want(http.StatusConflict, words, wire.Post, "/containers/nb/start", "")

		w.n1.Create("fit", scratchBody(`,"ddocker.job":"fit"`, ""))
		time.Sleep(2 * time.Minute)
		w.n1.Want(http.StatusOK, words, wire.Get, protocol.FillPath(protocol.PathWhy, "fit"), "")
		w.wantLayers(w.n1, 0)
	})
}

func TestAJobWithAScratchMountKeepsItsOutputElsewhere(t *testing.T) {
	withData(t, func(w dataWorld) {
		job := func(output string) string {
			return scratchBody(`,"ddocker.job":"nb","ddocker.job.output":"made:`+output+`"`, "")
		}
		for _, output := range []string{"/data", "/data/out", "out"} {
			w.n1.Want(http.StatusBadRequest, "thrown away when the job ends", wire.Post, "/containers/create?name=nb", job(output))
		}

		w.n1.Create("nb", job("/database"))
		time.Sleep(time.Minute)
		w.change(w.n1)
		w.n1.DockerCopy("nb", "/database", "result")
		w.n1.Twin.Exit(w.Placement("nb").Container, 0)
		w.wantLayers(w.n1, 0)
		time.Sleep(time.Minute)
		made := ledger.See(w.n1.Replica, func(l *ledger.Ledger) []*ledger.Dataset {
			return l.SelectDatasets(func(d *ledger.Dataset) bool { return d.Name == "made" && !d.IsPending() })
		})
		if len(made) != 1 {
			t.Error("the output has not been collected")
		}
	})
}
