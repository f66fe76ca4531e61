package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"
)

// busybox is the image that the lab's engines have.
const busybox = "busybox:latest"

// sleeper returns the container that all sides create. An empty host means any host.
func sleeper(host string) *container.Config {
	c := &container.Config{Image: busybox, Cmd: []string{"sleep", "100000"}, Labels: map[string]string{}}
	if host != "" {
		c.Labels["ddocker.node"] = host
	}
	return c
}

// noGrace removes a container at once. Otherwise the engine would wait, because sleep ignores
// SIGTERM as process 1.
var noGrace = container.RemoveOptions{Force: true, RemoveVolumes: true}

// startup has the times of a create and of a start.
type startup struct{ create, start time.Duration }

func (s startup) whole() time.Duration { return s.create + s.start }

// launch creates and starts a container, and returns when it is running.
func (s *site) launch(ctx context.Context, name, host string) (startup, error) {
	return s.launchWith(ctx, name, host, nil)
}

func (s *site) launchWith(ctx context.Context, name, host string, config *container.HostConfig) (took startup, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	made, err := s.ContainerCreate(ctx, sleeper(host), config, nil, nil, name)
	took.create = time.Since(began)
	if err != nil {
		return took, fmt.Errorf("create %s through %s: %w", name, s.name, err)
	}
	began = time.Now()
	err = s.ContainerStart(ctx, made.ID, container.StartOptions{})
	took.start = time.Since(began)
	if err != nil {
		return took, fmt.Errorf("start %s through %s: %w", name, s.name, err)
	}
	return took, nil
}

func (s *site) remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.ContainerRemove(ctx, name, noGrace)
}

// once launches and removes one container.
func (s *site) once(ctx context.Context, name, host string) (startup, error) {
	took, err := s.launch(ctx, name, host)
	if err != nil {
		return took, err
	}
	return took, s.remove(ctx, name)
}

// duel has the times of create and start on both sides.
type duel struct{ ours, plain, ourCreate, plainCreate sample }

func (d *duel) add(ours, plain startup) {
	d.ours.add(ours.whole())
	d.plain.add(plain.whole())
	d.ourCreate.add(ours.create)
	d.plainCreate.add(plain.create)
}

// round lets both sides launch a container. They change places every time.
func (d *duel) round(ctx context.Context, c *cluster, i int) error {
	var ours, plain startup
	name := fmt.Sprintf("duel-%d", i)
	us := func() (err error) { ours, err = c.entry().once(ctx, name, c.far()); return err }
	them := func() (err error) { plain, err = c.plain[0].once(ctx, name, c.far()); return err }
	if i%2 == 1 {
		us, them = them, us
	}
	if err := errors.Join(us(), them()); err != nil {
		return err
	}
	d.add(ours, plain)
	return nil
}

// create measures create and start, on a plain engine and through the cluster.
func (b *bench) create(ctx context.Context, c *cluster) error {
	d, err := c.duels(ctx, b.size(4*b.n, 1))
	if err != nil {
		return err
	}
	b.ratio("create and start a container on another host ÷ plain engine", d.ours, d.plain, 1.1)
	b.besideSwarm(jobStart)
	b.ratio("  the create alone", d.ourCreate, d.plainCreate, 0)
	return nil
}

// many measures create and start without a crowd and with one.
func (b *bench) many(ctx context.Context, c *cluster) error {
	none, err := c.duels(ctx, b.n)
	if err != nil {
		return err
	}
	if err := c.populate(ctx); err != nil {
		return err
	}
	full, err := c.duels(ctx, b.n)
	if err != nil {
		return err
	}
	b.ratio(fmt.Sprintf("create and start beside %d containers ÷ beside none", c.crowd), full.ours, none.ours, 1.1)
	b.ratio("  the same on a plain engine", full.plain, none.plain, 0)
	return nil
}

// duels plays n rounds.
func (c *cluster) duels(ctx context.Context, n int) (d duel, err error) {
	for i := 0; i < n && err == nil; i++ {
		err = d.round(ctx, c, i)
	}
	return d, err
}

// populate starts a crowd in the cluster, evenly on all hosts, and another one on the first plain
// engine, unless they are there.
func (c *cluster) populate(ctx context.Context) error {
	if c.populated {
		return nil
	}
	c.populated = true
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(4)
	for i := range c.crowd {
		name := fmt.Sprintf("crowd-%d", i)
		host := c.agents[i%len(c.agents)].name
		all.Go(func() error { _, err := c.entry().launch(ctx, name, host); return err })
		all.Go(func() error { _, err := c.plain[0].launch(ctx, name, ""); return err })
	}
	return all.Wait()
}

// clear removes all containers of the cluster and of the plain engines.
func (c *cluster) clear(ctx context.Context) error {
	c.populated = false
	return empty(ctx, append([]*site{c.entry()}, c.plain...))
}

func empty(ctx context.Context, sites []*site) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(6)
	for _, s := range sites {
		list, err := s.ContainerList(ctx, container.ListOptions{All: true})
		if err != nil {
			return err
		}
		for _, one := range list {
			all.Go(func() error { return s.remove(ctx, one.ID) })
		}
	}
	return all.Wait()
}
