package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/test/lab"
)

// tally is a writer that counts bytes.
type tally int64

// Write counts the bytes of p.
func (c *tally) Write(p []byte) (int, error) {
	*c += tally(len(p))
	return len(p), nil
}

// flow measures the speed of streams through a node that does not hold the container.
func (b *bench) flow(ctx context.Context, c *cluster) error {
	far, plain, err := c.sides(ctx)
	if err != nil {
		return err
	}
	if err := b.copies(ctx, c, far, plain); err != nil {
		return err
	}
	return b.streams(ctx, far, plain)
}

// faster adds a row for a ratio of speeds, which should be at least least.
func (t *table) faster(what string, bytes int64, ours, plain sample, least float64) {
	speed := func(s sample) sample {
		rate := sample{unit: "MB/s"}
		for _, ms := range s.values {
			rate.values = append(rate.values, float64(bytes)/1e3/ms)
		}
		return rate
	}
	x, y := speed(ours), speed(plain)
	t.atLeast(what, x.median()/y.median(), "%.2f×", least, fmt.Sprintf("%s ÷ %s", x, y))
}

func (b *bench) copies(ctx context.Context, c *cluster, far, plain side) error {
	file, back := filepath.Join(b.dir, "sent"), filepath.Join(b.dir, "back")
	copied := int64(b.size(256, 1)) << 20
	if err := fill(file, copied); err != nil {
		return err
	}
	before, err := c.agentsCPU()
	if err != nil {
		return err
	}
	ours, theirs, err := turns(far, plain, b.few(), func(s side) error {
		return s.copyIn(ctx, file)
	})
	after, fault := c.agentsCPU()
	if err := errors.Join(err, fault); err != nil {
		return err
	}
	b.faster("docker cp of 256 MB into a container, through a non-holder ÷ plain engine", copied, ours, theirs, 0)
	b.report("  CPU of all agents for 1 GB", (after-before).Seconds()*1e9/float64(copied*int64(b.few())), "%.1f s", fmt.Sprint("mean of ", b.few()))
	if ours, theirs, err = turns(far, plain, b.few(), func(s side) error {
		return s.copyOut(ctx, back, copied)
	}); err != nil {
		return err
	}
	b.faster("docker cp of 256 MB out of a container, through a non-holder ÷ plain engine", copied, ours, theirs, 0)
	return errors.Join(os.Remove(file), os.Remove(back))
}

func fill(path string, size int64) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.Reader, size)
	return errors.Join(err, f.Close())
}

// copyIn copies a file into the container.
func (s side) copyIn(ctx context.Context, path string) error {
	return s.docker(ctx, nil, "cp", path, s.container+":/sent")
}

// execZeros runs a command in the container that prints size bytes, a multiple of 1 MiB.
func (s side) execZeros(ctx context.Context, size int64) error {
	return s.flows(ctx, size, "exec", s.container, "dd", "if=/dev/zero", "bs=1M", fmt.Sprint("count=", size>>20))
}

// copyOut copies the file of copyIn back, and checks its size.
func (s side) copyOut(ctx context.Context, path string, size int64) error {
	if err := s.docker(ctx, nil, "cp", s.container+":/sent", path); err != nil {
		return err
	}
	is, err := os.Stat(path)
	if err == nil && is.Size() != size {
		err = fmt.Errorf("%s has %d bytes, not %d", path, is.Size(), size)
	}
	return err
}

func (b *bench) streams(ctx context.Context, far, plain side) error {
	streamed, logged := int64(b.size(256, 1))<<20, int64(b.size(100, 1))<<20
	ours, theirs, err := turns(far, plain, b.few(), func(s side) error {
		return s.execZeros(ctx, streamed)
	})
	if err != nil {
		return err
	}
	b.faster("docker exec that writes 256 MB, through a non-holder ÷ plain engine", streamed, ours, theirs, 0)
	for _, s := range []side{far, plain} {
		if err := s.writer(ctx, logged); err != nil {
			return err
		}
	}
	if ours, theirs, err = turns(far, plain, b.few(), func(s side) error {
		return s.flows(ctx, logged, "logs", s.container+"-logs")
	}); err != nil {
		return err
	}
	b.faster("docker logs of 100 MB, through a non-holder ÷ plain engine", logged, ours, theirs, 0)
	return nil
}

// flows runs docker and checks how many bytes it prints.
func (s side) flows(ctx context.Context, bytes int64, args ...string) error {
	var got tally
	err := s.docker(ctx, &got, args...)
	if err == nil && int64(got) != bytes {
		err = fmt.Errorf("docker %v on %s prints %d bytes, not %d", args, s.name, got, bytes)
	}
	return err
}

// writer runs another container on the same host until it has logged the number of bytes in
// logged, in lines of 8 KiB.
func (s side) writer(ctx context.Context, logged int64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	made := sleeper("")
	if s.container == onFar {
		in, err := s.ContainerInspect(ctx, s.container)
		if err != nil {
			return err
		}
		made = sleeper(in.Config.Labels["ddocker.node"])
	}
	line := strings.Repeat("x", 8191)
	made.Cmd = []string{"busybox", "sh", "-c", fmt.Sprintf("busybox yes %s | busybox head -n %d", line, logged>>13)}
	if _, err := s.ContainerCreate(ctx, made, nil, nil, nil, s.container+"-logs"); err != nil {
		return err
	}
	ended, fault := s.ContainerWait(ctx, s.container+"-logs", container.WaitConditionNextExit)
	if err := s.ContainerStart(ctx, s.container+"-logs", container.StartOptions{}); err != nil {
		return err
	}
	select {
	case <-ended:
		return lab.Poll(ctx, func() error { return s.flows(ctx, logged, "logs", s.container+"-logs") }) // the engine still writes the last lines
	case err := <-fault:
		return err
	}
}
