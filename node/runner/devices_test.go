package runner_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/nodetest"
	"ddocker/node/runner"
)

// numbered gives the host's only GPU the devices of a driver whose nvidia-uvm has this major number.
func numbered(h *nodetest.Host, uvm string) {
	g := nodetest.GPU("GPU-a", 0)
	g.Node, g.Numbers = "/dev/nvidia0", []string{"195:0", "195:255", uvm + ":0"}
	h.Machine.Plug(g)
}

func deviceRules(h *nodetest.Host, id string) []string {
	h.W.Helper()
	var in struct {
		HostConfig struct{ DeviceCgroupRules []string }
	}
	text, err := h.Docker.Inspect(h.W.Context(), id)
	if err != nil || json.Unmarshal(text, &in) != nil {
		h.W.Fatalf("inspect: %s %v", text, err)
	}
	return in.HostConfig.DeviceCgroupRules
}

func TestDeviceRulesFollowTheDriverAndStayApartFromTheUsers(t *testing.T) {
	for asked, own := range map[string][]string{
		`null`:              nil,
		`["c 195:255 rwm"]`: {"c 195:255 rwm"},
		`["c 10:200 mrw"]`:  {"c 10:200 rwm"},
	} {
		resting(t, func(h *nodetest.Host) {
			numbered(h, "511")
			p, index := h.Reserve("train", nodetest.GPUs(1))
			_, reply, err := h.Realize(h.W.Context(), p.ID, index, "", fmt.Appendf(nil, `{"Image":"busybox","HostConfig":{"DeviceCgroupRules":%s}}`, asked))
			if err != nil {
				t.Fatal(err)
			}
			id := nodetest.IDIn(t, reply)
			for _, start := range []struct {
				uvm   string
				again bool
			}{{"511", false}, {"508", true}, {"508", false}} {
				numbered(h, start.uvm)
				now := begun(h, id)
				if now != id != start.again {
					t.Errorf("%s, %+v: container %s starts as %s", asked, start, id, now)
				}
				id = now
				rules := deviceRules(h, id)
				nodetest.WantList(t, "rules", rules, append(own, "c 195:0 mrw", "c 195:255 mrw", "c "+start.uvm+":0 mrw")...)
				nodetest.WantList(t, "rules in inspect", engine.WithoutGrantRules(rules), own...)
				stop(h, id)
			}
		}, "GPU-a")
	}
}

func TestAContainerWithoutRulesIsNotRecreatedForThem(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		_, id := h.Create("train", nodetest.GPUs(1))
		numbered(h, "511")
		if now := begun(h, id); now != id {
			t.Errorf("container %s starts as %s", id, now)
		}
	}, "GPU-a")
}

func TestNothingStartsOnAGPUThatCannotCompute(t *testing.T) {
	resting(t, func(h *nodetest.Host) {
		_, id := h.Create("train", nodetest.GPUs(1))
		g := nodetest.GPU("GPU-a", 0)
		g.Unavailable, g.Fault = gpu.NoUVM, gpu.FaultNoUVM
		h.Machine.Plug(g)
		h.WantUnavailable(5*time.Second, "GPU-a: withheld: "+gpu.NoUVM)
		_, err := begin(h, id)
		nodetest.WantRefusal(t, err, ledger.Busy, "nvidia-uvm is not loaded")
		h.Plug("GPU-a")
		h.WantUnavailable(5 * time.Second)
		g.Unavailable, g.Fault = "Xid 48", gpu.FaultNeedsReset
		h.Machine.Plug(g)
		_, err = begin(h, id)
		nodetest.WantRefusal(t, err, ledger.Busy, "its GPU 0 is withheld: Xid 48")
		h.Plug("GPU-a")
		begun(h, id)
	}, "GPU-a")
}

// After a power cut the devices have new numbers, and the cluster may have no leader yet.
func TestAStartWithoutALeaderChecksItsGPUs(t *testing.T) {
	for name, spoil := range map[string]func(*nodetest.Host){
		"new numbers": func(h *nodetest.Host) { numbered(h, "508") },
		"no nvidia-uvm": func(h *nodetest.Host) {
			g := nodetest.GPU("GPU-a", 0)
			g.Unavailable, g.Fault = gpu.NoUVM, gpu.FaultNoUVM
			h.Machine.Plug(g)
		},
	} {
		resting(t, func(h *nodetest.Host) {
			numbered(h, "511")
			p, id := h.Create("train", nodetest.GPUs(1))
			stop(h, begun(h, id))
			rests(h, p)
			h.Replica.Cut(true)
			spoil(h)
			if _, err := begin(h, id); err == nil {
				t.Fatalf("%s: it starts", name)
			}
			numbered(h, "511")
			begun(h, id)
			h.Replica.Cut(false)
		}, "GPU-a")
	}
}

func TestAGPUIsFreedInTimeAlthoughTheEngineListsItsContainerLate(t *testing.T) {
	for _, lag := range []time.Duration{1500 * time.Millisecond, 8 * time.Second, 25 * time.Second} {
		resting(t, func(h *nodetest.Host) {
			p, id := h.Create("train", nodetest.GPUs(1))
			begun(h, id)
			time.Sleep(3 * time.Minute)
			h.Twin.SetListLag(lag)
			stop(h, id)
			time.Sleep(runner.RestAfter - time.Second)
			if h.W.Placement(p.ID).Rests() {
				t.Errorf("lag %v: it rests too soon", lag)
			}
			h.W.Within(max(lag-runner.RestAfter, 0)+3*time.Second, "train rests", func() bool { return h.W.Placement(p.ID).Rests() })
		}, "GPU-a")
	}
}
