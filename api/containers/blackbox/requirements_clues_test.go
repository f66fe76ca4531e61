package blackbox

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const (
	torchImage = "pytorch/pytorch:2.15.0-cuda13.2-cudnn9-runtime"
	torchFile  = "usr/local/lib/python3.12/dist-packages/torch/version.py"
	needs13    = "n1 has CUDA 12.2 (driver 535.183.01), but the image needs CUDA 13 or later"
)

// withGPU returns the body of a create for one GPU.
func withGPU(image string) string { return `{"Image":"` + image + `","HostConfig":{` + oneGPU + `}}` }

// wantTooNew checks that an image is refused for its version of CUDA, which the clue tells.
func wantTooNew(w *apitest.World, image, clue string) {
	w.Helper()
	said := w.Hosts[0].Ask(wire.Post, "/containers/create", withGPU(image))
	w.WantWords(said.Body, needs13, "says so in "+clue, "such as pytorch/pytorch:2.14.0-cuda12.6-cudnn9-runtime")
}

func TestATagKeepsAnImageAndItsOffspringOffOldDrivers(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		installDrivers(w)
		h := w.Hosts[0]
		id := h.Twin.AddImage(torchImage)
		w.Settle()
		h.Want(http.StatusCreated, "", wire.Post, "/images/"+torchImage+"/tag?repo=pytorch", "")
		plain := h.Create("plain", `{"Image":"pytorch","Cmd":["sh"],"Env":["constraint:node==n1"]}`)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?repo=mine&container="+plain, "")
		w.Settle()

		for _, image := range []string{torchImage, id, "pytorch", "mine"} {
			wantTooNew(w, image, "its tag")
		}

		w.Hosts[1].Machine.SetDriver("580.95.05", "13.0")
		time.Sleep(time.Minute)
		h.Create("train", withGPU("mine"))
		apitest.WantList(t, "hosts", []string{w.Placement("train").Node}, "id-n2")
	})
}

func TestTheInstalledPyTorchDecidesWhichDriverAnImageNeeds(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		installDrivers(w)
		holder := w.Hosts[1]
		holder.Twin.AddFile("new:latest", torchFile, []byte("debug = False\ncuda: Optional[str] = '13.0'\n"))
		holder.Twin.AddFile("downgraded:cuda13", torchFile, []byte("cuda = '12.9'\n"))
		w.Settle()

		wantTooNew(w, "new", "its PyTorch")
		apitest.WantList(t, "containers", w.Hosts[0].ContainerNames())
		w.Hosts[0].Create("one", withGPU("downgraded:cuda13"))
		w.Hosts[0].Create("two", withGPU("downgraded:cuda13"))
	})
}

func TestAnImageThatCannotBeReadGetsNoGPUUnchecked(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		installDrivers(w)
		h, holder := w.Hosts[0], w.Hosts[1]
		holder.Twin.AddFile("new:latest", torchFile, []byte("cuda = '13.0'\n"))
		w.Settle()

		holder.Twin.RefuseWith(http.StatusInternalServerError, func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, "/history") {
				return "input/output error"
			}
			return ""
		})
		said := h.Ask(wire.Post, "/containers/create", withGPU("new"))
		w.WantWords(said.Body, "cannot tell which GPU driver image new needs", "input/output error", "-e NVIDIA_DISABLE_REQUIRE=1")
		apitest.WantList(t, "containers", h.ContainerNames())
		h.Create("unchecked", `{"Image":"new","Env":["NVIDIA_DISABLE_REQUIRE=1"],"HostConfig":{`+oneGPU+`}}`)

		holder.Twin.RefuseIf(func(*http.Request) string { return "" })
		wantTooNew(w, "new", "its PyTorch")
	})
}

func TestAColleaguesTagDoesNotKeepAnImageFromRunning(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		installDrivers(w)
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, "/images/busybox/tag?repo=joke&tag=cuda13", "")
		if said := h.Ask(wire.Post, "/containers/create", withGPU("joke:cuda13")); !strings.Contains(said.Body, "needs CUDA 13") {
			t.Errorf("bob's own create got %+v", said)
		}

		w.As("carol", ledger.Member)
		h.Create("train", withGPU("busybox"))
	})
}

func TestATagDoesNotCountForTheBaseOfItsImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		installDrivers(w)
		h := w.Hosts[0]
		h.Build("t=torch:cu130", "FROM busybox\nENV PYTORCH_VERSION=2.15.0\n")
		h.Build("t=mine", "FROM torch:cu130\nENV PROJECT=mine\n")
		w.Settle()

		wantTooNew(w, "mine", "its tag")
		h.Create("train", withGPU("busybox"))
	})
}
