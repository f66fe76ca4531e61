package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"time"

	"golang.org/x/sync/errgroup"
)

// list measures ps -a with a crowd of containers: in the cluster, where they are spread over
// three hosts, and on one engine that has them all.
func (b *bench) list(ctx context.Context, c *cluster) error {
	if err := c.populate(ctx); err != nil {
		return err
	}
	ours, plain, err := turns(side{c.entry(), ""}, side{c.plain[0], ""}, 3*b.n, func(s side) error {
		program := "docker"
		if s.site == c.entry() {
			program = b.bin
		}
		return lines(ctx, c.crowd, program, "-H", "unix://"+s.socket, "ps", "-a")
	})
	if err != nil {
		return err
	}
	b.ratio("ddocker ps -a, 30 containers on 3 hosts ÷ docker ps -a, one engine", ours, plain, 1.5)
	b.besideSwarm(jobList)
	return b.listFull(ctx, c)
}

// listFull measures docker ps -a with a whole crowd on each of the three hosts.
func (b *bench) listFull(ctx context.Context, c *cluster) error {
	all, some := errgroup.WithContext(ctx)
	all.SetLimit(4)
	for i := range (len(c.agents) - 1) * c.crowd {
		all.Go(func() error {
			_, err := c.entry().launch(some, fmt.Sprintf("more-%d", i), c.agents[i%len(c.agents)].name)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	ours, theirs, err := turns(side{c.entry(), ""}, side{c.plain[0], ""}, 3*b.n, func(s side) error {
		rows := c.crowd
		if s.site == c.entry() {
			rows = len(c.agents) * c.crowd
		}
		return lines(ctx, rows, "docker", "-H", "unix://"+s.socket, "ps", "-a")
	})
	b.ratio(fmt.Sprintf("docker ps -a, 3 hosts × %d containers ÷ one engine with %d", c.crowd, c.crowd), ours, theirs, 3)
	b.onlyGuard()
	return err
}

func timed(s *sample, do func() error) error {
	began := time.Now()
	err := do()
	s.add(time.Since(began))
	return err
}

// lines runs a ps and checks how many rows it prints.
func lines(ctx context.Context, rows int, command ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).Output()
	if err != nil {
		return fmt.Errorf("%v: %w", command, err)
	}
	if n := bytes.Count(out, []byte("\n")); n != rows+1 {
		return fmt.Errorf("%v prints %d lines, not %d:\n%s", command, n, rows+1, out)
	}
	return nil
}
