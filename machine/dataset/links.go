package dataset

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/machine/engine"
	filetree "ddocker/machine/files/tree"
)

// Links has the symbolic links through which containers mount datasets. A link dangles while the host has no whole copy, so the
// engine itself refuses a start then, even without the agent. Each placement has its own links, so that a loan exposes no other
// container. Links is safe for concurrent use.
type Links struct {
	store *Store
	exist atomic.Bool
	// noLayers says that the last look has found no layer of a scratch mount, and that none has been made since.
	noLayers atomic.Bool

	mu    sync.Mutex
	loans map[string]int       // by the name of the link
	lent  map[string]time.Time // when Lend was last called, likewise
	// forwards counts the calls of Forward that have not ended, and forwardPaths has what they have made, parents first.
	forwards     int
	forwardPaths []string
}

// NewLinks returns the links into a store.
func NewLinks(s *Store) *Links {
	return &Links{store: s, loans: map[string]int{}, lent: map[string]time.Time{}}
}

// LinkDir returns the directory of all links.
func (s *Store) LinkDir(ctx context.Context) (string, error) {
	root, err := s.Root(ctx)
	return filepath.Join(root, "mounts"), err
}

// linkPaths are the path of a link, and its usual target.
type linkPaths struct {
	link, files string
	version     slot
}

func (l *Links) locate(ctx context.Context, link engine.DataLink) (linkPaths, error) {
	dir, err := l.store.LinkDir(ctx)
	if err != nil {
		return linkPaths{}, err
	}
	version, err := l.store.locate(ctx, dirVersions, link.Version)

	at := linkPaths{link: filepath.Join(dir, link.Name()), version: version}
	if link.IsScratch() {
		at.files = version.pathThrough(link)
	} else {
		at.files = slot(version.whole()).files()
	}
	return at, err
}

// point makes a link lead to a target, and deletes the directory that it was lent. The caller must hold mu.
func (l *Links) point(at linkPaths, target string) error {
	l.exist.Store(true)
	was, err := os.Readlink(at.link)
	if was == target {
		return nil
	}
	if err == nil && filepath.Base(was) == filepath.Base(at.link) {
		defer func() { _ = filetree.Remove(context.Background(), was) }() // a copy may have written to it, if the link is a scratch mount's
	}
	dir := filepath.Dir(at.link)
	if err := cmp.Or(makeRoot(filepath.Dir(dir)), makeDir(dir, dirMode)); err != nil {
		return err
	}
	if err := os.Remove(at.link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(target, at.link)
}

// Connect makes a link lead to its version or its layer, also during a loan.
func (l *Links) Connect(ctx context.Context, link engine.DataLink) error {
	at, err := l.locate(ctx, link)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.point(at, at.files)
}

// Lend is Connect if the host has the version, and the layer of a scratch link. Then it returns a nil function. Otherwise the link
// leads to an empty directory until end is called, so that the engine can create the container or copy its other files.
func (l *Links) Lend(ctx context.Context, link engine.DataLink) (end func(), err error) {
	at, err := l.locate(ctx, link)
	if err != nil {
		return nil, err
	}
	l.mu.Lock() // also for the look, or a loan could follow the Connect of a start
	defer l.mu.Unlock()
	l.lent[link.Name()] = time.Now()

	if _, err := os.Stat(at.files); err == nil {
		return nil, l.point(at, at.files)
	}
	if err := l.pointAtEmpty(at); err != nil {
		return nil, err
	}
	l.loans[link.Name()]++
	return func() { l.endLoan(link, at) }, nil
}

// pointAtEmpty makes a link lead to an empty directory. The caller must hold mu.
func (l *Links) pointAtEmpty(at linkPaths) error {
	// An engine empties its tmp before it applies restart policies, so no loan outlives a reboot.
	empty := filepath.Join(filepath.Dir(at.version.root()), "tmp", filepath.Base(at.link))
	if err := os.MkdirAll(empty, 0o755); err != nil {
		return err
	}
	return l.point(at, empty)
}

func (l *Links) endLoan(link engine.DataLink, at linkPaths) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loans[link.Name()]--; l.loans[link.Name()] > 0 {
		return
	}
	delete(l.loans, link.Name())
	if err := l.point(at, at.files); err != nil {
		l.store.cfg.Logger.Warn("the link to a dataset is not restored yet", "link", at.link, "err", err)
	}
}

// Exist reports whether this life of the agent has seen links that are still there.
func (l *Links) Exist() bool { return l.exist.Load() }

// Sweep ends the loans of an earlier life of the agent, and removes the links of placements that are no longer needed.
func (l *Links) Sweep(ctx context.Context, isNeeded func(placement string, lent time.Time) bool) (failed error) {
	dir, err := l.store.LinkDir(ctx)
	if err != nil {
		return err
	}
	l.exist.Store(false)
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range entries {
		if link, ok := engine.ParseDataLink(filepath.Join(dir, entry.Name())); ok {
			failed = errors.Join(failed, l.sweepLink(ctx, link, isNeeded))
		}
	}
	return failed
}

func (l *Links) sweepLink(ctx context.Context, link engine.DataLink, isNeeded func(placement string, lent time.Time) bool) error {
	at, err := l.locate(ctx, link)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.loans[link.Name()] > 0:
		return nil
	case isNeeded(link.Placement, l.lent[link.Name()]):
		return l.point(at, at.files)
	}
	delete(l.lent, link.Name())
	return os.Remove(at.link)
}
