package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"ddocker/test/lab"

	"github.com/docker/docker/api/types/container"
)

// crowd measures what an agent costs as the cluster grows: whole agents with three containers each,
// beside engines in memory.
func (b *bench) crowd(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp(b.dir, "crowd")
	if err != nil {
		return err
	}
	l, err := newLoopback(ctx, b.bin, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.stop()) }()
	var cpus []sample
	made := 0
	for _, hosts := range []int{3, b.size(b.hosts, 4)} {
		if err := l.grow(hosts); err != nil {
			return err
		}
		var creates, lists sample
		for ; made < 3*hosts; made++ {
			docker, began := l.agents[made%hosts], time.Now()
			c, err := docker.ContainerCreate(ctx, &container.Config{Image: busybox, Cmd: []string{"sleep", "9999"}},
				&container.HostConfig{Resources: container.Resources{NanoCPUs: 1e8}}, nil, nil, "")
			if err != nil {
				return err
			}
			creates.add(time.Since(began))
			if err := docker.ContainerStart(ctx, c.ID, container.StartOptions{}); err != nil {
				return err
			}
		}
		var pids []string
		for _, cmd := range l.running {
			pids = append(pids, strconv.Itoa(cmd.Process.Pid))
		}
		idle, err := b.atRest(ctx, pids)
		if err != nil {
			return err
		}
		cpus = append(cpus, idle.cpu)
		var first sample // by a node that has no connections to the others
		for _, agent := range l.agents[max(0, hosts-b.n):] {
			for _, times := range []*sample{&first, &lists} {
				began := time.Now()
				list, err := agent.ContainerList(ctx, container.ListOptions{All: true})
				if err != nil || len(list) != made {
					return fmt.Errorf("%s lists %d of %d containers: %v", agent.name, len(list), made, err)
				}
				times.add(time.Since(began))
			}
		}
		if hosts == 3 {
			continue // only the yardstick for the CPU
		}
		b.report(fmt.Sprintf("%d agents: CPU of one core at rest, a host", hosts), idle.cpu.median(), "%.2f %%", idle.cpu.String())
		b.ratio("  the same ÷ a host of 3", idle.cpu, cpus[0], 1.2)
		b.report("  resident memory", idle.resident.median(), "%.0f MB", idle.resident.String())
		b.report("  create", creates.median(), "%.0f ms", creates.String())
		b.report("  docker ps -a", lists.median(), "%.0f ms", lists.String())
		b.report("  the first docker ps -a of a node", first.median(), "%.0f ms", first.String())
	}
	if err := l.separateAgents(); err != nil {
		return err
	}
	var led, created sample
	for range max(1, b.n/7) {
		if err := b.starve(ctx, l, &led, &created); err != nil {
			return err
		}
	}
	b.report("after 40 s of starvation: a leader commits again, the longest", led.quantile(1)/1e3, "%.1f s", led.String())
	b.report("  a new create succeeds behind those that still wait", created.quantile(1)/1e3, "%.1f s", created.String())
	return nil
}

// starve lets the agents run for only a twentieth of the time while each is asked for containers. It
// measures how soon afterwards the log takes a command from a voter, and a create succeeds.
func (b *bench) starve(ctx context.Context, l *loopback, led, created *sample) error {
	var made sync.Map
	create := func(ctx context.Context, through *site) error {
		c, err := through.ContainerCreate(ctx, sleeper(""), nil, nil, nil, "")
		if err == nil {
			made.Store(c.ID, true)
		}
		return err
	}
	var load sync.WaitGroup
	end := time.Now().Add(time.Duration(b.size(40_000, 1200)) * time.Millisecond)
	for i, agent := range l.agents {
		load.Go(func() {
			for time.Now().Before(end) && pause(ctx, time.Second) == nil {
				create(ctx, agent) // it may fail
			}
		})
		load.Go(func() {
			for time.Now().Before(end) && pause(ctx, 100*time.Millisecond) == nil {
				l.running[i].Process.Signal(syscall.SIGSTOP)
				time.Sleep(min(rand.N(4*time.Second), time.Until(end)))
				l.running[i].Process.Signal(syscall.SIGCONT)
			}
		})
	}
	pause(ctx, time.Until(end)) // if ctx has ended, the create fails
	soon, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := lab.Poll(soon, func() error {
		token, err := l.agents[0].ask(soon, http.MethodPost, "/ddocker/tokens", nil) // one entry, and no other host
		if err != nil {
			return err
		}
		return token.Close()
	})
	if led.add(time.Since(end)); err == nil {
		err = lab.Poll(soon, func() error { return create(soon, l.agents[len(l.agents)-1]) })
	}
	created.add(time.Since(end))
	if load.Wait(); err != nil {
		return err
	}
	for id := range made.Range {
		if err := lab.Poll(soon, func() error { _, err := l.agents[0].ContainerInspect(soon, id.(string)); return err }); err != nil {
			return fmt.Errorf("an acknowledged container is lost: %w", err)
		}
	}
	return nil
}
