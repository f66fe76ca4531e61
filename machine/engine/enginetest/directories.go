package enginetest

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"
)

// Directories are real directories with the files of a container.
type Directories struct {
	Layer   string
	Log     string            // a file
	Volumes map[string]string // by the path at which the container mounts them
}

// Directories returns the directories of a container, or false if there is no such container. The first call makes them
// below parent, with what the container and its volumes have had in memory. From then on the engine reads and writes them,
// and removes them with the container or the volume.
func (t *Twin) Directories(parent, container string) (Directories, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, _ := t.lookup(container)
	if b == nil {
		return Directories{}, false
	}
	if b.dir == "" {
		b.dir = filepath.Join(parent, "containers", b.id)
		b.written.store(b.layerDir())
		b.print(string(b.out))
	}
	d := Directories{Layer: b.layerDir(), Log: b.logFile(), Volumes: map[string]string{}}
	for _, p := range b.places {
		d.Volumes[p.at] = t.volumeDir(parent, p.volume)
	}
	return d, true
}

func (t *Twin) volumeDir(parent, name string) string {
	if t.objects.dirs[name] == "" {
		t.objects.dirs[name] = filepath.Join(parent, "volumes", newID(), name, "_data")
		t.objects.files[name].store(t.objects.dirs[name])
	}
	return t.objects.dirs[name]
}

// Volume returns a volume, with its real directory as the Mountpoint, and the containers that mount it. For parent, see Directories.
func (t *Twin) Volume(parent, name string) (v volume.Volume, users []container.Summary, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.objects.volumes[name] == nil {
		return v, nil, false
	}
	for _, id := range slices.Sorted(maps.Keys(t.containers)) {
		if b := t.containers[id]; b.mounts(name) {
			users = append(users, t.boxSummary(b))
		}
	}
	v = *t.objects.volumes[name]
	v.Mountpoint = t.volumeDir(parent, name)
	return v, users, true
}

// VolumeDirs returns the real directories of those volumes that have one so far, by their names.
func (t *Twin) VolumeDirs() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.objects.dirs)
}

// refuseDangling refuses what needs one of these volumes, if its directory is missing or a link that leads nowhere. The message
// leaves the links above the directory unresolved: they hide the simulator's temporary directory, whose name differs from run to run.
func (t *Twin) refuseDangling(places []place) *reply {
	for _, p := range places {
		if dir := t.objects.dirs[p.volume]; dir != "" {
			if _, err := os.Stat(dir); err != nil {
				target, _ := os.Readlink(dir) // empty unless it is a link
				missing := filepath.Join(filepath.Dir(dir), cmp.Or(target, filepath.Base(dir)))
				return new(refuse(http.StatusInternalServerError, "lstat %s: %v", missing, errors.Unwrap(err)))
			}
		}
	}
	return nil
}

func (b *box) layerDir() string { return filepath.Join(b.dir, "layer") }
func (b *box) logFile() string  { return filepath.Join(b.dir, b.id+".log") }

func (b *box) content() content {
	if b.dir != "" {
		return readContent(b.layerDir())
	}
	return b.written
}

func (b *box) output() []byte {
	if b.dir != "" {
		out, _ := os.ReadFile(b.logFile()) // missing until there is output
		return out
	}
	return slices.Clone(b.out)
}

func (b *box) print(text string) {
	if b.dir == "" {
		b.out = append(b.out, text...)
	} else if text != "" {
		must(os.WriteFile(b.logFile(), append(b.output(), text...), 0o640))
	}
}

func (o *objects) content(volume string) content {
	if dir := o.dirs[volume]; dir != "" {
		return readContent(dir)
	}
	return o.files[volume]
}

func (o *objects) removeVolume(name string) {
	if dir := o.dirs[name]; dir != "" {
		os.RemoveAll(filepath.Dir(filepath.Dir(dir)))
	}
	delete(o.volumes, name)
	delete(o.files, name)
	delete(o.dirs, name)
}

// store writes the files into a directory. A name that others are below stands for a directory.
func (c content) store(dir string) {
	must(os.MkdirAll(dir, 0o755))
	for name := range c {
		must(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
	}
	for name, data := range c {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || !info.IsDir() {
			must(os.WriteFile(filepath.Join(dir, name), data, 0o644))
		}
	}
}

// readContent returns the regular files of a directory.
func readContent(dir string) content {
	files := content{}
	filepath.WalkDir(dir+"/", func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files[strings.TrimPrefix(path, dir)], _ = os.ReadFile(path)
		}
		return nil
	})
	return files
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
