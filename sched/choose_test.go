package sched

import (
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// drawMachine draws a host with up to two NUMA nodes and different GPUs, some of them held or
// unavailable.
func drawMachine(t *rapid.T, most int) *Host {
	h := &Host{Name: "h", Cores: CPUs(upTo(8)...)}
	told := rapid.Bool().Draw(t, "told")
	if told {
		h.Topology = Topology{
			Nodes:    []CPUSet{CPUs(0, 1, 4, 5), CPUs(2, 3, 6, 7)},
			Physical: []CPUSet{CPUs(0, 4), CPUs(1, 5), CPUs(2, 6), CPUs(3, 7)},
		}
	}
	n := rapid.IntRange(0, most).Draw(t, "cards")
	for i := range n {
		g := rapid.SampledFrom([]GPU{
			{Model: "NVIDIA TITAN Xp", Memory: 12}, {Model: "NVIDIA A100-SXM4-80GB", Memory: 80},
			{Model: "NVIDIA A100-SXM4-40GB", Memory: 40}, {Model: "NVIDIA A100-SXM4-80GB MIG 3g.40gb", Profile: "3g.40gb", Memory: 40},
		}).Draw(t, "card")
		g.UUID, g.Index = string(rune('a'+i)), string(rune('0'+i))
		if told {
			g.Near = h.Topology.Nodes[rapid.IntRange(0, 1).Draw(t, "node")]
			g.Far = make([]int, n)
		}
		if rapid.IntRange(0, 5).Draw(t, "state") == 0 {
			g.Unavailable = ParseUnavailability("lost")
		} else if rapid.IntRange(0, 5).Draw(t, "state") == 0 {
			h.Held.Add(&Grant{GPUs: []string{g.UUID}})
		}
		h.GPUs = append(h.GPUs, g)
	}
	for i := range n {
		for j := range i {
			if told {
				far := rapid.SampledFrom([]int{0, 1, 1, 2, 4, 6, 6, 99}).Draw(t, "far")
				h.GPUs[i].Far[j], h.GPUs[j].Far[i] = far, far
			}
		}
	}
	return h
}

func drawRequests(t *rapid.T, most int) []GPURequest {
	return rapid.SliceOfN(rapid.SampledFrom([]GPURequest{
		{}, {}, {Model: "A100"}, {Model: "titan xp"}, {Memory: 40}, {Memory: 80}, {Model: "A100", Memory: 41}, {Profile: "3g.40gb"},
		{Index: "0"}, {Index: "2"}, {UUID: "b"}, {UUID: "x"},
	}), 0, most).Draw(t, "wishes")
}

func TestFitSaysYesExactlyWhereSomeAssignmentOfAnySortExists(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, r := drawMachine(t, 6), Request{GPUs: drawRequests(t, 4)}
		r.AllGPUs = rapid.IntRange(0, 9).Draw(t, "all") == 0
		want := assign(h, r.GPUs, make([]bool, len(h.GPUs)))
		if r.AllGPUs {
			want = len(h.GPUs) > 0 && h.FreeGPUs("") == len(h.GPUs)
		}
		g, shortage, ok := Allocate(h, &r, 1, nil)
		if ok != want {
			t.Fatalf("%s of %+v: %v (%s), an assignment exists: %v", &r, h.GPUs, ok, shortage, want)
		}
		switch {
		case !ok:
			explained(t, h, &r, shortage)
		case r.AllGPUs && len(g.GPUs) != len(h.GPUs), !r.AllGPUs && !covers(h, g.GPUs, r.GPUs):
			t.Fatalf("%s of %+v got %v", &r, h.GPUs, g.GPUs)
		}
	})
}

// explained checks that a refusal is true.
func explained(t *rapid.T, h *Host, r *Request, shortage Shortage) {
	t.Helper()
	empty := &Host{GPUs: slices.Clone(h.GPUs)}
	for i := range empty.GPUs {
		empty.GPUs[i].Unavailable = Unavailability{}
	}
	ever := r.AllGPUs && len(h.GPUs) > 0 || !r.AllGPUs && assign(empty, r.GPUs, make([]bool, len(h.GPUs)))
	if ever != (shortage.Kind == NoGPU) || shortage.Need <= shortage.Free || shortage.Free < 0 || shortage.Host != "h" {
		t.Fatalf("%s of %+v, held %v: %+v; on the host if it were empty: %v", r, h.GPUs, h.Held.gpus, shortage, ever)
	}
	if shortage.Why != "" && !slices.ContainsFunc(h.GPUs, func(g GPU) bool { return !g.Unavailable.IsZero() }) {
		t.Fatalf("no GPU is unavailable, but the refusal names one: %+v", shortage)
	}
}

// costOf returns the cost of a set of GPUs beside pinned cores, computed from the definition.
func costOf(h *Host, set []int, cores CPUSet) (cost, loss int) {
	for i, c := range set {
		for _, d := range set[:i] {
			cost += h.distance(c, d)
		}
		if near := h.GPUs[c].Near; cores.Count() > 0 && near.Count() > 0 && !near.Intersects(cores) {
			cost += away
		}
		for d := range h.GPUs {
			if d != c && h.free(&h.GPUs[d]) {
				loss += farthest - h.distance(c, d)
			}
		}
	}
	return cost, loss
}

// best tries every set of GPUs with every way to pin the cores.
func best(h *Host, r *Request, ways []pin) (set []int, cost, loss int) {
	cost = math.MaxInt
	for mask := range 1 << len(h.GPUs) {
		var try []int
		var uuids []string
		for i := range h.GPUs {
			if mask>>i&1 == 1 {
				try, uuids = append(try, i), append(uuids, h.GPUs[i].UUID)
			}
		}
		if !covers(h, uuids, r.GPUs) {
			continue
		}
		for _, way := range ways {
			c, l := costOf(h, try, way.cores)
			if c < cost || c == cost && (l < loss || l == loss && slices.Compare(try, set) < 0) {
				set, cost, loss = try, c, l
			}
		}
	}
	return set, cost, loss
}

// The reference for Allot's choice is a search through every set of GPUs and every NUMA node.
func TestAllotChoosesTheGPUsThatLieClosest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, r := drawMachine(t, 7), Request{GPUs: drawRequests(t, 4), MilliCPU: rapid.SampledFrom([]int64{0, 500, 1000, 2000, 3000}).Draw(t, "cpu")}
		if pinned := rapid.IntRange(0, 3).Draw(t, "held cores"); pinned > 0 {
			h.Held.Add(&Grant{Cores: CPUs(upTo(2 * pinned)[pinned:]...)})
		}
		ways := []pin{{}}
		if n := r.Pinned(); n > 0 {
			ways = h.pins(h.Shared(), n)
		}
		g, _, ok := Allocate(h, &r, 1, nil)
		if !ok || len(r.GPUs) == 0 {
			return
		}
		var set []int
		for i := range h.GPUs {
			if slices.Contains(g.GPUs, h.GPUs[i].UUID) {
				set = append(set, i)
			}
		}
		want, wantCost, wantLoss := best(h, &r, ways)
		if cost, loss := costOf(h, set, g.Cores); cost != wantCost || loss != wantLoss || len(ways) == 1 && !slices.Equal(set, want) {
			t.Fatalf("%s: %v for %d and %d beside %s; best is %v for %d and %d, of %+v", &r, set, cost, loss, g.Cores, want, wantCost, wantLoss, h.GPUs)
		}
	})
}

// lowest returns the GPUs that Allot chose before it knew distances: the most specific requests
// choose first, and each takes the first GPU that is left.
func lowest(h *Host, requests []GPURequest) (uuids []string) {
	for _, narrow := range []func(*GPURequest) bool{
		func(w *GPURequest) bool { return w.UUID != "" },
		func(w *GPURequest) bool { return w.UUID == "" && w.Model != "" },
		func(w *GPURequest) bool { return w.UUID == "" && w.Model == "" },
	} {
		for i := range requests {
			for j := range h.GPUs {
				g := &h.GPUs[j]
				if narrow(&requests[i]) && requests[i].takes(g) && h.free(g) && !slices.Contains(uuids, g.UUID) {
					uuids = append(uuids, g.UUID)
					break
				}
			}
		}
	}
	slices.Sort(uuids)
	return uuids
}

// An earlier version granted the same GPUs, perhaps in another order.
func TestWhereNothingIsToldOfGPUsTheLowestAreGranted(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := &Host{Name: "h", Cores: CPUs(0), GPUs: drawGPUs(t)}
		for _, g := range h.GPUs {
			if rapid.IntRange(0, 3).Draw(t, "held") == 0 {
				h.Held.Add(&Grant{GPUs: []string{g.UUID}})
			}
		}
		r := Request{GPUs: rapid.SliceOfN(rapid.SampledFrom(requesting()), 0, 4).Draw(t, "wishes")}
		if g, _, ok := Allocate(h, &r, 1, nil); ok && !slices.Equal(g.GPUs, lowest(h, r.GPUs)) {
			t.Fatalf("%s of %+v, held %v: got %v, want %v", &r, h.GPUs, h.Held.gpus, g.GPUs, lowest(h, r.GPUs))
		}
	})
}

// far8 returns the distances of eight GPUs: pairs are connected by NVLink, and two pairs belong to
// each socket.
func far8(i int) (far []int) {
	for j := range 8 {
		switch {
		case i == j:
			far = append(far, 0)
		case i/2 == j/2:
			far = append(far, 1)
		case i/4 == j/4:
			far = append(far, 4)
		default:
			far = append(far, 6)
		}
	}
	return far
}

// dual returns a host with two sockets. Each has four physical cores with two threads each, and
// four GPUs.
func dual() *Host {
	h := &Host{Name: "h", Cores: CPUs(upTo(16)...)}
	h.Topology.Nodes = []CPUSet{CPUs(0, 1, 2, 3, 8, 9, 10, 11), CPUs(4, 5, 6, 7, 12, 13, 14, 15)}
	for i := range 8 {
		h.Topology.Physical = append(h.Topology.Physical, CPUs(i, i+8))
		h.GPUs = append(h.GPUs, GPU{UUID: string(rune('a' + i)), Model: "TITAN Xp", Near: h.Topology.Nodes[i/4], Far: far8(i)})
	}
	return h
}

func TestGPUsAreGrantedNearOneAnotherAndTheCores(t *testing.T) {
	n := func(n int) []GPURequest { return make([]GPURequest, n) }
	for name, c := range map[string]struct {
		held  string // GPUs
		cores CPUSet // pinned
		r     Request
		want  string // GPUs, and cores
	}{
		"a pair":                     {"", CPUSet{}, Request{GPUs: n(2)}, "ab "},
		"a whole pair":               {"a", CPUSet{}, Request{GPUs: n(2)}, "cd "},
		"one of a broken pair":       {"d", CPUSet{}, Request{GPUs: n(1)}, "c "},
		"one where more are held":    {"efg", CPUSet{}, Request{GPUs: n(1)}, "h "},
		"a socket":                   {"a", CPUSet{}, Request{GPUs: n(4)}, "efgh "},
		"two pairs of a socket":      {"", CPUSet{}, Request{GPUs: n(4)}, "abcd "},
		"across the sockets":         {"aceg", CPUSet{}, Request{GPUs: n(3)}, "bdf "},
		"cores beside the cards":     {"abcd", CPUSet{}, Request{GPUs: n(1), MilliCPU: 2 * Core}, "e 4,12"},
		"cards beside the cores":     {"", CPUs(0, 8, 1, 9, 2, 10, 3), Request{GPUs: n(2), MilliCPU: 4 * Core}, "ef 4-5,12-13"},
		"a pair is worth the way":    {"acegh", CPUs(4), Request{GPUs: []GPURequest{{UUID: "b"}, {}}, MilliCPU: 2 * Core}, "bd 0,8"},
		"these very cores":           {"", CPUSet{}, Request{GPUs: n(2), Cores: CPUs(5)}, "ef 5"},
		"a socket that is told of":   {"", CPUSet{}, Request{GPUs: []GPURequest{{Index: ""}, {UUID: "h"}}, MilliCPU: Core}, "gh 4"},
		"more cores than one socket": {"", CPUSet{}, Request{GPUs: n(1), MilliCPU: 10 * Core}, "a 0-4,8-12"},
	} {
		h := dual()
		h.Held.Add(&Grant{GPUs: strings.Split(c.held, ""), Cores: c.cores})
		g, shortage, ok := Allocate(h, &c.r, 1, nil)
		if !ok {
			t.Errorf("%s: %s", name, shortage)
		} else if got := strings.Join(g.GPUs, "") + " " + g.Cores.String(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// Three GPUs are close together, but each of them is even closer to a GPU that is far from all
// others. So growing from any single GPU does not find the best set.
func TestTheBestGPUsAreFoundWhereEachTemptsToAnother(t *testing.T) {
	h := &Host{Name: "h", Cores: CPUs(0)}
	for i := range 6 {
		g := GPU{UUID: string(rune('a' + i)), Far: make([]int, 6)}
		for j := range 6 {
			switch {
			case i == j:
			case i/2 == j/2:
				g.Far[j] = 1
			case i%2+j%2 == 0:
				g.Far[j] = 2
			default:
				g.Far[j] = 6
			}
		}
		h.GPUs = append(h.GPUs, g)
	}
	g, _, _ := Allocate(h, &Request{GPUs: make([]GPURequest, 3)}, 1, nil)
	if g == nil || !slices.Equal(g.GPUs, []string{"a", "c", "e"}) {
		t.Errorf("got %+v", g)
	}
}

// If there are too many sets to try, the choice is at least as good as growing from the best GPU.
func TestTheChoiceAmongVeryManyGPUsIsBoundedAndComplete(t *testing.T) {
	h := &Host{Name: "h", Cores: CPUs(0)}
	for i := range 56 {
		g := GPU{UUID: string(rune('A' + i)), Model: "A100 MIG 1g.10gb", Profile: "1g.10gb"}
		for j := range 56 {
			g.Far = append(g.Far, min(6, (i^j)/7))
		}
		h.GPUs = append(h.GPUs, g)
	}
	r := Request{GPUs: slices.Repeat([]GPURequest{{Profile: "1g.10gb"}}, 20)}
	choice := newChoice(h, r.GPUs)
	set, _ := choice.beside(CPUSet{}, mostSteps)
	cost, _ := costOf(h, set, CPUSet{})
	for seed := range 56 {
		grown := newChoice(h, r.GPUs)
		grown.weigh(CPUSet{})
		grown.score = math.MaxInt
		grown.grow(seed)
		if other, _ := costOf(h, grown.set, CPUSet{}); other < cost || len(set) != 20 {
			t.Errorf("growing from GPU %d costs %d; the choice of %d GPUs costs %d", seed, other, len(set), cost)
		}
	}
}

func BenchmarkAllot(b *testing.B) {
	for _, n := range []int{1, 2, 4} {
		h, r := dual(), Request{MilliCPU: 4 * Core, GPUs: make([]GPURequest, n)}
		b.Run(r.String(), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Allocate(h, &r, 25000, nil)
			}
		})
	}
}
