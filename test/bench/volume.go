package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/container"

	"ddocker/test/lab"
)

// homeVolume is the only volume of the row volume.
const homeVolume = "home"

// smallFile is the size of each of many files. Their content then outweighs their names on the link.
const smallFile = 1000

func mountHome() *container.HostConfig {
	return &container.HostConfig{Binds: []string{homeVolume + ":/home"}}
}

// volumes measures starts with a volume, and its moves and backups.
func (b *bench) volumes(ctx context.Context, l *lab.Lab) error {
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	if err := b.withBefore(ctx, c, b.startAtHome); errors.Is(err, lab.ErrNoCommit) {
		b.absent("create and start on the host of a volume", err.Error())
	} else if err != nil {
		return err
	}
	m := b.newMover(c)
	// The backup host of a backup is then the host to which the volume would move.
	if err := m.ddocker(ctx, "node", "drain", c.agents[0].name); err != nil {
		return err
	}
	if err := errors.Join(c.limitLink(ctx, m.from, "1gbit"), c.limitLink(ctx, m.to, "1gbit")); err != nil {
		return err
	}
	for _, part := range []func(context.Context, *mover) error{b.fetchVolume, b.repeatBackup, b.compareVolumePeaks} {
		if err := part(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// startAtHome compares a create and start whose volume stays with those in a cluster of an older program.
func (b *bench) startAtHome(ctx context.Context, sides [2]*cluster) (err error) {
	for _, side := range sides {
		if _, err := side.entry().useHome(ctx, side.far()); err != nil {
			return err
		}
	}
	var d duel
	for round := range b.size(8*b.n, 1) {
		var took [2]startup
		for _, i := range []int{round % 2, 1 - round%2} {
			if took[i], err = sides[i].entry().useHome(ctx, ""); err != nil {
				return err
			}
		}
		d.add(took[0], took[1])
	}
	b.ratio("create and start with a volume on another host that has room ÷ commit "+b.before, d.ours, d.plain, 1.05)
	b.ratio("  the create alone", d.ourCreate, d.plainCreate, 0)
	return sides[0].entry().VolumeRemove(ctx, homeVolume, false)
}

// useHome launches and removes a container with the volume. An empty host means any host.
func (s *site) useHome(ctx context.Context, host string) (startup, error) {
	took, err := s.launchWith(ctx, "nb", host, mountHome())
	if err != nil {
		return took, err
	}
	return took, s.remove(ctx, "nb")
}

// fetchVolume compares a create and start that fetches a volume with tar.
func (b *bench) fetchVolume(ctx context.Context, m *mover) error {
	mb := b.size(b.moveMB, 20)
	var fetched, tarred sample
	err := m.withVolume(ctx, func(dir string) error { return writeWork(dir, mb) }, func() error {
		for range b.few() {
			dir, err := m.findFiles(ctx)
			if err == nil {
				err = m.tar(ctx, &tarred, dir)
			}
			if err != nil {
				return err
			}
			m.flush()
			took, err := m.agents[0].useHome(ctx, m.to)
			if err != nil {
				return err
			}
			fetched.add(took.whole())
			if err := m.turnAround(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		b.ratio(fmt.Sprintf("links of 1 Gbit/s: create and start that fetch a volume of %d MB ÷ tar", mb), fetched, tarred, 1.2)
	}
	return err
}

// repeatBackup measures the backups of a volume with many files that do not change.
func (b *bench) repeatBackup(ctx context.Context, m *mover) error {
	files := b.size(100_000, 200)
	var first, again backupCosts
	err := m.withVolume(ctx, func(dir string) error { return writeMany(dir, 0, files, smallFile) }, func() error {
		err := m.backUp(ctx, "24h", &first)
		for i := 0; err == nil && i < b.few(); i++ {
			err = m.backUp(ctx, "now", &again)
		}
		return err
	})
	if err != nil {
		return err
	}
	content := again.content.quantile(1)
	b.rows = append(b.rows, row{
		what:     fmt.Sprintf("repeated backup of an unchanged volume with %d files: content sent, the most", files),
		measured: fmt.Sprintf("%.0f bytes", content), demanded: "0 bytes", missed: content != 0,
		detail: fmt.Sprintf("%s; the first: %s", again.content, first.content),
	})
	b.ratio("  all bytes on the link ÷ the first backup", again.traffic, first.traffic, 0)
	b.ratio("  its time ÷ the first backup", again.took, first.took, 0)
	return nil
}

// compareVolumePeaks measures the agents' memory for a volume, and for one with ten times as many bytes or files.
func (b *bench) compareVolumePeaks(ctx context.Context, m *mover) error {
	for _, kind := range []struct {
		unit string
		most int
		fill func(dir string, n int) error
	}{
		{"MB", b.size(b.peakMB, 20), writeWork},
		{"files", b.size(1_000_000, 200), func(dir string, n int) error { return writeMany(dir, 0, n, 1) }},
	} {
		moved, saved := [2]sample{{unit: "MB"}, {unit: "MB"}}, [2]sample{{unit: "MB"}, {unit: "MB"}}
		for i, n := range []int{kind.most / 10, kind.most} {
			err := m.withVolume(ctx, func(dir string) error { return kind.fill(dir, n) }, func() error {
				if err := m.notePeak(&moved[i], func() error { return m.moveVolume(ctx) }); err != nil {
					return err
				}
				return m.notePeak(&saved[i], func() error { return m.backUp(ctx, "24h", &backupCosts{}) })
			})
			if err != nil {
				return err
			}
		}
		b.ratio(fmt.Sprintf("peak memory of the agents in a volume's move: %d %s ÷ %d", kind.most, kind.unit, kind.most/10), moved[1], moved[0], flat)
		b.ratio("  in its first backup", saved[1], saved[0], flat)
	}
	return nil
}

// withVolume makes the volume on the next source, fills it, does a job, and removes the volume with its backup.
func (m *mover) withVolume(ctx context.Context, fill func(dir string) error, job func() error) error {
	if _, err := m.agents[0].useHome(ctx, m.from); err != nil {
		return err
	}
	dir, err := m.findFiles(ctx)
	if err != nil {
		return err
	}
	if err := fill(filepath.Join(dir, "files")); err != nil {
		return err
	}
	if err := job(); err != nil {
		return err
	}

	// Restore points outlive their volume, and would take disk space and checks from the next job.
	if err := m.ddocker(ctx, "volume", "backup", homeVolume, "off", "--force"); err != nil {
		return err
	}

	// An engine answers no question about volumes while it deletes a million files.
	if dir, err = m.findFiles(ctx); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, "files")), m.ddocker(ctx, "volume", "rm", homeVolume)); err != nil {
		return err
	}
	return m.awaitEmpty(ctx, m.from)
}

// findFiles returns the volume's directory.
func (m *mover) findFiles(ctx context.Context) (string, error) {
	volume, err := m.engine[m.from].VolumeInspect(ctx, homeVolume)
	return volume.Mountpoint, err
}

func (m *mover) moveVolume(ctx context.Context) error {
	if err := m.ddocker(ctx, "volume", "move", homeVolume, m.to); err != nil {
		return err
	}
	return m.turnAround(ctx)
}

// backupCosts has the times of backups, the bytes of files that their backup host has received, and all that it has received.
type backupCosts struct{ took, content, traffic sample }

// backupEnd matches what a backup host logs after each backup.
var backupEnd = regexp.MustCompile(`backup made.* received=(\d+)|backup failed.*`)

// backUp asks for a backup of the volume, with a period or "now", and waits until the next target has made it.
func (m *mover) backUp(ctx context.Context, when string, costs *backupCosts) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	backupHost := m.lab.Hosts()[slices.IndexFunc(m.lab.Hosts(), func(h *lab.Host) bool { return h.Name() == m.to })]
	logged := len(backupHost.AgentLog())
	before, _, err := m.traffic(m.to)
	if err != nil {
		return err
	}
	var end []string
	err = timed(&costs.took, func() error {
		if err := m.ddocker(ctx, "volume", "backup", homeVolume, when); err != nil {
			return err
		}
		return lab.Poll(ctx, func() error {
			if end = backupEnd.FindStringSubmatch(backupHost.AgentLog()[logged:]); end == nil {
				return fmt.Errorf("%s has made no backup", m.to)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	content, err := strconv.ParseFloat(end[1], 64)
	if err != nil {
		return fmt.Errorf("%s: %s", m.to, end[0])
	}
	after, _, err := m.traffic(m.to)
	costs.content = sample{append(costs.content.values, content), "bytes"}
	costs.traffic = sample{append(costs.traffic.values, float64(after-before)/1e6), "MB"}
	return err
}
