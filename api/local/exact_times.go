package local

import (
	"context"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// Engines cut the times in their archives down to seconds. A training can write several checkpoints in one second, and the next
// step takes the newest. So the host looks the fractions up where the files are.

// exactTimes finds the files below one path of a container on this host.
type exactTimes struct {
	asked string
	dirs  map[string]string // the host's directories, by where the container has them

	// Archives list a directory's files together, so the last one stays open.
	lastDir string
	last    *os.Root // nil if it is out of reach
}

type exactTimesKey struct{}

// withExactTimes prepares a request with [protocol.QueryExactTimes] for editArchive. If the files are out of reach, the times stay
// as the engine gives them.
func (l *Local) withExactTimes(r *http.Request, id string) *http.Request {
	ctx, query := r.Context(), r.URL.Query()
	var in struct {
		ID     string
		Mounts []container.MountPoint
	}
	if r.Method != http.MethodGet || !wire.ParseBool(query.Get(protocol.QueryExactTimes)) || l.Inspect(ctx, id, &in) != nil {
		return r
	}

	own, _ := l.disks().Directories(ctx, in.ID, nil)

	times := &exactTimes{asked: path.Join("/", query.Get("path")), dirs: map[string]string{"/": own.Layer}}
	for _, m := range in.Mounts {
		times.dirs[path.Clean(m.Destination)] = m.Source
	}
	return r.WithContext(context.WithValue(ctx, exactTimesKey{}, times))
}

// refine returns the whole time of the file at a path below the asked one, given its seconds. The receiver may be nil.
func (t *exactTimes) refine(inside string, seconds time.Time) time.Time {
	if t == nil {
		return seconds
	}

	at := path.Join(t.asked, inside)
	dir, name := path.Dir(at), path.Base(at)
	if t.dirs[at] != "" {
		dir, name = at, "."
	}
	if dir != t.lastDir {
		t.close()
		t.lastDir, t.last = dir, t.open(dir)
	}
	if t.last == nil {
		return seconds
	}
	info, err := t.last.Lstat(name)
	if err != nil || info.ModTime().Unix() != seconds.Unix() {
		return seconds
	}
	return info.ModTime()
}

// open returns the host's directory for one of the container, or nil.
func (t *exactTimes) open(at string) *os.Root {
	mount := "/"
	for target := range t.dirs {
		if len(target) > len(mount) && request.BelowAny(at, []string{target}) {
			mount = target
		}
	}

	// The container's links must not lead the agent to other files of the host.
	root, err := os.OpenRoot(t.dirs[mount])
	if err != nil {
		return nil
	}
	defer root.Close()
	dir, _ := root.OpenRoot(filepath.Join(".", strings.TrimPrefix(at, mount))) // nil after an error
	return dir
}

// close ends a series of calls of refine. The receiver may be nil.
func (t *exactTimes) close() {
	if t != nil && t.last != nil {
		t.last.Close()
		t.lastDir, t.last = "", nil
	}
}
