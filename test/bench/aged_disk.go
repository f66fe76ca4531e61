package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"ddocker/test/lab"
)

// beforeArchive is a released commit that keeps every ended member as a container.
const beforeArchive = "a3245096"

// diskOfSweep compares the disk space of an ended sweep with much code. No time is measured, so both sides run at once.
func (b *bench) diskOfSweep(ctx context.Context, s store) error {
	if b.aging.diskBin == "" {
		dir, err := os.MkdirTemp(b.dir, "before-")
		if err == nil {
			b.aging.diskBin, err = lab.BuildCommit(dir, beforeArchive)
		}
		if err != nil {
			return err
		}
	}

	members, codeMB := b.size(100, 3), b.size(200, 2)
	var grown [2]*trial
	var both errgroup.Group
	for side, bin := range []string{b.bin, b.aging.diskBin} {
		both.Go(func() (err error) {
			grown[side], err = b.growBySweep(ctx, s, bin, members, codeMB)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}

	what := fmt.Sprintf("%s: disk for %d members with %d MB of code ÷ commit %s", s, members, codeMB, beforeArchive)
	b.limited(what, grown[0].median()/grown[1].median(), "%.3f×", 1, fmt.Sprintf("%s ÷ %s", grown[0], grown[1]))
	return nil
}

// growBySweep measures by how much the disks of a new cluster of this program grow.
func (b *bench) growBySweep(ctx context.Context, s store, bin string, members, codeMB int) (grown *trial, err error) {
	l, err := s.startLab(2)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()

	d, err := b.newDesk(ctx, l, bin)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(d.age(ctx, history{}), d.writeCode(codeMB*1e6)); err != nil {
		return nil, err
	}
	before, err := d.measureDisks(ctx)
	if err != nil {
		return nil, err
	}

	grown = d.newTrial(func(d *desk, s *sample) error {
		if _, err := d.runSweep(ctx, "large", members, 1, 0, "--yes", "--network", "none"); err != nil {
			return err
		}
		counts, err := b.awaitArchiving(ctx, d)
		if err != nil {
			return err
		}
		b.say("%s: %s", bin, counts)

		after, err := d.measureDisks(ctx)
		s.values = append(s.values, float64(after-before)/1e6)
		return err
	})
	grown.unit = "MB"
	return grown, grown.run(ctx, 0)
}

// measureDisks returns the bytes in the directories of all engines and agents, once those are quiet.
func (c *cluster) measureDisks(ctx context.Context) (sum int64, err error) {
	err = c.awaitQuiet(ctx)
	for _, a := range c.agents {
		for _, dir := range []string{"data", "state"} {
			var bytes int64
			err = errors.Join(err, measureDisk(ctx, filepath.Join(c.lab.Dir, a.name, dir), &bytes))
			sum += bytes
		}
	}
	return sum, err
}
