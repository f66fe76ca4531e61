package local

import (
	"archive/tar"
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
// there. An upload fetches them if its destination is inside or above their mounts.

// copyFiles serves the archive route of a container. Pass hands the request to the engine.
func (l *Local) copyFiles(w http.ResponseWriter, r *http.Request, container string, pass func(http.ResponseWriter)) error {
	links, err := l.admitCopy(r, container)
	if err != nil {
		return err
	}
	if p := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Placement { return lg.PlacementOf(container) }); p.NeedsRemount() {
		return p.RefuseUntilRemounted()
	}
	l.watchUpload(r, container)
	ctx := r.Context()
	names, err := l.Cfg.Node.ListVolumes(ctx, container)
	if err != nil {
		return err
	}
	if len(names) == 0 && len(links) == 0 && !isForColleague(ctx) {
		pass(w)
		return nil
	}
	for {
		needed, err := l.copyWithVolumes(w, r, container, names, links, pass)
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
		if _, err := l.admitCopy(r, container); err != nil { // a volume may have got another owner meanwhile, or the container a successor
			return err
		}
	}
}

// copyWithVolumes answers the request, or returns the volumes that must come to this host first.
func (l *Local) copyWithVolumes(w http.ResponseWriter, r *http.Request, container string, names []string, links dataLinks, pass func(http.ResponseWriter)) (needed []string, err error) {
	var inspection json.RawMessage
	if err := l.Inspect(r.Context(), container, &inspection); err != nil {
		return nil, err
	}
	done, err := l.Cfg.Node.LendVolumes(r.Context(), names, inspection)
	if err != nil {
		return nil, err
	}
	defer done()
	empty, returnData, err := l.Cfg.Node.LendData(r.Context(), links)
	if err != nil {
		return nil, err
	}
	defer returnData()
	t, err := l.readTree(r.Context(), container, names, inspection)
	if err != nil {
		return nil, err
	}
	asked := r.URL.Query().Get("path")
	if isForColleague(r.Context()) {
		return nil, t.downloadShared(w, r, asked, inspection)
	}
	if err := t.checkDataReadable(asked, r.Method, links); err != nil {
		return nil, err
	}
	if err := t.checkOutsideData(asked, empty, links); err != nil {
		return nil, err
	}
	if len(t.listAwayBelow("/")) == 0 || asked == "" {
		if len(empty) > 0 { // an engine that answers has mounted everything, and a download may take long
			w = &AfterSuccess{ResponseWriter: w, Then: func() error { returnData(); return nil }}
		}
		pass(w)
		return nil, nil
	}
	isPut := r.Method == http.MethodPut
	at, err := t.resolve(asked, isPut || strings.HasSuffix(asked, "/") || path.Base(asked) == ".")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, m := range t.listAwayBelow(at) {
		t.crossed[m.volume] = true
	}
	switch isOutside := len(t.crossed) == 0; {
	case isOutside && isPut:
		return nil, t.uploadOutside(w, pass)
	case isOutside:
		pass(w)
		return nil, nil
	case err != nil:
		return nil, t.refuseMissing(asked)
	case isPut:
		return slices.Sorted(maps.Keys(t.crossed)), nil
	}
	return nil, t.download(w, r, asked, at)
}

func (t *tree) refuseMissing(asked string) error {
	return &wire.StatusError{Status: http.StatusNotFound, Message: fmt.Sprintf("Could not find the file %s in container %s", asked, t.container)} // Docker's own words
}

// uploadOutside passes an archive to the engine. A link below its destination may still lead a member into a volume that is away.
func (t *tree) uploadOutside(w http.ResponseWriter, pass func(http.ResponseWriter)) error {
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	pass(answer)
	for _, m := range t.listAwayBelow("/") {
		if err := t.checkUnwritten(m); err != nil && answer.Status == http.StatusOK {
			return err
		}
	}
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
	return nil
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
