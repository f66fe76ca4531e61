package engine_test

import (
	"context"
	"fmt"

	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// The engine here lives in memory. An agent has engine.Config{Host: "unix:///var/run/docker.sock"}.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	twin := enginetest.New(enginetest.Config{NCPU: 8, Memory: 32 << 30})
	twin.AddImage("busybox:latest")
	pipe := enginetest.Listen()
	ended := make(chan error)
	go func() { ended <- twin.Serve(ctx, pipe) }()

	e, err := engine.New(engine.Config{Dial: pipe.Dial})
	if err != nil {
		panic(err)
	}
	capacity, err := e.Capacity(ctx)
	fmt.Println(len(capacity.Cores), "cores,", capacity.Memory>>30, "GiB", err)

	// The body is that of Docker's own API, here in version 1.41.
	body := `{"Image": "busybox", "Cmd": ["sleep", "1000"], "HostConfig": {"CpusetCpus": "2,3", "Memory": 1073741824}}`
	status, _, err := e.Create(ctx, "web", "1.41", []byte(body))
	fmt.Println(status, err)

	containers, err := e.Containers(ctx)
	for _, c := range containers {
		fmt.Println(c.Name, "has the cores", c.Cores, "and", c.Memory>>20, "MiB", err)
	}
	stop()
	<-ended
	// Output:
	// 8 cores, 32 GiB <nil>
	// 201 <nil>
	// web has the cores [2 3] and 1024 MiB <nil>
}
