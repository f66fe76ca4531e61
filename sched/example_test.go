package sched_test

import (
	"fmt"

	"ddocker/sched"
)

func ExampleFit() {
	host := &sched.Host{
		Name:   "gpu1",
		Cores:  sched.CPUs(0, 1, 2, 3),
		Memory: 16 << 30,
		GPUs:   []sched.GPU{{UUID: "GPU-1", Model: "NVIDIA TITAN Xp"}},
	}
	for _, r := range []sched.Request{
		{MilliCPU: 2 * sched.Core, Memory: 8 << 30},
		{GPUs: []sched.GPURequest{{Model: "TITAN Xp"}, {Model: "TITAN Xp"}}},
	} {
		if shortage, ok := sched.Fit(host, &r); ok {
			fmt.Printf("%s: fits\n", &r)
		} else {
			fmt.Printf("%s: %s\n", &r, shortage)
		}
	}
	// Output:
	// 2 cores, 8 GiB: fits
	// 2× TITAN Xp: gpu1 has only 1× TITAN Xp in all
}

func ExamplePick() {
	hosts := []*sched.Host{
		{Name: "gpu1", Cores: sched.CPUs(0, 1, 2, 3), GPUs: []sched.GPU{{UUID: "GPU-1", Model: "NVIDIA TITAN Xp"}}},
		{Name: "cpu1", Cores: sched.CPUs(0, 1, 2, 3)},
	}

	// The host without GPUs comes first: gpu1 stays free for requests that need its GPU.
	r := sched.Request{MilliCPU: 3 * sched.Core}
	best, _ := sched.Pick(hosts, nil, &r, 5)
	for _, h := range best {
		fmt.Println(h.Name)
	}

	grant, _, _ := sched.Allocate(best[0], &r, 25000, nil)
	best[0].Held.Add(grant)
	fmt.Println("cores", grant.Cores)

	r.MilliCPU = 8 * sched.Core
	_, noFit := sched.Pick(hosts, nil, &r, 5)
	fmt.Println(noFit)
	// Output:
	// cpu1
	// gpu1
	// cores 0-2
	// no host has 8 cores free: cpu1 has only 4 cores in all, gpu1 has only 4 cores in all
}
