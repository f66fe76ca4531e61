package dataset

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"ddocker/machine/engine"
)

// Forward makes a link appear in its [engine.DataLink.FormerDir] too, until end is called. An engine cannot change the binds of a
// container, and copies none of its files while a source is missing. Recreating the container, as its next start does, would lose
// its exit code. The link must be connected or lent.
func (l *Links) Forward(ctx context.Context, link engine.DataLink) (end func(), err error) {
	at, err := l.locate(ctx, link)
	if err != nil {
		return nil, err
	}

	l.mu.Lock()
	l.forwards++
	err = l.makeForward(filepath.Join(link.FormerDir, link.Name()), at.link)
	l.mu.Unlock()

	if err != nil {
		l.endForward()
		return nil, err
	}
	return l.endForward, nil
}

// makeForward makes a path lead to a target, unless it leads somewhere already. The caller must hold mu.
func (l *Links) makeForward(path, target string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	_ = os.Remove(path) // the former directory may still have the link, but not the version

	var missing []string
	for at := path; !exists(at); at = filepath.Dir(at) {
		missing = slices.Insert(missing, 0, at)
	}
	l.forwardPaths = append(l.forwardPaths, missing...)

	if err := os.MkdirAll(filepath.Dir(path), 0o711); err != nil {
		return err
	}
	return os.Symlink(target, path)
}

// endForward leaves nothing at the former paths, where an administrator may want to move the engine's directory again. What a
// crash leaves there only leads to the right link.
func (l *Links) endForward() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forwards--
	if l.forwards > 0 {
		return
	}

	for _, path := range slices.Backward(l.forwardPaths) {
		_ = os.Remove(path) // a directory stays if it has got other files
	}
	l.forwardPaths = nil
}
