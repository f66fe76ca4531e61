package local

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/protocol"
)

// A container's image never changes. So its files are unchanged if those of its layer and its volumes are, and the times of change
// on this host show that. The stamp is a hash of them. It is only a shortcut, so every doubt ends without a stamp.

// errUnsure says that the files could change without changing their stamp.
var errUnsure = errors.New("the files have no reliable stamp")

// clockTick is more than the step of the clock that dates files.
const clockTick = 50 * time.Millisecond

// disks returns the directories of the engine's containers, and of the archived ones.
func (l *Local) disks() files.Disks {
	if l.Cfg.Archive != nil {
		return l.Cfg.Archive.Disks()
	}
	return files.EngineDisks{Engine: l.Cfg.Engine}
}

// addStamp sets [protocol.HeaderFilesStamp] if a request asks for it.
func (l *Local) addStamp(w http.ResponseWriter, r *http.Request, id string) {
	if !r.URL.Query().Has(protocol.QueryStamp) {
		return
	}
	sum := sha256.New()
	if err := l.describeFiles(sum, r, id); err != nil {
		l.Cfg.Logger.Debug("files have no stamp", "container", id, "err", err)
		return
	}
	w.Header().Set(protocol.HeaderFilesStamp, fmt.Sprintf("%.16x", sum.Sum(nil)))
}

// describeFiles writes all on which the archive of the request's path depends.
func (l *Local) describeFiles(out io.Writer, r *http.Request, id string) error {
	ctx, at := r.Context(), path.Join("/", r.URL.Query().Get("path"))
	// What a colleague may not read must not even be looked up. A restored volume is not yet the one that the container mounts.
	placed := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Placement { return lg.PlacementOf(id) })
	if isForColleague(ctx) || placed.NeedsRemount() {
		return errUnsure
	}

	var in container.InspectResponse
	if err := l.Inspect(ctx, id, &in); err != nil {
		return err
	}
	// Engines mount /etc/hosts and the like without listing them.
	if in.ContainerJSONBase == nil || in.State == nil || in.HostConfig == nil || in.State.Running || overlaps(at, "/etc") {
		return errUnsure
	}
	own, err := l.disks().Directories(ctx, in.ID, nil)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, in.ID, in.State.FinishedAt, at)

	// The innermost mount that has the path hides the others. Those below the path are read whole.
	dirs, innermost := map[string]string{"/": own.Layer}, "/"
	for _, m := range in.Mounts {
		target := path.Clean(m.Destination)
		switch {
		case m.Type == mount.TypeTmpfs: // engines copy what is below it
			continue
		case !isPlainMount(own, in.Mounts, target):
			return errUnsure
		case !overlaps(at, target):
			continue
		}
		if dirs[target], err = l.findRestingVolume(r, m, in.HostConfig.Mounts); err != nil {
			return err
		}
		if request.BelowAny(at, []string{target}) && len(target) > len(innermost) {
			innermost = target
		}
	}

	err = describeTree(out, r, dirs[innermost], strings.TrimPrefix(at, innermost))
	for _, target := range slices.Sorted(maps.Keys(dirs)) {
		if err == nil && target != innermost && request.BelowAny(target, []string{at}) {
			err = describeTree(out, r, dirs[target], "/")
		}
	}
	return err
}

func overlaps(a, b string) bool {
	return request.BelowAny(a, []string{b}) || request.BelowAny(b, []string{a})
}

// isPlainMount reports whether a mount is known to be at its target, and not where a link of the image or of another mount leads.
func isPlainMount(own engine.Directories, all []container.MountPoint, target string) bool {
	if slices.ContainsFunc(all, func(m container.MountPoint) bool { return strings.HasPrefix(target, path.Clean(m.Destination)+"/") }) {
		return false
	}
	for _, layer := range slices.Concat([]string{own.Layer}, own.Lower) {
		if err := checkNoLinks(layer, target); !errors.Is(err, fs.ErrNotExist) {
			return err == nil
		}
	}
	return false
}

// checkNoLinks returns an error unless a directory has a path, and no part of it is a link.
func checkNoLinks(dir, inside string) error {
	for name := range strings.SplitSeq(inside, "/") {
		dir = filepath.Join(dir, name)
		if info, err := os.Lstat(dir); err != nil {
			return err
		} else if info.Mode()&fs.ModeSymlink != 0 {
			return errUnsure
		}
	}
	return nil
}

// findRestingVolume returns the directory of a mount, if that is a whole volume on this host's disk that no container is using.
// Programs can write to a mapped file without changing its times.
func (l *Local) findRestingVolume(r *http.Request, m container.MountPoint, asked []mount.Mount) (string, error) {
	hasSubpath := func(m mount.Mount) bool { return m.VolumeOptions != nil && m.VolumeOptions.Subpath != "" }
	if m.Type != mount.TypeVolume || slices.ContainsFunc(asked, hasSubpath) {
		return "", errUnsure
	}
	if isAway, err := l.Files.IsPlaceholder(r.Context(), m.Name); err != nil || isAway {
		return "", errUnsure
	}
	v, err := l.disks().Volume(r.Context(), m.Name)
	if slices.ContainsFunc(v.Users, func(u engine.VolumeUser) bool { return u.Running }) {
		return "", errUnsure
	}
	return v.Dir, err
}

// describeTree writes the names and times of change of all that is at or below a path in a directory.
func describeTree(out io.Writer, r *http.Request, dir, inside string) error {
	if err := checkNoLinks(dir, inside); err != nil {
		return err
	}
	top := filepath.Join(dir, inside)
	return filepath.WalkDir(top, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		// Another write may fall into the same tick of the clock, and old file systems count only seconds.
		changed := info.Sys().(*syscall.Stat_t).Ctim
		if age := time.Since(time.Unix(changed.Unix())); age < clockTick || changed.Nsec == 0 && age < clockTick+stampAge {
			return errUnsure
		}
		fmt.Fprintf(out, "%q %d %d\n", name[len(top):], changed.Nano(), info.Size())
		return r.Context().Err()
	})
}
