package main

import (
	"fmt"
	"time"

	"ddocker/sched"
)

// picks measures how long the choice among simulated hosts takes, and how that grows with their
// number.
func (b *bench) picks() {
	whole, shared, large := newPicker(1_000, 0), newPicker(1_000, 2<<30), newPicker(10_000, 0)
	const repeats = 101
	for range repeats {
		whole.pick()
		shared.pick()
	}
	for range repeats {
		large.pick()
	}
	b.report("choose among 1,000 hosts", whole.took.median(), "%.2f ms", whole.took.String())
	b.report("  among 10,000 hosts", large.took.median(), "%.2f ms", large.took.String())
	b.ratio("  a share among 1,000 hosts with shares ÷ a whole GPU among 1,000 without", shared.took, whole.took, 1.2)
}

// picker requests two cores, memory, a port, and a GPU that only some hosts have.
type picker struct {
	hosts   []*sched.Host
	loads   map[string]sched.Load
	request *sched.Request
	took    sample
}

// newPicker returns a picker among n hosts. With a share, the request and all containers ask for that much of a GPU.
func newPicker(n int, share int64) *picker {
	p := &picker{loads: map[string]sched.Load{}, request: &sched.Request{
		MilliCPU: 2 * sched.Core, Memory: 4 << 30,
		GPUs: []sched.GPURequest{{Model: "TITAN Xp", Share: share}}, Ports: []sched.PortRequest{{Proto: "tcp"}},
	}}
	for i := range n {
		h := simulated(i, share)
		p.hosts, p.loads[h.ID] = append(p.hosts, h), sched.Load{CPU: i * 7 % 100, Memory: i * 13 % 100}
	}
	return p
}

func (p *picker) pick() {
	began := time.Now()
	hosts, noFit := sched.Pick(p.hosts, func(id string) sched.Load { return p.loads[id] }, p.request, 5)
	p.took.add(time.Since(began))
	if noFit != nil || len(hosts) != 5 {
		panic(fmt.Sprintf("pick among %d hosts: %v", len(p.hosts), noFit))
	}
}

// simulated returns a host with 16 cores, some of them held. Two of three hosts have GPUs.
func simulated(i int, share int64) *sched.Host {
	h := &sched.Host{
		ID: fmt.Sprintf("%032x", i), Name: fmt.Sprintf("h%d", i), Memory: 64 << 30,
		Buffer: sched.Buffer{Cores: 1, Memory: 1 << 30},
	}
	for c := range 16 {
		h.Cores = h.Cores.Union(sched.CPUs(c))
	}
	for c := range 8 {
		h.Topology.Physical = append(h.Topology.Physical, sched.CPUs(2*c, 2*c+1))
	}
	h.Topology.Nodes = []sched.CPUSet{h.Cores.First(8), h.Cores.Minus(h.Cores.First(8))}
	far := [4][4]int{{0, 4, 6, 6}, {4, 0, 6, 6}, {6, 6, 0, 4}, {6, 6, 4, 0}}
	for g := range i % 3 * 2 {
		c := sched.GPU{
			UUID: fmt.Sprintf("GPU-%08x-0000-0000-0000-%012x", i, g), Index: fmt.Sprint(g), Model: "NVIDIA TITAN Xp",
			Memory: 12 << 30, Near: h.Topology.Nodes[g/2], Far: far[g][:i%3*2], Sharing: sched.SharingWatched,
		}
		if i%5 == 0 && g == 3 {
			c.Unavailable = sched.BusyWithProcess("python (pid 312, alice)")
		}
		h.GPUs = append(h.GPUs, c)
	}
	for held := range i % 8 {
		g := sched.Grant{
			Cores: sched.CPUs(2*held, 2*held+1), Memory: 4 << 30,
			Ports: []sched.Binding{{Host: uint16(25000 + held), Container: 80, Proto: "tcp"}},
		}
		if held < len(h.GPUs) {
			g.GPUs, g.Share = []string{h.GPUs[held].UUID}, sched.Share{Bytes: share, Total: h.GPUs[held].Memory}
		}
		h.Held.Add(&g)
	}
	return h
}
