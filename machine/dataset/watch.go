package dataset

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

const (
	// Below minWatchedFiles, a look at every file takes a few milliseconds.
	minWatchedFiles = 1000
	// Each new version renews the watch, which reads the manifests of all versions. Beyond maxWatchedVersions, the looks are cheaper.
	maxWatchedVersions = 100
	// maxWatches is far below the 128 inotify instances that Linux gives all of root's processes.
	maxWatches    = 16
	watchedEvents = unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_ATTRIB | unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE |
		unix.IN_DELETE_SELF | unix.IN_MOVE_SELF | unix.IN_DONT_FOLLOW
)

// watch is an inotify instance on the directories of a dataset. Any pending event invalidates the watch. A watch covers all
// versions, because a write to a shared file shows only in the directory through which the file was opened.
type watch struct {
	name        string
	events      *os.File
	directories int
	passed      map[slot]bool // guarded by Store.checking
}

// watches has the watches of the most recently checked datasets.
type watches struct {
	mu  sync.Mutex
	all []*watch // the least recently used first
}

// findPassed returns the copies of a dataset that have passed a check and not changed since. The caller may add to them.
func (s *Store) findPassed(ctx context.Context, c Copy) map[slot]bool {
	passed := map[slot]bool{}
	if c.Content.Files < minWatchedFiles {
		return passed
	}
	if w := s.watches.findQuiet(c.Name); w != nil {
		if _, isCovered := w.passed[c.at]; isCovered {
			return w.passed
		}
	}
	s.watches.drop(c.Name)
	if err := s.startWatch(ctx, c, &watch{name: c.Name, passed: passed}); err != nil {
		s.cfg.Logger.Debug("cannot watch a dataset, so each start looks at all of its files", "dataset", c.Name, "err", err)
	}
	return passed
}

func (s *Store) startWatch(ctx context.Context, checked Copy, w *watch) error {
	versions, err := s.recallNamed(ctx, checked.at.root(), w.name)
	if err != nil {
		return err
	}
	if len(versions) > maxWatchedVersions || !slices.ContainsFunc(versions, func(c Copy) bool { return c.at == checked.at }) {
		return errors.New("a watch would not cover all versions")
	}

	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err != nil {
		return err
	}
	w.events = os.NewFile(uintptr(fd), "inotify")
	limit := readDirectoryLimit()
	add := func(path string) error {
		if w.directories++; w.directories > limit {
			return unix.ENOSPC
		}
		_, err := unix.InotifyAddWatch(fd, path, watchedEvents)
		return err
	}
	for _, c := range versions {
		w.passed[c.at] = false
		err := cmp.Or(add(c.at.manifest()), add(c.at.files()), c.visit(ctx, func(e filestream.Entry) error {
			if e.Kind != filestream.Directory {
				return nil
			}
			return add(filepath.Join(c.at.files(), e.Path))
		}))
		if err != nil {
			w.events.Close()
			return err
		}
	}
	s.watches.add(w, limit)
	return nil
}

// readDirectoryLimit returns how many directories all watches may cover. Containers need the rest.
func readDirectoryLimit() int {
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	limit, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return cmp.Or(limit, 8192) / 3
}

func (ws *watches) add(w *watch, limit int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.all = append(ws.all, w)
	for _, w := range ws.all {
		limit -= w.directories
	}
	for limit < 0 || len(ws.all) > maxWatches {
		limit += ws.all[0].directories
		ws.take(ws.all[0].name).events.Close()
	}
}

// findQuiet returns a dataset's watch if that has seen nothing.
func (ws *watches) findQuiet(name string) *watch {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.take(name)
	if w == nil {
		return nil
	}
	ws.all = append(ws.all, w)
	if pending, err := unix.IoctlGetInt(int(w.events.Fd()), unix.TIOCINQ); err != nil || pending != 0 {
		return nil
	}
	return w
}

func (ws *watches) drop(name string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.take(name); w != nil {
		w.events.Close()
	}
}

func (ws *watches) take(name string) *watch {
	i := slices.IndexFunc(ws.all, func(w *watch) bool { return w.name == name })
	if i < 0 {
		return nil
	}
	w := ws.all[i]
	ws.all = slices.Delete(ws.all, i, i+1)
	return w
}
