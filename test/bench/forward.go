package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"ddocker/test/lab"
)

// forward measures ports that "ddocker forward" brings from another host. The first byte is compared
// with the same port as the holder publishes it, the speed with docker cp of the same file.
func (b *bench) forward(ctx context.Context, c *cluster) error {
	relayed := int64(b.size(1024, 1)) << 20
	far, serve := side{c.entry(), "served"}, sleeper(c.far())
	serve.Cmd = []string{"sh", "-c", fmt.Sprintf("dd if=/dev/zero of=/big bs=1M count=%d conv=fsync; "+
		"nc -ll -p 81 -e dd if=/big bs=64k & nc -ll -p 80 -e echo", relayed>>20)}
	serve.ExposedPorts = nat.PortSet{"80/tcp": {}}
	published := &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": {{HostPort: relayedPort}}}}
	if _, err := far.ContainerCreate(ctx, serve, published, nil, nil, far.container); err != nil {
		return err
	}
	direct, err := c.address(c.far())
	if err = errors.Join(err, far.ContainerStart(ctx, far.container, container.StartOptions{})); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := lab.Poll(waiting, func() error { return fetched(direct, 1) }); err != nil {
		return err
	}
	client := exec.CommandContext(ctx, b.bin, "-H", far.socket, "forward", far.container, "0:80", "0:81")
	out, err := client.StdoutPipe()
	if err = errors.Join(err, client.Start()); err != nil {
		return err
	}
	defer client.Wait()
	defer client.Process.Kill()
	var small, big string
	if _, err := fmt.Fscan(out, &small, &big); err != nil {
		return fmt.Errorf("read the addresses of ddocker forward: %w", err)
	}
	against := func(n int, url string, bytes int64, other func() error) (ours, theirs sample, err error) {
		return turns(far, side{}, n, func(s side) error {
			if s != far {
				return other()
			}
			return fetched(strings.Split(url, "/")[2], bytes)
		})
	}
	ours, theirs, err := against(30*b.n, small, 1, func() error { return fetched(direct, 1) })
	if err != nil {
		return err
	}
	b.report("forwarded port: first byte through a non-holder, over a direct connection", ours.median()-theirs.median(), "%.2f ms",
		fmt.Sprintf("%s − %s", ours, theirs))

	pids, err := c.processes()
	if err != nil {
		return err
	}
	growth := sample{unit: "MB"}
	for _, pid := range []string{fmt.Sprint(client.Process.Pid), pids[1], pids[2]} {
		before, err := memory(pid, "VmRSS")
		err = errors.Join(err, forgetPeak(pid), fetched(strings.Split(big, "/")[2], relayed))
		peak, fault := memory(pid, "VmHWM")
		if err = errors.Join(err, fault); err != nil {
			return err
		}
		growth.values = append(growth.values, float64(peak-before)/1e6)
	}
	b.report("forwarded port: memory that 1 GB adds to client, non-holder or holder, the most", growth.quantile(1), "%.1f MB", growth.String())

	if ours, theirs, err = against(b.few(), big, relayed, func() error { return far.docker(ctx, nil, "cp", far.container+":/big", "-") }); err != nil {
		return err
	}
	b.faster("forwarded port: 1 GB ÷ docker cp to /dev/null, both through a non-holder", relayed, ours, theirs, 0.8)
	return nil
}
