package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"

	"ddocker/test/lab"
)

// points compares the disk space of seven restore points with that of their volume.
func (b *bench) points(ctx context.Context, l *lab.Lab) error {
	const points, fileSize = 7, 20_000
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	m, files := b.newMover(c), b.size(5000, 200)
	if err := m.ddocker(ctx, "node", "drain", c.agents[0].name); err != nil { // so m.to stores the backup
		return err
	}
	var dir string
	fill := func(made string) error { dir = made; return writeMany(dir, 0, files, fileSize) }
	return m.withVolume(ctx, fill, func() error {
		err := errors.Join(m.backUp(ctx, "24h", &backupCosts{}), m.ddocker(ctx, "volume", "backup", homeVolume, "24h", "--keep", fmt.Sprint(points)))
		for day := 1; err == nil && day < points; day++ {
			err = errors.Join(changeFiles(dir, day), m.backUp(ctx, "now", &backupCosts{}))
		}
		stages := filepath.Join(l.Dir, m.to, "data", "ddocker-stages")
		if kept, _ := filepath.Glob(stages + "/*"); len(kept) < points { // the pattern is valid
			return errors.Join(err, fmt.Errorf("%s keeps only %d restore points", m.to, len(kept)))
		}
		var stored, size int64
		if err := errors.Join(err, measureDisk(ctx, stages, &stored), measureDisk(ctx, dir, &size)); err != nil {
			return err
		}
		b.ratio(fmt.Sprintf("disk space of %d restore points, with 1 %% of %d files changed between them ÷ the volume", points, files),
			sample{[]float64{float64(stored) / 1e6}, "MB"}, sample{[]float64{float64(size) / 1e6}, "MB"}, 1.1)
		return nil
	})
}

// measureDisk reads how many bytes a directory takes on its disk. A file with several links counts once.
func measureDisk(ctx context.Context, dir string, bytes *int64) error {
	out, err := exec.CommandContext(ctx, "du", "-sB1", dir).Output()
	if _, unread := fmt.Sscan(string(out), bytes); err != nil || unread != nil {
		return fmt.Errorf("measure %s: %w", dir, errors.Join(err, unread))
	}
	return nil
}
