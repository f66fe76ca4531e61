package enginetest

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
		t.objects.dirs[name] = filepath.Join(parent, "volumes", newID())
		t.objects.files[name].store(t.objects.dirs[name])
	}
	return t.objects.dirs[name]
}

// UnusedVolume returns the directory of a volume, or "" if it is missing or a container mounts it. For parent, see Directories.
func (t *Twin) UnusedVolume(parent, name string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.containers {
		if t.mountsOneOf(b, []string{name}) {
			return ""
		}
	}
	if _, has := t.objects.volumes[name]; !has {
		return ""
	}
	return t.volumeDir(parent, name)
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
	os.RemoveAll(o.dirs[name])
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
	filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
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
