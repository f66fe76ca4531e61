package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
)

// onFar and onPlain are the containers of these measurements. One is on another host than the
// agent that gets the requests, the other on a plain engine.
const onFar, onPlain = "on-far", "on-plain"

// side is one side of a comparison: a container on another host, used through a follower, or a
// container on a plain engine.
type side struct {
	*site
	container string
}

// docker runs the docker command on the side and writes its output to out, which may be nil.
func (s side) docker(ctx context.Context, out io.Writer, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var fault bytes.Buffer
	cmd := exec.CommandContext(ctx, "docker", append([]string{"-H", "unix://" + s.socket}, args...)...)
	cmd.Stdout, cmd.Stderr = out, &fault
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("docker %v on %s: %w: %s", args, s.name, err, fault.String())
	}
	return nil
}

// sides starts the two containers.
func (c *cluster) sides(ctx context.Context) (far, plain side, err error) {
	far, plain = side{c.entry(), onFar}, side{c.plain[0], onPlain}
	_, err = far.launch(ctx, onFar, c.far())
	if err == nil {
		_, err = plain.launch(ctx, onPlain, "")
	}
	return far, plain, err
}

// turns runs do on both sides n times. The sides change places every time.
func turns(far, plain side, n int, do func(side) error) (ours, theirs sample, err error) {
	for i := range n {
		us := func() error { return timed(&ours, func() error { return do(far) }) }
		them := func() error { return timed(&theirs, func() error { return do(plain) }) }
		if i%2 == 1 {
			us, them = them, us
		}
		if err := errors.Join(us(), them()); err != nil {
			return ours, theirs, err
		}
	}
	return ours, theirs, nil
}

// hop measures the cost of sending a request to a node that does not hold the container.
func (b *bench) hop(ctx context.Context, c *cluster) error {
	far, plain, err := c.sides(ctx)
	if err != nil {
		return err
	}
	for _, quick := range []struct {
		what string
		do   func(side) error
	}{
		{"_ping", func(s side) error { _, err := s.Ping(ctx); return err }},
		{"inspect", func(s side) error { _, err := s.ContainerInspect(ctx, s.container); return err }},
	} {
		ours, theirs, err := turns(far, plain, 30*b.n, quick.do)
		if err != nil {
			return fmt.Errorf("%s: %w", quick.what, err)
		}
		b.report(quick.what+" through a non-holder, over the plain engine", ours.median()-theirs.median(), "%.2f ms",
			fmt.Sprintf("%s − %s", ours, theirs))
	}
	ours, theirs, err := turns(far, plain, 3*b.n, func(s side) error {
		return s.docker(ctx, nil, "exec", s.container, "true")
	})
	if err != nil {
		return err
	}
	b.ratio("docker exec … true through a non-holder ÷ plain engine", ours, theirs, 1.1)
	return nil
}
