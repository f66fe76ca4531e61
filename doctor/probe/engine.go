package probe

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ddocker/doctor"
	"ddocker/machine/disk"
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

// disks reads the disks of the engine and of the agent.
func (m *Machine) disks(f *doctor.Facts) part {
	engineAnswers, rule := !f.EngineSilent, f.DiskRule
	q := survey.Question{Shortage: f.FullDisk.Shortage, FullSince: f.FullDisk.Since}
	if f.IsRequested {
		q.RepeatWithin = stepTime
	}
	return func(ctx context.Context) (func(*doctor.Facts), error) {
		var err error
		monitor := m.Contents.Disks
		if engineAnswers {
			err = monitor.Locate(ctx)
		}
		measuring, cancel := context.WithTimeout(ctx, stepTime)
		defer cancel()
		var disks []doctor.Disk
		for _, q.Disk = range monitor.Read() {
			d := doctor.Disk{Path: q.Disk.Path, Engine: true, Space: q.Disk.Space, ToFree: rule.ToFree(q.Disk.Space, q.Shortage)}
			if d.Tight() {
				d.Content, _ = m.Contents.Read(measuring, q) // after a timeout the complaint is only shorter
			}
			disks = append(disks, d)
		}
		switch own, fault := disk.Measure(m.DataDir); {
		case errors.Is(fault, fs.ErrNotExist):
		case fault != nil:
			err = fault
		case !slices.ContainsFunc(disks, func(d doctor.Disk) bool { return d.Device == own.Device }):
			disks = append(disks, doctor.Disk{Path: m.DataDir, Space: own})
		}
		return func(f *doctor.Facts) { f.Disks, f.DataDirs = disks, append(monitor.Paths(), m.DataDir) }, err
	}
}
