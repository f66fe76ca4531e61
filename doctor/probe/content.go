package probe

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/machine/engine/survey"
)

// addContent adds to a disk of the engine what fills it. Device is the disk's. What cannot be measured in
// time is left out: the complaint is then only shorter.
func (m *Machine) addContent(ctx context.Context, d *doctor.Disk, device uint64, engineAnswers bool) {
	on := func(dir string) bool {
		var file unix.Stat_t
		return unix.Stat(dir, &file) == nil && file.Dev == device
	}
	root := m.engineDirs[len(m.engineDirs)-1]
	var logs map[string]int64
	if on(filepath.Join(root, "containers")) {
		logs, _ = survey.Logs(root)
	}
	var all, stopped, running []survey.Container
	if engineAnswers {
		var asking sync.WaitGroup
		asking.Go(func() { all, _ = survey.All(ctx, m.Engine) })
		if on(m.engineDirs[0]) { // the first has the containers' files
			asking.Go(func() { stopped, _ = survey.Measured(ctx, m.Engine, "created", "exited", "dead") })
			asking.Go(func() { running, _ = survey.Measured(ctx, m.Engine, "running", "paused", "restarting") })
		}
		if on(filepath.Join(root, "volumes")) {
			asking.Go(func() { d.Volumes, _ = survey.Volumes(ctx, m.Engine) })
		}
		asking.Wait()
	}
	known := map[string]survey.Container{}
	for id := range logs { // a full disk may have stopped the engine
		known[id] = survey.Container{ID: id, Name: ledger.Short(id)}
	}
	for _, c := range slices.Concat(all, stopped, running) {
		known[c.ID] = c
	}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		c := known[id]
		c.Logs = logs[id]
		d.Containers = append(d.Containers, c)
	}
}
