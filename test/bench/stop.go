package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
)

// stop measures the stop of a container, on a plain engine and through the cluster, which first records the stop in its log.
func (b *bench) stop(ctx context.Context, c *cluster) error {
	var ours, plain sample
	for i := range b.size(4*b.n, 1) {
		name := fmt.Sprintf("stop-%d", i)
		us := func() error { return c.entry().timeStop(ctx, name, c.far(), &ours) }
		them := func() error { return c.plain[0].timeStop(ctx, name, c.far(), &plain) }
		if i%2 == 1 {
			us, them = them, us
		}
		if err := errors.Join(us(), them()); err != nil {
			return err
		}
	}
	b.report("stop a container on another host − plain engine", ours.median()-plain.median(), "%.0f ms", fmt.Sprintf("%s − %s", ours, plain))
	return nil
}

// timeStop launches a container, adds the time of a stop without a grace to the sample, and removes the container.
func (s *site) timeStop(ctx context.Context, name, host string, times *sample) error {
	if _, err := s.launch(ctx, name, host); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	if err := s.ContainerStop(ctx, name, container.StopOptions{Timeout: new(0)}); err != nil {
		return fmt.Errorf("stop %s through %s: %w", name, s.name, err)
	}
	times.add(time.Since(began))
	return s.remove(ctx, name)
}
