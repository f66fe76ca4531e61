package local

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A copy holds the container's volumes, so that none moves in the middle of it. Those that are on other hosts are read
// there, and fetched for a write.

const (
	// maxPeeked is how many bytes of an upload are searched for the names that it writes, and maxTops how many such names count.
	maxPeeked = 1 << 20
	maxTops   = 16
)

// copyFiles serves the archive route of a container. Pass hands the request to the engine.
func (l *Local) copyFiles(w http.ResponseWriter, r *http.Request, container string, pass func(http.ResponseWriter)) error {
	if err := l.admitCopy(r, container); err != nil {
		return err
	}
	l.watchUpload(r, container)
	ctx := r.Context()
	names, err := l.Cfg.Node.ListVolumes(ctx, container)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		pass(w)
		return nil
	}
	for {
		needed, err := l.copyWithVolumes(w, r, container, names, pass)
		if len(needed) == 0 {
			return err
		}
		p := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Placement { return lg.PlacementOf(container) })
		if err := l.CheckFetch(ctx, p, needed); err != nil {
			return err
		}
		if err := l.Cfg.Node.FetchVolumes(ctx, container, needed); err != nil {
			return err
		}
	}
}

// copyWithVolumes answers the request, or returns the volumes that must come to this host first.
func (l *Local) copyWithVolumes(w http.ResponseWriter, r *http.Request, container string, names []string, pass func(http.ResponseWriter)) (needed []string, err error) {
	var inspection json.RawMessage
	if err := l.Inspect(r.Context(), container, &inspection); err != nil {
		return nil, err
	}
	done, err := l.Cfg.Node.LendVolumes(r.Context(), names, inspection)
	if err != nil {
		return nil, err
	}
	defer done()
	t, err := l.readTree(r.Context(), container, names, inspection)
	if err != nil {
		return nil, err
	}
	asked := r.URL.Query().Get("path")
	if len(t.listAwayBelow("/")) == 0 || asked == "" {
		pass(w)
		return nil, nil
	}
	isPut := r.Method == http.MethodPut
	at, err := t.resolve(asked, isPut || strings.HasSuffix(asked, "/") || path.Base(asked) == ".")
	switch isOutside := len(t.crossed) == 0 && (err != nil || len(t.listAwayBelow(at)) == 0); {
	case errors.Is(err, fs.ErrNotExist) && !isOutside:
		return nil, &wire.StatusError{Status: http.StatusNotFound, Message: fmt.Sprintf("Could not find the file %s in container %s", asked, container)} // Docker's own words
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case isPut:
		return t.upload(w, r, at, pass)
	case isOutside:
		pass(w)
		return nil, nil
	}
	return nil, t.download(w, r, asked, at)
}

// upload passes an archive for the directory at to the engine, unless it writes to volumes that are away. It returns those.
func (t *tree) upload(w http.ResponseWriter, r *http.Request, at string, pass func(http.ResponseWriter)) (needed []string, err error) {
	for _, top := range peekTops(r) {
		to, err := t.resolve(path.Join(at, top), true)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, m := range t.listAwayBelow(to) {
			t.crossed[m.volume] = true
		}
	}
	if len(t.crossed) > 0 {
		return slices.Sorted(maps.Keys(t.crossed)), nil
	}
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	pass(answer)
	for _, m := range t.listAwayBelow("/") { // a later member may have led there
		if err := t.checkUnwritten(m); err != nil && answer.Status == http.StatusOK {
			return nil, err
		}
	}
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
	return nil, nil
}

// peekTops returns the first parts of the names at the beginning of an upload, and leaves the body whole. "." stands for any name.
func peekTops(r *http.Request) (tops []string) {
	var peeked bytes.Buffer
	members := tar.NewReader(io.TeeReader(io.LimitReader(r.Body, maxPeeked), &peeked))
	for h, err := members.Next(); err == nil && len(tops) <= maxTops; h, err = members.Next() {
		if top, _, _ := strings.Cut(path.Clean("/" + h.Name)[1:], "/"); !slices.Contains(tops, top) {
			tops = append(tops, top)
		}
	}
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&peeked, r.Body), r.Body}
	if len(tops) == 0 || len(tops) > maxTops { // it may be compressed
		return []string{"."}
	}
	return tops
}

// checkUnwritten returns an error if the engine has put a file into the directory that stands for a volume.
func (t *tree) checkUnwritten(m *mounted) error {
	return t.walk(&mounted{}, m.at, func(at string, h *tar.Header, _ io.Reader) error {
		if h.Typeflag == tar.TypeDir || t.mountOf(at) != m {
			return nil
		}
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"the files for %s were not copied, because volume %s is on another host: copy them in a command of their own", m.at, m.volume)}
	})
}
