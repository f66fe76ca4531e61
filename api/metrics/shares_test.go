package metrics_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/gpu"
)

func TestAShareCountsAsItsFractionAndByItsOwnActivity(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.PlugGPUs()
		h, device := w.Hosts[0], apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		device.Utilization = 80
		h.Machine.Plug(device)
		time.Sleep(2 * time.Minute)
		w.Settle()
		const body = `{"Image":"busybox","Labels":{"ddocker.node":"n1"%s},"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]],"Options":{"share":"%s"}}]}}`
		h.Create("notebook", fmt.Sprintf(body, `,"ddocker.account":"carol"`, "3g"))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/notebook/start", "")
		w.RunAs("bob", "train", fmt.Sprintf(body, "", "6g"))
		device.ByProcess, device.Processes = true, []gpu.Process{
			{PID: 1, Container: w.Placement("notebook").Container, Memory: 1000},
			{PID: 2, Container: w.Placement("train").Container, Memory: 2000, Utilization: 80},
		}
		h.Machine.Plug(device)
		var meter sync.WaitGroup
		w.Cleanup(meter.Wait)
		meter.Go(func() { h.API.Cfg.Usage.Run(w.Context()) })
		time.Sleep(20*time.Minute + time.Second)

		labels := func(container, user string) string {
			return fmt.Sprintf(`{container=%q,gpu="0",host="n1",model="TITAN Xp",user=%q,uuid="GPU-n1"} `, container, user)
		}
		wantUsage(w, "user=bob", "bob: 10 10 8 0 0")
		wantMetrics(w, h, nil, "ddocker_gpu_held"+labels("", "(shared)")+"1\n", "ddocker_gpu_asleep_seconds"+labels("", "(shared)")+"0\n",
			"share_used_bytes"+labels("train", "bob")+"2000\n", "share_asleep_seconds"+labels("train", "bob")+"0\n",
			"share_bytes"+labels("notebook", "carol")+"3.221225472e+09\n", "share_asleep_seconds"+labels("notebook", "carol")+"1")

		w.SetVisibility("own")
		w.As("carol", "member")
		wantUsage(w, "", "(others): 10 10 8 0 0", "carol: 5 5 0 0 0", ": 0 0 0 0 5")
		wantMetrics(w, h, []string{"bob", "train", "notebook"}, "share_used_bytes"+labels("", "carol")+"1000\n")

		w.SetVisibility("all")
		device.ByProcess = false
		h.Machine.Plug(device)
		time.Sleep(5 * time.Second)
		wantMetrics(w, h, nil, "share_asleep_seconds"+labels("notebook", "carol")+"0\n")
	})
}
