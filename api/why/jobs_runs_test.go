package why_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

func TestAJobSaysWhatItsMembersHaveRunWith(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.PlugGPUs()
		w.Hosts[1].AddDataset("mnist", "alice", map[string]string{"a": "1"})
		w.Settle()
		imageID := h.ImageID("busybox")
		h.Create("fit", member("fit", `,"ddocker.node":"n2","ddocker.data":"mnist:/data"`, `,"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}`))
		time.Sleep(time.Minute)
		w.Hosts[1].Twin.Exit("fit", 0)
		time.Sleep(time.Minute)
		w.Hosts[1].Fail()

		if got := h.Want(http.StatusOK, "", wire.Get, protocol.PathJobs+"/fit", "").Body; strings.Contains(got, `"Run"`) {
			t.Errorf("unasked, the job is %s", got)
		}
		job := apitest.Read[protocol.Job](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathJobs+"/fit?"+protocol.QueryRuns+"=1", ""))
		run := job.Members[0].Run
		hasImage := strings.HasPrefix(run.Image, "busybox") && run.ImageID == imageID
		hasInput := slices.Equal(run.Inputs, []protocol.RecordInput{{Dataset: "mnist@1", Path: "/data"}})
		if !hasImage || !hasInput || run.Host != "n2" || !slices.Equal(run.GPUs, []string{"NVIDIA A100-SXM4-80GB"}) || !run.Submitted.Equal(job.Created) {
			t.Errorf("the run is %+v", run)
		}
	})
}

func TestTheChangesOfAMembersFilesComeThroughAnotherHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("fit", member("fit", `,"ddocker.node":"n2"`, ""))
		time.Sleep(time.Minute)
		time.AfterFunc(time.Second, func() { w.Hosts[1].Twin.Exit("fit", 0) })
		got := h.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathFileChanges, "fit")+"?path=/out&follow=1", "{}")
		if got.Header.Get("Content-Type") != "application/x-tar" {
			t.Errorf("the answer has %v", got.Header)
		}
	})
}
