package api_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
)

// A host makes a trial container to find out how its engine gives GPUs to containers. Clients must
// not see it.
func TestTrialOfAnEngineIsInNoListAndNoEvent(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, other := w.Hosts[0], w.Hosts[1]
		e := other.Watch("")
		h.Twin.SetLatency(enginetest.Start, 3*time.Second)
		h.Machine.Plug(gpu.GPU{UUID: "GPU-n1", Model: "TITAN Xp", Index: "0", NUMA: gpu.Unread})
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if images := len(h.Images("{}")); len(h.Twin.Trials()) != 1 || len(h.ContainerNames()) != 0 || images != 1 {
			t.Errorf("during the trial %q, ps shows %q, and there are %d images", h.Twin.Trials(), h.ContainerNames(), images)
		}
		time.Sleep(10 * time.Second)
		if len(h.Twin.Trials()) != 0 {
			t.Errorf("after the trial there still is %q", h.Twin.Trials())
		}
		other.Start("web", "n1")
		apitest.WantList(t, "events", e.NewEvents(), "create web on n1", "start web on n1")
		e.Close()
		if n := w.Host(h.ID); len(n.ContainerNames()) != 1 {
			t.Errorf("ps shows %q", n.ContainerNames())
		}
	})
}

// Images and commits pass labels on. The label of trials must not hide, free or remove a container
// that got it in this way.
func TestLabelOfTrialsHidesNothingElse(t *testing.T) {
	for _, mark := range []string{"1", "ABCDEFGHIJKLMNOPQRSTUVWXYZ"} { // the second has the form of a trial's own
		apitest.InWorld(t, 1, func(w *apitest.World) {
			h := w.Hosts[0]
			h.Machine.Plug(gpu.GPU{UUID: "GPU-n1", Model: "TITAN Xp", Index: "0", NUMA: gpu.Unread})
			time.Sleep(20 * time.Second)
			h.Create("web", `{"Image":"busybox","Labels":{"`+engine.LabelTrial+`":"`+mark+`"}}`)
			h.Want(http.StatusCreated, "", wire.Post, "/v1.41/commit?container=web&repo=marked", "")
			body := `{"Image":"marked","HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`
			h.Create("ddocker-probe-"+mark, body)
			if status, reply, err := h.Docker.Create(w.Context(), "theirs", "", []byte(`{"Image":"marked"}`)); status != http.StatusCreated || err != nil {
				t.Fatalf("docker create: %d %s %v", status, reply, err)
			}
			for range 2 {
				time.Sleep(2 * time.Minute)
				apitest.WantList(t, "ps", h.ContainerNames(), "ddocker-probe-"+mark, "theirs", "web")
				if images := len(h.Images("{}")); images != 2 {
					t.Errorf("there are %d images", images)
				}
				if made := h.Ask(wire.Post, "/v1.41/containers/create?name=other", body); made.Status == http.StatusCreated {
					t.Errorf("the GPU is granted twice: %s", made.Body)
				}
				h.Twin.Restart() // which makes the host try the engine again
			}
		})
	}
}
