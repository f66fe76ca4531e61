package enginetest

import (
	"archive/tar"
	"bytes"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"
)

// content has the files of a directory. The keys are paths in the directory that start with "/".
type content map[string][]byte

// place is a volume and the path at which a container mounts it.
type place struct {
	volume, at string
	nameless   bool // an anonymous volume of this container
	readOnly   bool
}

// tarball is a response body that is a tar.
type tarball []byte

func (b *box) mounts(volume string) bool {
	return slices.ContainsFunc(b.places, func(p place) bool { return p.volume == volume })
}

// mount creates and mounts a new container's volumes. A new volume gets the image's files at its
// path.
func (t *Twin) mount(b *box) {
	add := func(name, at string, copies, readOnly bool) {
		at = path.Clean(at)
		if strings.HasPrefix(name, "/") || slices.ContainsFunc(b.places, func(p place) bool { return p.at == at }) {
			return
		}
		p := place{volume: name, at: at, nameless: name == "", readOnly: readOnly}
		if p.nameless {
			p.volume = newID()
		}
		t.objects.volume(volume.CreateOptions{Name: p.volume})
		if files, dir := t.objects.files[p.volume], t.objects.dirs[p.volume]; copies && len(files) == 0 && dir == "" {
			maps.Copy(files, b.image.files().below(at))
		} else if has, err := os.ReadDir(dir); copies && err == nil && len(has) == 0 {
			b.image.files().below(at).store(dir)
		}
		b.places = append(b.places, p)
	}
	for _, bind := range b.host.Binds {
		if parts := strings.Split(bind, ":"); len(parts) > 1 {
			add(parts[0], parts[1], len(parts) < 3 || !strings.Contains(parts[2], "nocopy"), len(parts) > 2 && slices.Contains(strings.Split(parts[2], ","), "ro"))
		}
	}
	for _, m := range b.host.Mounts {
		if m.Type == "volume" {
			add(m.Source, m.Target, m.VolumeOptions == nil || !m.VolumeOptions.NoCopy, m.ReadOnly)
		}
	}
	for _, from := range b.host.VolumesFrom {
		ref, mode, _ := strings.Cut(from, ":")
		if other, _ := t.lookup(ref); other != nil {
			for _, p := range other.places {
				p.nameless = false // it belongs to the other container
				p.readOnly = p.readOnly || mode == "ro"
				b.places = append(b.places, p)
			}
		}
	}
	for at := range b.config.Volumes {
		add("", at, true, false)
	}
}

// files returns all files of an image.
func (img *image) files() content {
	all := content{}
	for _, l := range img.layers {
		for name, data := range laid(l.tar, "/") {
			all[name] = data
		}
	}
	return all
}

// laid returns the files of a tar by the paths that they have after unpacking it in dir.
func laid(b []byte, dir string) content {
	files := content{}
	for in := tar.NewReader(bytes.NewReader(b)); ; {
		h, err := in.Next()
		if err != nil {
			return files
		}
		data, _ := io.ReadAll(in) // cannot fail: the tar is in memory
		files[path.Join("/", dir, h.Name)] = data
	}
}

// below returns the files of a directory, by their paths in it.
func (c content) below(dir string) content {
	files := content{}
	for name, data := range c {
		if rest, ok := strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/"); ok {
			files["/"+rest] = data
		}
	}
	return files
}

// at returns the volume that a container has mounted at a path, and the path in it. If the path is
// not in a volume, the volume is "".
func (b *box) at(name string) (volume, rest string) {
	for _, p := range b.places {
		if rest, ok := strings.CutPrefix(name+"/", p.at+"/"); ok {
			return p.volume, path.Clean("/" + rest)
		}
	}
	return "", name
}

// putArchive is PUT /containers/{id}/archive.
func (t *Twin) putArchive(c call, b *box) reply {
	if r := t.refuseCopy(c, b); r != nil {
		return *r
	}
	for name, data := range laid(c.body, c.FormValue("path")) {
		switch volume, rest := b.at(name); {
		case t.objects.dirs[volume] != "":
			content{rest: data}.store(t.objects.dirs[volume])
		case volume != "":
			t.objects.files[volume][rest] = data
		case b.dir != "":
			content{name: data}.store(b.layerDir())
		default:
			b.written[name] = data
		}
	}
	return reply{http.StatusOK, nil}
}

// getArchive is GET /containers/{id}/archive, for a file, or a directory whose path ends with "/.".
func (t *Twin) getArchive(c call, b *box) reply {
	if r := t.refuseCopy(c, b); r != nil {
		return *r
	}
	dir := path.Clean("/" + c.FormValue("path"))
	if command := slices.Concat(b.config.Entrypoint, b.config.Cmd); c.Method == http.MethodHead && len(command) > 0 && path.Base(command[0]) == path.Base(dir) {
		return refuse(http.StatusNotImplemented, "the twin starts every command, and has no files for them")
	}
	volume, rest := b.at(dir)
	files, there := t.objects.content(volume), volume != ""
	if !there {
		files = b.image.files()
		maps.Copy(files, b.content())
	}
	if data, isFile := files[rest]; isFile {
		return reply{http.StatusOK, tarball(packFile(path.Base(rest), data))}
	}
	files = files.below(rest)
	isAboveVolume := slices.ContainsFunc(b.places, func(p place) bool { return strings.HasPrefix(p.at, strings.TrimSuffix(dir, "/")+"/") })
	if !there && !isAboveVolume && len(files) == 0 {
		return refuse(http.StatusNotFound, "Could not find the file %s in container %s", c.FormValue("path"), b.id)
	}
	return reply{http.StatusOK, tarball(files.pack())}
}

// packFile returns a tar of one file.
func packFile(name string, data []byte) []byte {
	var packed bytes.Buffer
	out := tar.NewWriter(&packed)
	_ = out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(data))}) // a buffer takes everything
	_, _ = out.Write(data)
	_ = out.Close()
	return packed.Bytes()
}

// pack returns the files as a tar.
func (c content) pack() []byte {
	var packed bytes.Buffer
	out := tar.NewWriter(&packed)
	out.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "./", Mode: 0o755})
	for _, name := range slices.Sorted(maps.Keys(c)) {
		out.WriteHeader(&tar.Header{Name: "." + name, Mode: 0o644, Size: int64(len(c[name]))})
		out.Write(c[name])
	}
	out.Close()
	return packed.Bytes()
}

// export is GET /containers/{id}/export.
func (t *Twin) export(_ call, b *box) reply {
	files := b.image.files()
	maps.Copy(files, b.content())
	return reply{http.StatusOK, tarball(files.pack())}
}

// changes is GET /containers/{id}/changes.
func (t *Twin) changes(_ call, b *box) reply {
	var list []container.FilesystemChange
	for _, name := range slices.Sorted(maps.Keys(b.content())) {
		list = append(list, container.FilesystemChange{Path: name, Kind: container.ChangeAdd})
	}
	return reply{http.StatusOK, list}
}

// refuseMissingData refuses a create or a start while the link to a dataset dangles. An engine checks every source in Mounts, but
// the other paths of tests need not exist.
func refuseMissingData(b *box) *reply {
	for _, m := range b.host.Mounts {
		if !strings.HasSuffix(m.Source, ".dataset") && !strings.HasSuffix(m.Source, ".scratch") {
			continue
		}
		if _, err := os.Stat(m.Source); err != nil {
			return new(refuse(http.StatusBadRequest, `invalid mount config for type "bind": bind source path does not exist: %s`, m.Source))
		}
	}
	return nil
}

// refuseCopy refuses a copy into or out of a container whose mounts do not all exist.
func (t *Twin) refuseCopy(c call, b *box) *reply {
	if refuseMissingData(b) != nil {
		return new(refuse(http.StatusNotFound, "Could not find the file %s in container %s", c.FormValue("path"), b.id))
	}
	return t.refuseDangling(b.places)
}
