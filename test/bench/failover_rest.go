package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/protocol"
	"ddocker/test/lab"
)

// restWithFailover compares the agents' CPU beside containers with failover and beside the same containers without.
func (b *bench) restWithFailover(ctx context.Context, c *cluster) error {
	count := b.size(50, 2)
	without, err := b.restBeside(ctx, c, count, false)
	if err != nil {
		return err
	}
	with, err := b.restBeside(ctx, c, count, true)
	if err != nil {
		return err
	}
	b.ratio("CPU of three agents at rest, 50 containers with failover ÷ without", with, without, 1.1)
	return nil
}

// restBeside returns the share of a core that all agents need together, in several periods.
func (b *bench) restBeside(ctx context.Context, c *cluster, count int, failover bool) (cpu sample, err error) {
	for i := range count {
		config := container.Config{Labels: map[string]string{protocol.LabelFailover: fmt.Sprint(failover), protocol.LabelNode: c.agents[i%3].name}}
		if err := c.entry().run(ctx, fmt.Sprint("idle-", i), "exec sleep 100000", config, container.HostConfig{}); err != nil {
			return cpu, err
		}
	}
	if failover {
		err = c.awaitStandbys(ctx, count)
	}
	if err == nil {
		err = pause(ctx, time.Duration(b.size(10, 0))*time.Second) // until the work after the starts is done
	}
	if err != nil {
		return cpu, err
	}
	cpu.unit = "%"
	for range b.few() {
		began := time.Now()
		before, err := c.agentsCPU()
		if err != nil {
			return cpu, err
		}
		if err := pause(ctx, time.Duration(b.size(20_000, 100))*time.Millisecond); err != nil {
			return cpu, err
		}
		after, err := c.agentsCPU()
		if err != nil {
			return cpu, err
		}
		cpu.values = append(cpu.values, 100*float64(after-before)/float64(time.Since(began)))
	}
	return cpu, c.clear(ctx)
}

// awaitStandbys waits until so many containers could fail over.
func (c *cluster) awaitStandbys(ctx context.Context, count int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		protected, err := c.entry().countProtected(ctx)
		if err == nil && protected != count {
			err = fmt.Errorf("%d of %d containers are protected", protected, count)
		}
		return err
	})
}

func (s *site) countProtected(ctx context.Context) (count int, err error) {
	list, err := s.ContainerList(ctx, container.ListOptions{Filters: filters.NewArgs(filters.Arg("label", protocol.LabelFailover))})
	if err != nil {
		return 0, err
	}
	for _, one := range list {
		var is struct {
			Ddocker struct{ Failover protocol.Failover }
		}
		_, raw, err := s.ContainerInspectWithRaw(ctx, one.ID, false)
		if err == nil {
			err = json.Unmarshal(raw, &is)
		}
		if err != nil {
			return 0, err
		}
		if is.Ddocker.Failover.State == protocol.FailoverProtected {
			count++
		}
	}
	return count, nil
}
