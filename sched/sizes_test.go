package sched

import (
	"fmt"
	"slices"
	"testing"
)

// hostWithSizes returns a host whose GPUs have these sizes in MiB, and are named like "a0".
func hostWithSizes(name string, sizes ...int64) *Host {
	h := hostWith(name, 0)
	for i, size := range sizes {
		h.GPUs = append(h.GPUs, GPU{UUID: fmt.Sprint(name, i), Model: fmt.Sprint("M", size), Memory: size << 20, Sharing: SharingWatched})
	}
	return h
}

func TestARequestGetsTheSmallestGPUsThatWillDo(t *testing.T) {
	const titan, rtx3090, rtx4090, a100 = 12288, 24576, 24564, 81920
	gpus := func(n int, w GPURequest) Request { return Request{GPUs: slices.Repeat([]GPURequest{w}, n)} }
	with := func(h *Host, change func(*Host)) *Host { change(h); return h }
	holds := func(g Grant) func(*Host) { return func(h *Host) { h.Held.Add(&g) } }
	share := gpus(1, GPURequest{Share: 4 << 30})

	for name, c := range map[string]struct {
		hosts []*Host
		r     Request
		want  string
	}{
		"before the host with fewer GPUs": {[]*Host{hostWithSizes("a", a100), hostWithSizes("b", titan, titan)}, gpus(1, GPURequest{}), "[b0]"},
		"one class is equal":              {[]*Host{hostWithSizes("a", rtx4090, rtx4090), hostWithSizes("b", rtx3090)}, gpus(1, GPURequest{}), "[b0]"},
		"in a mixed host":                 {[]*Host{hostWithSizes("a", a100, titan, rtx3090)}, gpus(1, GPURequest{}), "[a1]"},
		"two in a mixed host":             {[]*Host{hostWithSizes("a", a100, titan, rtx3090)}, gpus(2, GPURequest{}), "[a1 a2]"},
		"enough memory":                   {[]*Host{hostWithSizes("a", a100, titan, rtx3090)}, gpus(1, GPURequest{Memory: 20 << 30}), "[a2]"},
		"a model":                         {[]*Host{hostWithSizes("a", titan, a100)}, gpus(1, GPURequest{Model: "M81920"}), "[a1]"},
		"the small one is taken": {
			[]*Host{with(hostWithSizes("a", titan, a100), holds(Grant{GPUs: []string{"a0"}})), hostWithSizes("b", rtx3090, rtx3090)}, gpus(1, GPURequest{}), "[b0]",
		},
		"the small one cannot run the image": {
			[]*Host{with(hostWithSizes("a", titan, a100, rtx3090), func(h *Host) { h.GPUs[0].Traits.Arch = "6.1" })}, *needs("NVIDIA_REQUIRE_ARCH=arch>=7.5"), "[a2]",
		},
		"a share": {[]*Host{hostWithSizes("a", a100), hostWithSizes("b", rtx3090, titan)}, share, "[b1]"},
		"a share joins others first": {
			[]*Host{hostWithSizes("a", titan), with(hostWithSizes("b", titan, a100), holds(Grant{GPUs: []string{"b1"}, Share: Share{4 << 30, a100 << 20}}))}, share, "[b1]",
		},
		"in old logs": {[]*Host{with(hostWithSizes("a", a100, titan), func(h *Host) { h.IgnoresSizes = true })}, gpus(1, GPURequest{}), "[a0]"},
	} {
		best, noFit := Pick(c.hosts, nil, &c.r, 1)
		if noFit != nil {
			t.Fatalf("%s: %v", name, noFit)
		}
		if grant, _, _ := Allocate(best[0], &c.r, 1, nil); fmt.Sprint(grant.GPUs) != c.want {
			t.Errorf("%s: got %v, want %s", name, grant.GPUs, c.want)
		}
	}
}
