package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"ddocker/test/lab"
)

// end is a host or a container: the file of its network namespace, and its address.
type end struct{ namespace, address string }

// way leads from a sender to a receiver.
type way [2]end

// command runs a program of this machine in the end's network.
func (e end) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + e.namespace}, args...)...)
}

// readHost returns a file that the lab keeps about a host.
func (c *cluster) readHost(host, file string) (string, error) {
	text, err := os.ReadFile(filepath.Join(c.lab.Dir, host, file))
	return strings.TrimSpace(string(text)), err
}

func (c *cluster) findHost(host string) (end, error) {
	pid, err := c.readHost(host, "init")
	address, err2 := c.readHost(host, "address")
	return end{"/proc/" + pid + "/ns/net", address}, errors.Join(err, err2)
}

// startEnd starts an idle container on a host and a network.
func (c *cluster) startEnd(ctx context.Context, through *site, host, network string) (end, error) {
	name := network + "-" + host
	if _, err := through.launchWith(ctx, name, host, attachTo(network)); err != nil {
		return end{}, err
	}
	it, err := through.ContainerInspect(ctx, name)
	pid, err2 := c.readHost(host, "init")
	if err := errors.Join(err, err2); err != nil {
		return end{}, err
	}
	return end{fmt.Sprintf("/proc/%s/root/proc/%d/ns/net", pid, it.State.Pid), it.NetworkSettings.Networks[network].IPAddress}, nil
}

// stream returns the bits a second that iperf3 receives on one connection, after a second that does not count.
// Without a length it sends just enough to show that the way works.
func (w way) stream(ctx context.Context, length time.Duration) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	from, to := w[0], w[1]
	if err := lab.Poll(ctx, func() error { return from.command(ctx, "busybox", "ping", "-c", "1", "-W", "1", to.address).Run() }); err != nil {
		return 0, fmt.Errorf("ping %s: %w", to.address, err)
	}
	server := to.command(ctx, "iperf3", "--server", "--bind", to.address, "--forceflush", "--interval", "0")
	said, err := server.StdoutPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		return 0, err
	}
	defer func() { cancel(); server.Wait() }()
	if _, err := bufio.NewReader(said).ReadString('\n'); err != nil { // it speaks when it listens
		return 0, fmt.Errorf("iperf3 does not listen at %s: %w", to.address, err)
	}
	args := []string{"iperf3", "--json", "--client", to.address, "--omit", "1", "--time", fmt.Sprint(length.Seconds())}
	if length == 0 {
		args = append(args[:4], "--bytes", "8M")
	}
	out, err := from.command(ctx, args...).Output()
	var result struct {
		End struct {
			Received struct {
				Rate float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		}
	}
	if err := errors.Join(err, json.Unmarshal(out, &result)); err != nil || result.End.Received.Rate == 0 {
		return 0, fmt.Errorf("iperf3 to %s: %v: %s", to.address, err, out[max(0, len(out)-300):])
	}
	return result.End.Received.Rate, nil
}
