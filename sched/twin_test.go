package sched

import (
	"slices"
	"testing"
)

// assign is the reference for the rule about GPUs: it tries every way to give each request its own
// free GPU.
func assign(h *Host, requests []GPURequest, used []bool) bool {
	if len(requests) == 0 {
		return true
	}
	for i, g := range h.GPUs {
		if used[i] || !g.Unavailable.IsZero() || h.Held.HasGPU(g.UUID) || !requests[0].takes(&g) {
			continue
		}
		used[i] = true
		if assign(h, requests[1:], used) {
			return true
		}
		used[i] = false
	}
	return false
}

// The test covers every host with up to three GPUs of two models, any of them held, and every list
// of up to three requests.
func TestFitGrantsGPUsExactlyWhereSomeAssignmentExists(t *testing.T) {
	for size := range 4 {
		for models := range 1 << size {
			for held := range 1 << size {
				everyRequest(t, gpuHost(size, models, held), nil, 3)
			}
		}
	}
}

func gpuHost(size, models, held int) *Host {
	h := &Host{Name: "h", Cores: CPUs(0)}
	for i := range size {
		g := GPU{UUID: string(rune('a' + i)), Model: []string{"NVIDIA TITAN Xp", "Quadro"}[models>>i&1]}
		h.GPUs = append(h.GPUs, g)
		if held>>i&1 == 1 {
			h.Held.Add(&Grant{GPUs: []string{g.UUID}})
		}
	}
	return h
}

func everyRequest(t *testing.T, h *Host, requests []GPURequest, more int) {
	t.Helper()
	want := assign(h, requests, make([]bool, len(h.GPUs)))
	g, shortage, ok := Allocate(h, &Request{GPUs: requests}, 1, nil)
	if ok != want || ok && !covers(h, g.GPUs, requests) {
		t.Fatalf("%v of %v, held %v: got %+v (%s), an assignment exists: %v", requests, h.GPUs, h.Held.gpus, g, shortage, want)
	}
	for _, w := range requesting() {
		if more > 0 {
			everyRequest(t, h, append(slices.Clone(requests), w), more-1)
		}
	}
}

// covers reports whether the granted GPUs are distinct and free, and satisfy all requests.
func covers(h *Host, granted []string, requests []GPURequest) bool {
	only := &Host{}
	for _, g := range h.GPUs {
		if slices.Contains(granted, g.UUID) && g.Unavailable.IsZero() && !h.Held.HasGPU(g.UUID) {
			only.GPUs = append(only.GPUs, g)
		}
	}
	return len(granted) == len(requests) && len(only.GPUs) == len(granted) && assign(only, requests, make([]bool, len(granted)))
}

func requesting() []GPURequest {
	return []GPURequest{{}, {Model: "titan xp"}, {Model: "NVIDIA Quadro"}, {UUID: "a"}, {UUID: "b"}, {UUID: "c", Model: "ignored"}, {UUID: "x"}}
}

// pinnable is the reference for the rule about cores: it tries every set of free cores.
func pinnable(h *Host, n int) bool {
	free := h.Shared().List()
	for mask := range 1 << len(free) {
		var set []int
		for i, c := range free {
			if mask>>i&1 == 1 {
				set = append(set, c)
			}
		}
		left := len(free) - len(set)
		if len(set) == n && bearable(h, left, h.Held.Sharers, h.Held.MilliCPU) {
			return true
		}
	}
	return false
}

// bearable reports whether this many shared cores are enough for the sharers and their quotas.
func bearable(h *Host, cores, sharers int, quota int64) bool {
	return quota <= int64(cores-h.Buffer.Cores)*Core && (sharers == 0 || cores > 0)
}

// The test covers every host with up to four cores, with all combinations of pinned, shared and
// reserved cores.
func TestFitGrantsCoresExactlyWhereTheTwinFindsThem(t *testing.T) {
	for size := range 5 {
		for pinned := range 1 << size {
			for buffer := range 3 {
				for _, quotas := range [][]int64{nil, {0}, {500}, {500, 700}, {2500}} {
					everyCPURequest(t, crowded(size, pinned, buffer, quotas))
				}
			}
		}
	}
}

func crowded(size, pinned, buffer int, quotas []int64) *Host {
	h := &Host{Name: "h", Cores: CPUs(upTo(size)...), Buffer: Buffer{Cores: buffer}}
	for c := range size {
		if pinned>>c&1 == 1 {
			h.Held.Add(&Grant{Cores: CPUs(c)})
		}
	}
	for _, q := range quotas {
		h.Held.Add(&Grant{MilliCPU: q})
	}
	return h
}

func everyCPURequest(t *testing.T, h *Host) {
	t.Helper()
	for n := 1; n <= 4; n++ {
		r := Request{MilliCPU: int64(n) * Core}
		if shortage, ok := Fit(h, &r); ok != pinnable(h, n) {
			t.Fatalf("%d cores of %s, held %s, %d sharers with %d, %d kept: %v (%s)",
				n, h.Cores, h.Held.Cores, h.Held.Sharers, h.Held.MilliCPU, h.Buffer.Cores, ok, shortage)
		}
	}
	shared := h.Shared().Count()
	for _, q := range []int64{1, 500, 1300, 2500} {
		want := bearable(h, shared, h.Held.Sharers+1, h.Held.MilliCPU+q)
		if shortage, ok := Fit(h, &Request{MilliCPU: q}); ok != want {
			t.Fatalf("a quota of %d beside %d on %d cores, %d kept: %v (%s)", q, h.Held.MilliCPU, shared, h.Buffer.Cores, ok, shortage)
		}
	}
	if _, ok := Fit(h, &Request{}); ok != (shared > 0) {
		t.Fatalf("to share %d cores without a limit: %v", shared, ok)
	}
}
