package agent

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/disk"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/files/filestest"
)

// The moments of a copy that a disk can see. Mishaps wait for them.
const (
	stepFetching crash.Step = "a fetch"
	stepSyncing  crash.Step = "a sync"
)

// dataDiskSize is the size of a disk while it is short, in bytes.
const dataDiskSize = 100_000_000

// dataDisk is a host's disk with its datasets.
type dataDisk struct {
	*filestest.Disks
	library *library
	host    *simHost
	root    string
	quota   int64 // the free and the stored bytes together, or 0 unless the disk is short
}

// equip gives a machine its GPUs and its disk, and its containers their programs.
func (b *library) equip(m *simHost, devices int) {
	m.plug(gpuUUIDs(m.member, devices)...)
	d := &dataDisk{Disks: m.disks, library: b, host: m, root: filepath.Join(must(m.disks.Storage(b.on)).Data, "ddocker-datasets")}
	b.dataDisks[m], m.agentDisks = d, d
	runs := map[string]int{} // starts and ends, by container
	m.twin.Watch(func(e enginetest.Transition) {
		b.change(func() {
			runs[e.ID]++
			b.note(-3, "%s (%.12s) on %s: running %t, code %d", e.Name, e.ID, m.name, e.Running, e.Code)
			at := slices.IndexFunc(b.workloads, func(w *workload) bool { return strings.Contains(e.Name, w.name) })
			if at < 0 {
				return
			}
			w, run, code := b.workloads[at], runs[e.ID], 0
			if b.judgeMount(w, m, e); !e.Running || w.kind == kindPlain {
				return
			}
			if b.outcome.Runs++; w.failsOnce {
				w.failsOnce, code = false, 1
			}
			time.AfterFunc(between(b.rng, 0.01, 0.6), func() {
				var isSameRun bool
				if b.change(func() { isSameRun = runs[e.ID] == run }); isSameRun {
					b.endProgram(m, e, code)
				}
			})
		})
	})
}

// endProgram writes the result of a member, and ends it.
func (b *library) endProgram(m *simHost, e enginetest.Transition, code int) {
	if dirs, err := m.disks.Directories(b.on, e.ID, nil); err == nil && code == 0 {
		b.must(nil, fileSet{"out/result": e.Name}.write(dirs.Layer))
	}
	m.twin.Exit(e.ID, code)
}

// Space is also called for the directory of a fetch, just before the files come.
func (d *dataDisk) Space(dir string) (disk.Space, error) {
	if id, isFetch := strings.CutPrefix(dir, d.root+"/partial/"); isFetch {
		d.library.meetCopy(stepFetching, d.host, id)
	}
	var quota int64
	if d.library.change(func() { quota = d.quota }); quota == 0 {
		return d.Disks.Space(dir)
	}
	return disk.Space{Total: dataDiskSize, Free: max(0, quota-d.countStored())}, nil
}

// Sync takes a while for a dataset, so that requests and faults meet unfinished copies.
func (d *dataDisk) Sync(ctx context.Context, dir string) error {
	if b := d.library; strings.HasPrefix(dir, d.root) {
		b.meetCopy(stepSyncing, d.host, "")
		var takes time.Duration
		b.change(func() { takes = between(b.rng, 0, oneOf(b.rng, 0.01, 0.01, 0.4)) })
		clock.Sleep(ctx, takes)
	}
	return ctx.Err()
}

func (d *dataDisk) filesOf(id string) string { return filepath.Join(d.root, "versions", id, "files") }

// countStored returns the bytes of the files in all copies, as if they shared none.
func (d *dataDisk) countStored() (bytes int64) {
	for _, dir := range must(filepath.Glob(d.filesOf("*"))) {
		for _, content := range readFileSet(dir) {
			bytes += int64(len(content))
		}
	}
	return bytes
}

// listHolders returns the hosts that have a directory for a version, whatever is in it.
func (b *library) listHolders(id string) []*simHost {
	return slices.DeleteFunc(slices.Clone(b.machines), func(m *simHost) bool {
		_, err := os.Stat(b.dataDisks[m].filesOf(id))
		return err != nil
	})
}

// listWhole returns the hosts that have exactly these files for a version.
func (b *library) listWhole(id string, files fileSet) []*simHost {
	return slices.DeleteFunc(b.listHolders(id), func(m *simHost) bool { return !maps.Equal(readFileSet(b.dataDisks[m].filesOf(id)), files) })
}

// meetCopy lets the mishaps that wait for a step happen within the next round trip. The version's ID is empty if it is unknown.
func (b *library) meetCopy(step crash.Step, target *simHost, id string) {
	b.change(func() {
		for _, a := range b.ambushes {
			if a.Step != step {
				continue
			}
			if a.left--; a.left != 0 {
				continue
			}
			sources := b.listHolders(id)
			if len(sources) == 0 {
				sources = b.machines
			}
			source := oneOf(b.rng, sources...)
			b.meddling++
			time.AfterFunc(between(b.rng, 0, (b.plan.Net.Delay+b.plan.Net.Jitter).Seconds()), func() {
				b.note(-1, "%s in %s from %s to %s, for %v", a.Kind, step, source.name, target.name, a.Down)
				b.tookEffect(a.fault)
				b.count("mishaps in " + string(step) + " of a dataset")
				b.strike(a.fault, nil, source, target)
				b.change(func() { b.meddling-- })
			})
		}
	})
}

// noteFault makes disks short, or frees them. B may be nil.
func (b *library) noteFault(f *fault, ends bool) {
	if f.Kind != shortDisk && f.Kind != shortDisks {
		return
	}
	b.change(func() {
		for i, m := range b.machines {
			if d := b.dataDisks[m]; ends {
				d.quota = 0
			} else if i == f.Host || f.Kind == shortDisks {
				d.quota = d.countStored() + int64(f.Nth)
			}
		}
	})
}

// damageCopy changes one copy as a careless administrator might. Versions that share the file suffer too.
// The damage always changes a file's size or time, and comes only while nothing runs. The caller must hold the lock.
func (b *library) damageCopy() {
	v := oneOf(b.rng, b.versions...)
	m := oneOf(b.rng, b.listHolders(v.id)...)
	name := oneOf(b.rng, slices.Sorted(maps.Keys(v.files))...)
	file := filepath.Join(b.dataDisks[m].filesOf(v.id), name)
	b.must(nil, os.Chmod(file, 0o644))
	how := oneOf(b.rng, "deleted", "truncated", "overwritten")
	switch b.note(-1, "%s of %s is %s on %s", name, v.ref(), how, m.name); how {
	case "deleted":
		b.must(nil, os.Remove(file))
	case "truncated":
		b.must(nil, os.Truncate(file, 1))
	default:
		b.must(nil, os.WriteFile(file, []byte(strings.ToUpper(v.files[name])), 0o644))
	}
	for _, v := range b.versions {
		if slices.Contains(b.listHolders(v.id), m) && !slices.Contains(b.listWhole(v.id, v.files), m) {
			v.damagedOn = m
			b.count("copies of datasets damaged")
		}
	}
}

// fileSet has the contents of files by their relative paths.
type fileSet map[string]string

// readFileSet returns what can be read below a directory, or below a link to one.
func readFileSet(dir string) fileSet {
	files := fileSet{}
	fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			content, _ := os.ReadFile(filepath.Join(dir, name)) // no expected file is empty
			files[name] = string(content)
		}
		return nil
	})
	return files
}

// write gives files and directories a fixed time, so that a seed replays.
func (s fileSet) write(dir string) (err error) {
	for name, content := range s {
		file := filepath.Join(dir, name)
		err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(content), 0o644))
	}
	return cmp.Or(err, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		return cmp.Or(err, os.Chtimes(path, time.Time{}, time.Unix(1e8, 0)))
	}))
}
