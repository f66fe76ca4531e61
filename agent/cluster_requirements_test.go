package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/gpu"
)

// cudaImage needs CUDA 12.8, or a Tesla with driver 535.
const cudaImage = "cuda:12.8"

// install gives the machine a driver, and a GPU of each brand.
func (h *member) install(driver, cuda string, brands ...string) {
	var uuids []string
	for i := range brands {
		uuids = append(uuids, fmt.Sprintf("GPU-%s-%d", h.name, i))
	}
	h.twin.SetGPUs(uuids...)
	var gpus []gpu.GPU
	for i, brand := range brands {
		gpus = append(gpus, gpu.GPU{UUID: uuids[i], Model: "TITAN Xp", Index: fmt.Sprint(i), Brand: brand, NUMA: gpu.Unread})
	}
	h.machine.gpus.Set(gpus...)
	h.machine.gpus.SetDriver(driver, cuda)
}

// commitCUDA makes cudaImage on the first machine.
func (w *world) commitCUDA() {
	w.t.Helper()
	h := w.hosts[0]
	id := h.mustRun(wanted{name: "base", on: h.name, env: "NVIDIA_REQUIRE_CUDA=cuda>=12.8 brand=tesla,driver>=535,driver<536"})
	if _, err := h.docker().ContainerCommit(w.soon(), id, container.CommitOptions{Reference: cudaImage}); err != nil {
		w.t.Fatal(err)
	}
}

// wantSaid checks that what was said has all the words.
func (w *world) wantSaid(said any, words ...string) {
	w.t.Helper()
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(said), word) {
			w.t.Errorf("%q is not in: %v", word, said)
		}
	}
}

// get returns the JSON of a route.
func (h *member) get(path string) string {
	var text json.RawMessage
	err := h.ask(http.MethodGet, path, &text)
	return cmp.Or(string(text), fmt.Sprint(err))
}

// halt stops a container, and waits until its place is free.
func (h *member) halt(name string) {
	h.of.t.Helper()
	if err := h.docker().ContainerStop(h.of.soon(), name, container.StopOptions{Timeout: new(0)}); err != nil {
		h.of.t.Fatal(err)
	}
	time.Sleep(15 * time.Second)
}

const (
	oldDriver = "n1 has CUDA 12.2 (driver 535.183.01, brand geforce), but the image needs CUDA 12.8 or later"
	override  = "-e NVIDIA_DISABLE_REQUIRE=1"
)

func TestAnImageGoesWhereTheDriverCanRunIt(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.install("535.183.01", "12.2", "geforce")
		w.hosts[1].install("570.86.10", "12.8", "geforce")
		w.found()
		w.commitCUDA()
		h.mustRun(wanted{name: "first", gpus: 1, image: cudaImage})
		w.wantSaid(w.granted()["first"], "GPU-n2-0")
		w.wantSaid(h.get("/ddocker/why/first"), oldDriver, override)
		w.wantSaid(h.get("/ddocker/nodes"), `"Driver":"535.183.01","CUDA":"12.2"`)
		h.mustRun(wanted{name: "plain", image: cudaImage, on: "n1"})

		_, err := h.create(w.soon(), wanted{name: "full", gpus: 1, image: cudaImage})
		w.wantSaid(err, oldDriver, "n2 has 0× GPU free", override)
		_, err = h.create(w.soon(), wanted{name: "never", gpus: 1, image: cudaImage, on: "n1", wait: true})
		w.wantSaid(err, "no host can run the image", oldDriver, "NVIDIA_REQUIRE_CUDA", override)
		_, err = h.create(w.soon(), wanted{name: "never", gpus: 1, wait: true, env: "NVIDIA_REQUIRE_CUDA=cuda>=13.0"})
		w.wantSaid(err, "no host can run the image", "n2 has CUDA 12.8 (driver 570.86.10), but the image needs CUDA 13.0 or later")

		// The one that waits keeps neither a new container nor one behind it off the host that it cannot use.
		if _, err := h.create(w.soon(), wanted{name: "second", gpus: 1, image: cudaImage, wait: true}); err != nil {
			t.Fatal(err)
		}
		h.mustRun(wanted{name: "anyway", gpus: 1, image: cudaImage, env: "NVIDIA_DISABLE_REQUIRE=1"})
		if _, err := h.create(w.soon(), wanted{name: "behind", gpus: 1, wait: true}); err != nil {
			t.Fatal(err)
		}
		w.wantSaid(h.get("/ddocker/queue"), oldDriver, override)
		w.wantSaid(h.get("/ddocker/why/second"), `"Lacks":"CUDA 12.8 or later"`, "driver 535.183.01", override)
		h.halt("anyway")
		if got := h.running(); !slices.Equal(got, []string{"base", "behind", "first", "plain"}) {
			t.Errorf("running are %q", got)
		}
		h.halt("behind")
		if got := w.granted()["second"]; got != nil {
			t.Errorf("second was granted %q", got)
		}

		h.machine.gpus.SetDriver("570.86.10", "12.8")
		time.Sleep(time.Minute)
		w.wantSaid(w.granted()["second"], "GPU-n1-0")
		w.wantSaid(h.running(), "second")
		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}

func TestAStoppedContainerGetsOnlyGPUsThatCanRunItsImage(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.install("535.183.01", "12.2", "geforce", "tesla", "geforce", "tesla")
		w.found()
		w.commitCUDA()
		start := func() error { return h.docker().ContainerStart(w.soon(), "train", container.StartOptions{}) }
		h.mustRun(wanted{name: "train", gpus: 1, image: cudaImage})
		w.wantSaid(w.granted()["train"], "GPU-n1-1")
		h.halt("train")
		h.mustRun(wanted{name: "one", gpu: "GPU-n1-1"})
		if err := start(); err != nil {
			t.Fatal(err)
		}
		w.wantSaid(w.granted()["train"], "GPU-n1-3")
		h.halt("train")
		h.mustRun(wanted{name: "two", gpu: "GPU-n1-3"})
		w.wantSaid(start(), "has 0× GPU free (2 unavailable: not what the image needs)")
		h.halt("two")
		h.machine.gpus.SetDriver("545.23.08", "12.3")
		time.Sleep(time.Minute)
		w.wantSaid(start(), "driver 545.23.08", "the image needs CUDA 12.8 or later", override)
	})
}
