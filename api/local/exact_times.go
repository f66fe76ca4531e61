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
	"ddocker/protocol/cursor"
)

// Engines cut the times in their archives down to seconds. A training can write several checkpoints in one second, and the next
// step takes the newest. So the host looks the fractions up where the files are.

// exactTimes finds the files below one path of a container on this host.
type exactTimes struct {
	asked string
	dirs  map[string]string // the host's directories, by where the container has them

	// Archives list the files of a mount together, so the last one stays open. Root is nil if it is out of reach.
	mount string
	root  *os.Root
	at    *cursor.Cursor
}

type exactTimesKey struct{}

// findExactTimes returns nil unless the request has asked for them.
func findExactTimes(ctx context.Context) *exactTimes {
	times, _ := ctx.Value(exactTimesKey{}).(*exactTimes)
	return times
}

// withExactTimes prepares a request with [protocol.QueryExactTimes]. If the files are out of reach, the times stay as the engine gives them.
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
	return t.refineAt(path.Join(t.asked, inside), seconds)
}

// refineAt is refine for a whole path in the container.
func (t *exactTimes) refineAt(at string, seconds time.Time) time.Time {
	if t == nil {
		return seconds
	}

	mount := "/"
	for target := range t.dirs {
		if len(target) > len(mount) && request.BelowAny(at, []string{target}) {
			mount = target
		}
	}
	if mount != t.mount {
		t.open(mount)
	}
	if t.root == nil {
		return seconds
	}

	name := filepath.Join(".", strings.TrimPrefix(at, mount))
	dir, err := t.at.Enter(filepath.Dir(name), nil)
	if err != nil {
		return seconds
	}
	info, err := dir.Lstat(filepath.Base(name))
	if err != nil || info.ModTime().Unix() != seconds.Unix() {
		return seconds
	}
	return info.ModTime()
}

// open goes to the host's directory of a mount. The container's links must not lead the agent out of it.
func (t *exactTimes) open(mount string) {
	t.close()
	t.mount = mount
	if root, err := os.OpenRoot(t.dirs[mount]); err == nil {
		t.root, t.at = root, cursor.New(root)
	}
}

// close ends a series of calls of refine. The receiver may be nil.
func (t *exactTimes) close() {
	if t != nil && t.root != nil {
		t.at.Leave()
		t.root.Close()
		t.mount, t.root = "", nil
	}
}
