package metrics_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// afterTenMinutes plays in a cluster in which bob has held both GPUs of n1 for ten minutes, while
// carol has waited for one of them. Only one of the two reports its utilization.
func afterTenMinutes(t *testing.T, play func(w *apitest.World)) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.PlugGPUs()
		read := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		read.Utilization, read.Power, read.Used = 80, 250500, 1024
		w.Hosts[0].Machine.Plug(read, apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12))
		const body = `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.wait":""},
			"HostConfig":{"DeviceRequests":[{"Count":%d,"Capabilities":[["gpu"]],"Options":{"model":"titan xp"}}]}}`
		w.As("bob", "member")
		w.Hosts[0].Create("train", fmt.Sprintf(body, 2))
		w.As("carol", "member")
		w.Hosts[0].Create("eval", fmt.Sprintf(body, 1))
		var meters sync.WaitGroup
		w.Cleanup(meters.Wait)
		for _, h := range w.Hosts {
			meters.Go(func() { h.API.Cfg.Usage.Run(w.Context()) })
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		play(w)
	})
}

func wantUsage(w *apitest.World, query string, want ...string) {
	w.Helper()
	answer := apitest.Read[protocol.Usage](w, w.Hosts[2].Want(http.StatusOK, "", wire.Get, "/ddocker/usage?"+query, ""))
	var got []string
	for _, r := range answer.Rows {
		got = append(got, fmt.Sprintf("%s: %.0f %.0f %.0f %.0f %.0f", r.User+r.Host+r.Model+r.Day, r.Held/60, r.Measured/60, r.Worked/60, r.Waited/60, r.Free/60))
	}
	for _, m := range answer.Missing {
		got = append(got, m.Host+" "+m.Why)
	}
	apitest.WantList(w.T, query, got, want...)
}

func TestUsageAddsUpTheHostsAndNamesTheMissing(t *testing.T) {
	afterTenMinutes(t, func(w *apitest.World) {
		wantUsage(w, "", "bob: 20 10 8 0 0", "carol: 0 0 0 10 0", ": 0 0 0 0 10")
		wantUsage(w, "by=model", "TITAN Xp: 20 10 8 10 0", "A100-SXM4-80GB: 0 0 0 0 10")
		wantUsage(w, "by=day&since=1h", "2000-01-01: 20 10 8 10 10")
		for _, bad := range []string{"by=colour", "since=soon", "since=1h&until=2h", "since=1h&until=1h", "zone=Berlin"} {
			w.Hosts[2].Want(http.StatusBadRequest, "", wire.Get, "/ddocker/usage?"+bad, "")
		}
		w.Hosts[0].Twin.Hang()
		wantUsage(w, "by=host", "n1: 20 10 8 10 0", "n2: 0 0 0 0 10")
		w.Hosts[0].Fail()
		wantUsage(w, "by=host", "n2: 0 0 0 0 10", "n1 does not answer")
	})
}

func TestHoursAndMetricOfIdlenessAreThoseOfTheContainer(t *testing.T) {
	afterTenMinutes(t, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Machine.SetUtilization("GPU-n1", 0)
		h.Machine.SetUtilization("GPU-n1b", 0)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/train/start", "")
		h.Twin.UseCPU("train", 1)
		time.Sleep(10 * time.Minute)
		const metric = `ddocker_gpu_asleep_seconds{container="train",gpu="0",host="n1",model="TITAN Xp",user="bob",uuid="GPU-n1"} `
		wantMetrics(w, h, nil, metric+"0\n")
		h.Twin.UseCPU("train", 0)
		time.Sleep(5*time.Minute + 5*time.Second)
		wantMetrics(w, h, nil, metric+"30")
		answer := apitest.Read[protocol.Usage](w, w.Hosts[2].Want(http.StatusOK, "", wire.Get, "/ddocker/usage?user=bob", ""))
		if len(answer.Rows) != 1 || int(answer.Rows[0].Idle/60+0.5) != 10 {
			w.Errorf("two GPUs have been idle for five minutes: %+v", answer)
		}
	})
}

func TestUsageNamesFailingAndUnpluggedHosts(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[2].API.Cfg.Peer = func(id string) http.RoundTripper {
			if id == w.Hosts[0].ID {
				return apitest.Deaf{}
			}
			return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
				r.URL.Path = strings.Replace(r.URL.Path, local.PathUsage, "/ddocker/local/unheard-of", 1)
				return w.Peer(id).RoundTrip(r)
			})
		}
		wantUsage(w, "", "n1 does not answer", "n2 cannot report its usage: page not found")
	})
}

func wantMetrics(w *apitest.World, h *apitest.Host, absent []string, present ...string) {
	w.Helper()
	text := h.Want(http.StatusOK, "", wire.Get, "/metrics", "").Body
	w.WantWords(text, present...)
	for _, word := range absent {
		if strings.Contains(text, word) {
			w.Errorf("the metrics have %q:\n%s", word, text)
		}
	}
	if problems, err := promlint.New(strings.NewReader(text)).Lint(); err != nil || len(problems) > 0 {
		w.Error(problems, err)
	}
}

func TestMetricsSayWhoHoldsAndWhoWaits(t *testing.T) {
	afterTenMinutes(t, func(w *apitest.World) {
		w.Hosts[2].Fail()
		w.Hosts[0].API.Cfg.OwnChecks = func() protocol.Checks {
			return protocol.Checks{Names: []string{"disk", "clock"}, Looked: time.Now(), Complaints: []protocol.Complaint{{Check: "disk"}, {Check: "disk", Problem: "private"}}}
		}
		const first = `{container="train",gpu="0",host="n1",model="TITAN Xp",user="bob",uuid="GPU-n1"} `
		wantMetrics(w, w.Hosts[0], []string{"celsius", `ratio{container="train",gpu="1"`, "A100", "private"},
			"ddocker_gpu_held"+first+"1\n", "ddocker_gpu_free"+first+"0\n", "ddocker_gpu_utilization_ratio"+first+"0.8\n",
			"ddocker_gpu_power_watts"+first+"250.5\n", "ddocker_gpu_memory_used_bytes"+first+"1024\n",
			`ddocker_waiting{host="n1",model="TITAN Xp",user="carol"} 1`, `ddocker_node_free_cores{host="n1"} 4`,
			`ddocker_node_up{host="n2"} 1`, `ddocker_node_up{host="n3"} 0`,
			`ddocker_check_failed{check="disk",host="n1"} 1`, `ddocker_check_failed{check="clock",host="n1"} 0`)
		const spare = `ddocker_gpu_free{container="",gpu="0",host="n2",model="A100-SXM4-80GB",user="",uuid="GPU-n2"} `
		wantMetrics(w, w.Hosts[1], []string{`host="n1"`}, spare+"1", `ddocker_node_up{host="n2"} 1`)
		w.Hosts[1].Want(http.StatusOK, `{"targets":["id-n3:7000"],"labels":{"instance":"n3"}}`, wire.Get, "/ddocker/metrics/hosts", "")
		w.As("alice", "admin")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n2/drain", "")
		wantMetrics(w, w.Hosts[1], nil, spare+"0", `ddocker_node_drained{host="n2"} 1`, `ddocker_node_disk_full{host="n2"} 0`)
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n2/activate", "")
		w.Hosts[1].Disks.SetFull(true)
		time.Sleep(10 * time.Second)
		wantMetrics(w, w.Hosts[1], nil, spare+"0", `ddocker_node_disk_full{host="n2"} 1`, `ddocker_node_free_disk_bytes{host="n2",path=`)
	})
}

func TestOthersStayHiddenWhereUsersSeeOnlyTheirOwn(t *testing.T) {
	afterTenMinutes(t, func(w *apitest.World) {
		w.SetVisibility("own")
		wantUsage(w, "viewer=bob", "(others): 20 10 8 0 0", "carol: 0 0 0 10 0", ": 0 0 0 0 10")
		w.Hosts[2].Want(http.StatusForbidden, "carol may not see", wire.Get, "/ddocker/usage?user=bob", "")
		wantMetrics(w, w.Hosts[0], []string{"bob", "train"}, `user="(others)"`, "carol")
		w.As("bob", "member")
		wantMetrics(w, w.Hosts[0], []string{"carol"}, "train")
	})
}
