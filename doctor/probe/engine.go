package probe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ddocker/doctor"
	"ddocker/machine/engine/survey"
)

func (m *Machine) engineSettings(ctx context.Context) (func(*doctor.Facts), error) {
	info, err := survey.Describe(ctx, m.Engine)
	sets := map[string]string{}
	for _, address := range info.Open {
		files, _ := filepath.Glob("/etc/systemd/system/docker.service.d/*.conf") // fails only for a bad pattern
		files = append(files, "/etc/docker/daemon.json", "/etc/systemd/system/docker.service", "/lib/systemd/system/docker.service", "/etc/default/docker")
		if isSnap() {
			files = []string{doctor.SnapSettings}
		}
		if at := slices.IndexFunc(files, func(file string) bool { return strings.Contains(text(file), address) }); at >= 0 {
			sets[address] = files[at]
		}
	}
	return func(f *doctor.Facts) { f.Engine, f.EngineFiles = info, sets }, err
}

// isSnap reports whether the machine's engine is that of Docker's snap: it runs, or there is no other.
func isSnap() bool {
	_, err := exec.LookPath("dockerd")
	_, runs := os.Lstat("/run/systemd/units/invocation:snap.docker.dockerd.service") // a link that leads nowhere
	return runs == nil || err != nil && exists("/var/snap/docker/current")
}

func (m *Machine) disks(engineAnswers bool) part {
	return func(ctx context.Context) (func(*doctor.Facts), error) {
		var err error
		if engineAnswers {
			err = m.findEngineDirs(ctx)
		}
		measuring, cancel := context.WithTimeout(ctx, stepTime)
		defer cancel()
		var disks []doctor.Disk
		seen := map[uint64]bool{}
		dirs := slices.Concat(m.engineDirs, []string{m.DataDir})
		for i, dir := range dirs {
			var file unix.Stat_t
			var s unix.Statfs_t
			switch fault := errors.Join(unix.Stat(dir, &file), unix.Statfs(dir, &s)); {
			case errors.Is(fault, fs.ErrNotExist):
			case fault != nil:
				err = fmt.Errorf("read the free space of %s: %w", dir, fault)
			case !seen[file.Dev]:
				seen[file.Dev] = true
				d := doctor.Disk{
					Path: dir, Engine: i < len(m.engineDirs), Used: int64(s.Blocks-s.Bfree) * s.Bsize, Free: int64(s.Bavail) * s.Bsize,
					UsedInodes: int64(s.Files - s.Ffree), FreeInodes: int64(s.Ffree),
				}
				if d.Engine && d.Tight() {
					m.addContent(measuring, &d, file.Dev, engineAnswers)
				}
				disks = append(disks, d)
			}
		}
		return func(f *doctor.Facts) { f.Disks, f.DataDirs = disks, dirs }, err
	}
}

// findEngineDirs updates engineDirs. They are remembered because a full disk may stop the engine.
func (m *Machine) findEngineDirs(ctx context.Context) error {
	root, err := m.Engine.Root(ctx)
	if err != nil || !root.Local {
		return err
	}
	m.engineDirs = []string{root.Dir}
	if root.Containerd && !exists(filepath.Join(root.Dir, "containerd/daemon")) { // it uses the machine's containerd
		m.engineDirs = []string{"/var/lib/containerd", root.Dir}
	}
	return nil
}
