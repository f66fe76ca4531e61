package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/settings"
)

// lookAt returns the picture after a pause in which the last one has expired.
func lookAt(w *apitest.World, query string) protocol.Now {
	w.Helper()
	time.Sleep(1500 * time.Millisecond)
	return apitest.Read[protocol.Now](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathNow+"?"+query, ""))
}

// runOnA100 runs the container "diary" of carol on the one GPU of n2.
func runOnA100(w *apitest.World) {
	w.PlugGPUs()
	w.As("carol", ledger.Member)
	w.Hosts[0].Create("diary", wantsA100)
	w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
}

const wantsA100 = `{"Image":"busybox","Labels":{"ddocker.node":"n2","ddocker.wait":"","ddocker.time":"8h"},
	"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`

func loadA100(w *apitest.World, percent int) {
	device := apitest.GPU("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80)
	device.Utilization = percent
	w.Hosts[1].Machine.Plug(device)
}

// intercept lets answer see the requests of n1 to other hosts. They go on if it returns nil.
func intercept(w *apitest.World, answer func(node string, r *http.Request) *http.Response) {
	w.Hosts[0].API.Cfg.Peer = func(node string) http.RoundTripper {
		return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if own := answer(node, r); own != nil {
				return own, nil
			}
			return w.Peer(node).RoundTrip(r)
		})
	}
}

func TestNowShowsWhoHoldsAGPUAndItsLastHour(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		runOnA100(w)
		for _, percent := range []int{90, 20} {
			loadA100(w, percent)
			time.Sleep(10 * time.Minute)
		}
		now := lookAt(w, "")
		device, box := now.Hosts[1].GPUs[0], now.Hosts[1].Containers[0]
		if device.State != "held" || device.Container != "diary" || device.Owner != "carol" || device.Until.IsZero() || *device.Utilization != 20 || box.State != "running" {
			w.Errorf("got %+v and %+v", device, box)
		}
		if h := device.Hour; len(h) != 60 || !bytes.Equal([]byte{h[37], h[41], h[47], h[51], h[59]}, []byte{protocol.NoReading, 90, 90, 20, 20}) {
			w.Errorf("its hour is %v", h)
		}
		if same := lookAt(w, "since="+now.Stamp); !same.Partial || len(same.Hosts) > 0 || same.Queue != nil {
			w.Errorf("nothing has changed, but got %+v", same)
		}
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/diary?force=1", "")
		if freed := lookAt(w, "since="+now.Stamp); len(freed.Hosts) != 1 || freed.Hosts[0].GPUs[0].State != "free" {
			w.Errorf("after the removal: %+v", freed)
		}
		w.Add("n3")
		w.Settle()
		for _, since := range []string{now.Stamp, "nonsense", lookAt(w, "").Stamp + "999"} {
			if all := lookAt(w, "since="+since); all.Partial || len(all.Hosts) != 3 || all.Queue == nil {
				w.Errorf("since %s: %+v", since, all)
			}
		}
	})
}

func TestNowShowsEachUserWhatHeMaySee(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		runOnA100(w)
		w.Hosts[0].Create("diary2", wantsA100)
		w.Hosts[1].CreateOutside("outsider")
		w.Settle()
		w.As("bob", ledger.Member)
		open := lookAt(w, "")
		w.WantWords(string(wire.Raw(open)), "diary2", "carol", "outsider")
		w.SetVisibility("own")
		for _, who := range []string{"carol", "bob", "carol"} {
			w.As(who, ledger.Member)
			now := lookAt(w, "since="+open.Stamp)
			text := string(wire.Raw(now))
			if now.Partial || len(now.Queue) != 1 || now.Hosts[1].GPUs[0].State != "held" || strings.Contains(text, "outsider") {
				w.Errorf("%s sees %s", who, text)
			}
			for _, word := range []string{"diary", "carol", "Until", "waiting"} {
				if strings.Contains(text, word) != (who == "carol") {
					w.Errorf("%q: %s sees %s", word, who, text)
				}
			}
		}
	})
}

func TestNowAsksOnceForAllAndLargeClustersInTurns(t *testing.T) {
	apitest.InWorld(t, 20, func(w *apitest.World) {
		var all, last atomic.Int64
		intercept(w, func(node string, _ *http.Request) *http.Response {
			if all.Add(1); node == "id-n9" {
				last.Add(1)
			}
			return nil
		})
		var looking sync.WaitGroup
		for i := range 10 {
			looking.Go(func() {
				w.AsCaller(fleet.Caller{Name: fmt.Sprint("user", i), Role: ledger.Member}, wire.Get, protocol.PathNow, "")
			})
		}
		if looking.Wait(); all.Load() != 19 {
			w.Errorf("%d questions to 19 hosts", all.Load())
		}
		for range 10 {
			lookAt(w, "")
		}
		if all, last := all.Load()-19, last.Swap(0)-1; all > 160 || last < 5 {
			w.Errorf("ten pictures took %d questions, %d of them to the last host", all, last)
		}
		for range 10 {
			lookAt(w, "watch=n9")
		}
		if time.Sleep(time.Minute); last.Load() != 10 {
			w.Errorf("a watched host was asked %d times for ten pictures", last.Load())
		}
	})
}

func TestNowNamesHostsThatAreHungOrDown(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		runOnA100(w)
		loadA100(w, 70)
		if up := lookAt(w, "").Hosts[1]; *up.GPUs[0].Utilization != 70 || up.Containers[0].State != "running" {
			w.Errorf("the host before its failure: %+v", up)
		}
		w.Hosts[1].Fail()
		w.Hosts[2].Twin.Hang()
		var now protocol.Now
		for range 4 {
			began := time.Now()
			if now = lookAt(w, ""); time.Since(began) > 2*time.Second {
				w.Errorf("a hung engine held up the picture for %s", time.Since(began))
			}
		}
		if down := now.Hosts[1]; down.State != "down" || down.GPUs[0].State != "unknown" || down.GPUs[0].Utilization != nil || down.Containers[0].State != "unknown" {
			w.Errorf("the dead host: %+v", down)
		}
		w.WantWords(now.Hosts[2].Note, "Docker Engine does not answer")
	})
}

func TestNoAnswerNamesWhoUsesAGPUUnderVisibilityOwn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		device := apitest.GPU("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80)
		device.Processes = []gpu.Process{{PID: 312, User: "carol", Command: "diary"}}
		w.Hosts[1].Machine.Plug(device)
		time.Sleep(time.Minute)
		w.SetVisibility("own")
		w.As("bob", ledger.Member)
		w.Hosts[0].Create("next", wantsA100)
		for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
			w.As("bob", role)
			answers := []apitest.Answer{w.Hosts[0].Ask(wire.Post, "/containers/create", strings.Replace(wantsA100, `"ddocker.wait":"",`, "", 1))}
			for _, route := range []string{"now", "queue", "nodes", "nodes/n2", "gpus", "audit"} {
				answers = append(answers, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/"+route, ""))
			}
			if role == ledger.Member {
				answers = append(answers, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/why/next", ""), w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/why", wantsA100))
			}
			for _, got := range answers {
				for _, word := range []string{"carol", "diary", "pid 312"} {
					if strings.Contains(got.Body, word) != (role == ledger.Admin) {
						w.Errorf("%q: %s sees %s", word, role, got.Body)
					}
				}
			}
		}
	})
}

func TestNowShowsAGPUClosedByAnotherHostsClaim(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		lookAt(w, "")
		w.Hosts[0].Machine.Plug(apitest.GPU("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80))
		time.Sleep(3 * time.Minute)
		w.WantWords(lookAt(w, "").Hosts[1].GPUs[0].Reason, "also registered by host n1")
	})
}

func TestNowShowsTheViewersContainersAtOnceInALargeCluster(t *testing.T) {
	const hosts, used = 50, 20
	apitest.InWorld(t, hosts, func(w *apitest.World) {
		var questions, streams atomic.Int64
		intercept(w, func(_ string, r *http.Request) *http.Response {
			if questions.Add(1); strings.HasSuffix(r.URL.Path, local.PathEvents) {
				streams.Add(1)
				context.AfterFunc(r.Context(), func() { streams.Add(-1) })
			}
			return nil
		})
		for i := range used {
			w.Hosts[1].Start(fmt.Sprint("job", i), fmt.Sprint("n", i+2))
		}
		for _, step := range [][2]string{{"stop", "exited"}, {"start", "running"}, {"kill", "exited"}} {
			for range 5 {
				questions.Store(0)
				lookAt(w, "")
			}
			if questions.Load() > 16 || streams.Load() != used {
				w.Errorf("at rest, a picture takes %d questions and %d streams", questions.Load(), streams.Load())
			}
			for i := range used {
				w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, fmt.Sprint("/containers/job", i, "/", step[0]), "")
			}
			if n := strings.Count(string(wire.Raw(lookAt(w, ""))), `"State":"`+step[1]); n != used {
				w.Errorf("after %s, %d containers are %s", step[0], n, step[1])
			}
		}
		if time.Sleep(16 * time.Second); streams.Load() != 0 {
			w.Errorf("no page is open, but %d streams are open", streams.Load())
		}
	})
}

func TestIdlenessThatGoesOnIsNoNewsUntilItIsAReason(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{Idle: 3 * time.Minute})
		h := w.Hosts[0]
		h.Machine.SetUtilization("GPU-n1", 0)
		h.Machine.SetUtilization("GPU-n1b", 0)
		w.RunAs("bob", "brief", apitest.BodyWithGPUs(1, "", `,"AutoRemove":true`))
		w.RunAs("bob", "nb", apitest.BodyWithGPUs(1, "", ""))
		h.Twin.UseCPU("brief", 1)
		var news []string
		stamp := ""
		for range 100 {
			time.Sleep(2300 * time.Millisecond)
			now := apitest.Read[protocol.Now](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathNow+"?since="+stamp, ""))
			if stamp = now.Stamp; len(now.Hosts) == 0 || now.Hosts[0].Name != "n1" {
				continue
			}
			brief, nb := now.Hosts[0].Containers[0].Standing, now.Hosts[0].Containers[1].Standing
			if brief == nil || brief.Exempt != protocol.ExemptAutoRemove || !brief.IdleSince.IsZero() {
				t.Fatalf("the container with --rm has %+v", brief)
			}
			if nb != nil {
				news = append(news, string(wire.Raw(nb)))
			}
		}
		if news = slices.Compact(news); len(news) != 2 || strings.Contains(news[0], "Reasons") || !strings.Contains(news[1], `"Reasons":["asleep"]`) {
			t.Errorf("the standings were %s", news)
		}
	})
}
