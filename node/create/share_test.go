package create_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/node/create"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// The twin has no cgroup v2, so it stands for the hosts that cannot enforce. "make test-shares" has one that can.
func TestSharesAreWatchedWhereTheyCannotBeEnforced(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		h.Machine.Plug(
			gpu.GPU{UUID: "GPU-a", Index: "0", Model: "L4", Memory: 24 << 30, TakesLimits: true},
			gpu.GPU{UUID: "GPU-b", Index: "1", Model: "L4", Memory: 24 << 30, Exclusive: true},
			gpu.GPU{UUID: "GPU-c", Index: "2", Model: "GB10", Memory: 24 << 30, Unified: true},
		)
		time.Sleep(2 * gpus.RegisterEvery)
		registered, _ := h.GPUs.Registered()
		for i, want := range []sched.Sharing{sched.SharingWatched, sched.SharingExclusive, sched.SharingUnified} {
			if registered[i].Sharing != want {
				t.Errorf("%s is %q, want %q", registered[i].UUID, registered[i].Sharing, want)
			}
		}
		commit := func(container, image, body string) []string {
			claim := ledger.Image{Claim: image, Name: image, Owner: "alice", Index: h.Claim(image, image)}
			status, reply, err := h.Images.Commit(h.W.Context(), claim, "", "container="+container, []byte(body))
			config, unread := h.Docker.ImageConfig(h.W.Context(), image)
			if status != host.StatusCreated || err != nil || unread != nil || config.Labels[engine.LabelShareVariables] != "" {
				t.Fatalf("%d %s %v %v %q", status, reply, err, unread, config.Labels)
			}
			return ofShares(config.Env)
		}
		h.Boxed()
		commit("box", "greedy:1", `{"Env":["NVIDIA_GPU_MEMORY_REQUEST=9"]}`)

		p, index := h.From("greedy:1", "nb", sched.Request{GPUs: []sched.GPURequest{{Share: 2 << 30}}})
		const body = `{"Image":"greedy:1","Env":["NVIDIA_GPU_MEMORY_LIMIT=9","NVIDIA_GPU_MEMORY_LIMIT=","NVIDIA_GPU_MEMORY_REQUEST","XLA_PYTHON_CLIENT_PREALLOCATE=true"]}`
		_, reply, err := h.Realize(h.W.Context(), p.ID, index, "", []byte(body))
		if err != nil || !strings.Contains(string(reply), "the GPU share of 2 GiB is watched: ") {
			t.Fatalf("%s %v", reply, err)
		}
		h.Start(nodetest.IDIn(t, reply))
		made, err := h.Docker.Origin(h.W.Context(), "nb")
		if err != nil {
			t.Fatal(err)
		}
		nodetest.WantList(t, "variables", ofShares(made.Env), "DDOCKER_GPU_SHARE_FRACTION=0.052", "DDOCKER_GPU_SHARE_MIB=2048",
			"NVIDIA_GPU_MEMORY_REQUEST", "TF_FORCE_GPU_ALLOW_GROWTH=true", "XLA_PYTHON_CLIENT_MEM_FRACTION=0.052", "XLA_PYTHON_CLIENT_PREALLOCATE=true")
		nodetest.WantList(t, "of a commit", commit("nb", "saved:1", ""), "DDOCKER_GPU_SHARE_FRACTION", "DDOCKER_GPU_SHARE_MIB",
			"NVIDIA_GPU_MEMORY_REQUEST=9", "TF_FORCE_GPU_ALLOW_GROWTH", "XLA_PYTHON_CLIENT_MEM_FRACTION", "XLA_PYTHON_CLIENT_PREALLOCATE=true")

		stopped, err := h.Docker.Details(h.W.Context(), "nb")
		if err != nil {
			t.Fatal(err)
		}
		stopped.Running = false
		for total, want := range map[int64]bool{24 << 30: false, 48 << 30: true} {
			next := *p
			next.Grant.Share.Total = total
			if again, err := h.Creator.CheckSupply(&next, stopped); again != want || err != nil {
				t.Errorf("on a GPU of %d GiB: recreated is %t, %v", total>>30, again, err)
			}
		}
		own, err := h.Creator.CompleteBody([]byte(`{"Image":"greedy:1","Env":["XLA_CLIENT_MEM_FRACTION=.01"]}`), p, sched.CPUSet{}, create.GPUAccess{}, "")
		if err != nil || strings.Contains(string(own), "XLA_PYTHON_CLIENT_MEM_FRACTION") {
			t.Errorf("beside the user's fraction: %s %v", own, err)
		}

		whole := *p
		whole.Request, whole.Grant.Share = nodetest.GPUs(1), sched.Share{}
		again, err := h.Creator.CompleteBody(made.Config, &whole, sched.CPUSet{}, create.GPUAccess{Way: engine.ByRequest}, "")
		var has struct{ Env []string }
		if err != nil || json.Unmarshal(again, &has) != nil {
			t.Fatalf("%s %v", again, err)
		}
		nodetest.WantList(t, "on a whole GPU", ofShares(has.Env), "XLA_PYTHON_CLIENT_PREALLOCATE=true")
	}, "GPU-a", "GPU-b", "GPU-c")
}

// ofShares returns the variables that matter for shares, sorted.
func ofShares(env []string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(env)), func(v string) bool {
		return !strings.Contains(v, "_GPU_") && !strings.HasPrefix(v, "TF_") && !strings.HasPrefix(v, "XLA_")
	})
}
