package blackbox

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
	"ddocker/settings"
)

// leaveStopped runs a container with plain docker, and lets it end.
func leaveStopped(w *apitest.World, name, fields string) {
	w.Helper()
	h := w.Hosts[0]
	if status, reply, err := h.Docker.Create(w.Context(), name, "", []byte(`{"Image":"busybox",`+fields+`}`)); status != http.StatusCreated {
		w.Fatalf("%s, %v", reply, err)
	}
	if err := h.Docker.Start(w.Context(), name); err != nil {
		w.Fatal(err)
	}
	h.Twin.Exit(name, 0)
	w.Settle()
}

func requestGPUs(fields string) string {
	return `"HostConfig":{"DeviceRequests":[{"Capabilities":[["gpu"]],` + fields + `}]}`
}

func TestAnUnmanagedContainerDoesNotStartOnAnotherUsersGPU(t *testing.T) {
	for name, fields := range map[string]string{
		"index":    requestGPUs(`"DeviceIDs":["0"]`),
		"UUID":     requestGPUs(`"DeviceIDs":["GPU-n1"]`),
		"count":    requestGPUs(`"Count":1`),
		"all":      requestGPUs(`"Count":-1`),
		"variable": `"Env":["NVIDIA_VISIBLE_DEVICES=0"],"HostConfig":{"Runtime":"nvidia"}`,
		"CDI":      `"HostConfig":{"DeviceRequests":[{"Driver":"cdi","DeviceIDs":["nvidia.com/gpu=GPU-n1"]}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				h := w.Hosts[1]
				switch name {
				case "variable":
					w.InstallRuntimes()
				case "CDI":
					w.Hosts[0].Twin.SetToolkit(enginetest.CDI)
				}
				w.SetLimits(settings.Limit{GPUs: new(8.0)})
				leaveStopped(w, "old", fields)
				w.RunAs("carol", "plain", apitest.Busybox)
				w.RunAs("bob", "new", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},`+requestGPUs(`"DeviceIDs":["0"],"Options":{"share":"2g"}`)+`}`)
				w.As("alice", ledger.Admin)
				h.Want(http.StatusConflict, "GPU 0 of host n1, which another user holds", wire.Post, "/containers/old/start", "")
				h.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to=carol&kind=container&names=old", "")
				h.Want(http.StatusConflict, "another user holds", wire.Post, "/containers/old/restart", "")
				h.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to=bob&kind=container&names=old", "")
				h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
			})
		})
	}
}

func TestAnUnmanagedContainerTakesAGPUThatHasJustBecomeFree(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{GPUs: new(8.0)})
		leaveStopped(w, "old", requestGPUs(`"DeviceIDs":["0"]`))
		w.RunAs("bob", "new", apitest.BodyWithGPUs(2, "", ""))
		w.As("alice", ledger.Admin)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/new/kill", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
		h.Create("next", apitest.BodyWithGPUs(1, "", ""))
		if got := w.Placement("next").Grant.GPUs; !slices.Equal(got, []string{"GPU-n1b"}) {
			t.Errorf("the next container has %q", got)
		}
	})
}

func TestAnOutdatedListDoesNotFreeTheGPUOfAnUnmanagedContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{GPUs: new(8.0)})
		leaveStopped(w, "old", requestGPUs(`"DeviceIDs":["0"]`))

		// A reconciliation lists the stopped container, and reports only after its start.
		if err := h.Node.Images.Naming.Acquire(w.Context()); err != nil {
			t.Fatal(err)
		}
		h.Node.Kick()
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
		h.Node.Images.Naming.Release()
		synctest.Wait()

		h.Create("next", apitest.BodyWithGPUs(1, "", ""))
		if got := w.Placement("next").Grant.GPUs; !slices.Equal(got, []string{"GPU-n1b"}) {
			t.Errorf("the next container has %q", got)
		}
	})
}
