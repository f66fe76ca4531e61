package dataset

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/protocol/filestream"
)

// These methods read only as much of a manifest as they need, so they cannot check its digest.

func (s *Store) openManifest(ctx context.Context, node string, v Version) (io.ReadCloser, error) {
	if node != s.cfg.Self {
		return s.ask(ctx, node, pathManifest, request{Version: v})
	}

	c, err := s.findCopy(ctx, v)
	if err != nil {
		return nil, err
	}
	return os.Open(c.at.manifest())
}

// Records returns the [Draft.Records] of a version on any node.
func (s *Store) Records(ctx context.Context, node string, v Version) ([][]byte, error) {
	manifest, err := s.openManifest(ctx, node, v)
	if err != nil {
		return nil, err
	}
	defer manifest.Close()
	return filestream.ReadRecords(manifest)
}

// Browse visits the file at a path of a version on any node, or the entries of a directory. Their paths begin at that directory.
// Links in the path are followed. A missing path is an [errdefs.ErrNotFound].
func (s *Store) Browse(ctx context.Context, node string, v Version, asked string, isRecursive bool, visit func(filestream.Entry) error) error {
	listed := &finder{entries: func(yield func(filestream.Entry, error) bool) {
		manifest, err := s.openManifest(ctx, node, v)
		if err != nil {
			yield(filestream.Entry{}, err)
			return
		}
		defer manifest.Close()
		filestream.ReadList(manifest)(yield)
	}}
	defer listed.close()

	clean := path.Clean("/" + asked)[1:]
	top, err := filestream.Resolve(clean, func(at string) (string, error) {
		e := listed.find(at)
		return e.Target, listed.cursor.Err
	})
	if err != nil {
		return err
	}

	found := listed.find(top)
	rest := listed.cursor
	switch {
	case rest.Err != nil:
		return rest.Err
	case found.IsFile():
		found.Path = path.Base(clean)
		return visit(found)
	case found.Path != top:
		return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("dataset %s has no file %q", v.Name, asked))
	}

	for ; rest.Entry.Path != "" && filestream.IsWithin(rest.Entry.Path, top); rest.Advance() {
		e := rest.Entry
		e.Path = strings.TrimPrefix(e.Path[len(top):], "/")
		isTooDeep := !isRecursive && strings.Contains(e.Path, "/")
		if e.Path == "" || isTooDeep {
			continue
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return rest.Err
}
