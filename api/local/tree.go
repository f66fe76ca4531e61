package local

import (
	"archive/tar"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol"
)

const headerPathStat = "X-Docker-Container-Path-Stat"

// tree is the file system of a stopped container, put together from this engine and from the volumes that other hosts have.
// It is valid while the container's volumes are lent.
type tree struct {
	*Local
	ctx       context.Context
	container string
	mounts    []*mounted      // sorted by path; the first one is the container's root
	crossed   map[string]bool // the volumes on other hosts that a path has led into
	shared    *sharedFiles    // nil unless the reader is a colleague
	answer    http.Header     // that of a download
}

// mounted is a mount of a container. Volume and subpath are set only for a volume that is away.
type mounted struct{ at, volume, subpath string }

// readTree returns the tree of an inspected container. Names are those of its volumes that may be away.
func (l *Local) readTree(ctx context.Context, id string, names []string, inspection []byte) (*tree, error) {
	var in struct {
		Mounts     []container.MountPoint
		HostConfig struct{ Mounts []mount.Mount }
	}
	json.Unmarshal(inspection, &in) // the engine refuses an unknown container
	t := &tree{Local: l, ctx: ctx, container: id, mounts: []*mounted{{at: "/"}}, crossed: map[string]bool{}}
	var all []*mounted
	for _, point := range in.Mounts {
		m := &mounted{at: path.Clean(point.Destination)}
		if point.Type != mount.TypeTmpfs { // engines copy what is below it
			all = append(all, m)
		}
		if point.Type != mount.TypeVolume || !slices.Contains(names, point.Name) {
			continue
		}
		if isAway, err := l.Files.IsPlaceholder(ctx, point.Name); err != nil {
			return nil, err
		} else if !isAway {
			continue
		}
		for _, asked := range in.HostConfig.Mounts {
			if path.Clean(asked.Target) == m.at && asked.VolumeOptions != nil {
				m.subpath = asked.VolumeOptions.Subpath
			}
		}
		m.volume = point.Name
		var err error
		if m.at, err = t.resolve(m.at, true); err != nil && !errors.Is(err, fs.ErrNotExist) { // the image may have a link there
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b *mounted) int { return strings.Compare(a.at, b.at) })
	t.mounts = append(t.mounts, all...)
	return t, nil
}

// mountOf returns the innermost mount that has a path.
func (t *tree) mountOf(at string) (found *mounted) {
	for _, m := range t.mounts {
		if request.BelowAny(at, []string{m.at}) {
			found = m
		}
	}
	return found
}

// listAwayBelow returns the mounts of volumes that are away, at or below a path.
func (t *tree) listAwayBelow(at string) []*mounted {
	return slices.DeleteFunc(slices.Clone(t.mounts), func(m *mounted) bool { return m.volume == "" || !request.BelowAny(m.at, []string{at}) })
}

// resolve returns a path without links, also with [fs.ErrNotExist]. They are followed as in the container.
func (t *tree) resolve(asked string, followLast bool) (at string, err error) {
	at = "/"
	names := strings.Split(path.Clean("/" + asked)[1:], "/")
	for links := 0; len(names) > 0; {
		next := path.Join(at, names[0])
		if names = names[1:]; next == at {
			continue
		}
		is, err := t.stat(next)
		isLink := is.Mode&fs.ModeSymlink != 0
		if err == nil && len(names) > 0 && !isLink && !is.Mode.IsDir() {
			err = fs.ErrNotExist
		}
		switch {
		case err != nil:
			return path.Join(next, path.Join(names...)), err
		case !isLink, len(names) == 0 && !followLast:
			at = next
			continue
		case path.IsAbs(is.LinkTarget):
			at = "/"
		}
		if links++; links > maxLinks {
			return "", wire.Invalid("%s leads through more than %d symbolic links", asked, maxLinks)
		}
		names = append(strings.Split(is.LinkTarget, "/"), names...)
	}
	return at, nil
}

// stat describes the file at a path without links before its last name.
func (t *tree) stat(at string) (is container.PathStat, err error) {
	if t.shared.isClosed(at) {
		return is, t.shared.refuse(at)
	}
	m := t.mountOf(at)
	if m.volume == "" {
		answer, err := t.askEngine(http.MethodHead, at)
		if err != nil {
			return is, err
		}
		defer answer.Body.Close()
		err = json.NewDecoder(base64.NewDecoder(base64.StdEncoding, strings.NewReader(answer.Header.Get(headerPathStat)))).Decode(&is)
		return is, err
	}
	t.crossed[m.volume] = true
	err = t.walk(m, at, func(_ string, h *tar.Header, _ io.Reader) error {
		is = container.PathStat{Size: h.Size, Mode: h.FileInfo().Mode(), Mtime: h.ModTime, LinkTarget: h.Linkname}
		return fs.SkipAll
	})
	if err == fs.SkipAll {
		err = nil
	}
	return is, err
}

func (t *tree) askEngine(method, at string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(t.ctx, method, "http://ddocker/containers/"+t.container+"/archive?"+url.Values{"path": {at}}.Encode(), nil)
	if err != nil {
		return nil, err
	}
	answer, err := t.Engine.RoundTrip(req)
	if err != nil || answer.StatusCode == http.StatusOK {
		return answer, err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusNotFound {
		return nil, fs.ErrNotExist
	}
	return nil, wire.ReadError(answer)
}

// open returns the archive of a path in a mount, and the name of its first member.
func (t *tree) open(m *mounted, at string) (archive io.ReadCloser, name string, err error) {
	if m.volume == "" {
		answer, err := t.askEngine(http.MethodGet, at)
		if err != nil {
			return nil, "", err
		}
		if why := answer.Header.Get(protocol.HeaderIncomplete); why != "" && t.answer != nil {
			t.answer.Set(protocol.HeaderIncomplete, why)
		}
		return answer.Body, path.Base(at), nil
	}
	if err := t.Cfg.Log.Read(t.ctx); err != nil { // an older state may lead to sealed files that the volume has left behind
		return nil, "", fmt.Errorf(`find the host of volume %s (see "ddocker nodes"): %w`, m.volume, err)
	}
	node := ledger.See(t.Cfg.Log, func(l *ledger.Ledger) string { return l.Object(ledger.Volume, m.volume).ReadAt() })
	if node == "" {
		return nil, "", fmt.Errorf(`volume %s is lost: see "ddocker doctor"`, m.volume)
	}
	x := files.Excerpt{Volume: m.volume, Path: path.Join("/", m.subpath, strings.TrimPrefix(at, m.at))}
	if name = path.Base(x.Path); at == m.at {
		x.Path += "/" // a subpath may be a link
	}
	if archive, err = t.Files.Read(t.ctx, node, x); errors.Is(err, errdefs.ErrNotFound) {
		return nil, "", fs.ErrNotExist
	} else if err != nil {
		return nil, "", fmt.Errorf(`read the volume at %s from its host (see "ddocker volume ls" and "ddocker nodes"): %v`, m.at, err)
	}
	return archive, name, nil
}

// walk calls visit for the members of a path's archive, with their paths in the container. Hard links get such a path, too.
func (t *tree) walk(m *mounted, at string, visit func(at string, h *tar.Header, content io.Reader) error) error {
	archive, name, err := t.open(m, at)
	if err != nil {
		return err
	}
	defer archive.Close()
	place := func(member string) string {
		return path.Join(at, strings.TrimPrefix(path.Clean("/"+member), path.Clean("/"+name)))
	}
	for members := tar.NewReader(archive); ; {
		h, err := members.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeLink {
			h.Linkname = place(h.Linkname)
		}
		if err := visit(place(h.Name), h, members); err != nil {
			return err
		}
	}
}

// download answers like an engine with the file that was asked for, which is at a path without links.
func (t *tree) download(w http.ResponseWriter, r *http.Request, asked, at string) error {
	is, err := t.stat(at)
	if err != nil {
		return err
	}
	if is.Name = path.Base(path.Clean("/" + asked)); path.Base(asked) == "." {
		is.Name = "."
	}
	if is.Mode&fs.ModeSymlink != 0 {
		is.LinkTarget, _ = t.resolve(at, true) // it may lead nowhere
	}
	w.Header().Set(headerPathStat, base64.StdEncoding.EncodeToString(wire.Raw(is)))
	if r.Method == http.MethodHead {
		return nil
	}
	t.answer = w.Header()
	t.answer.Set("Content-Type", "application/x-tar")
	if err := t.writeArchive(w, at, is.Name); err != nil {
		t.Cfg.Logger.Warn("a copy from a container broke off", "container", t.container, "err", err)
		_ = http.NewResponseController(w).Flush() // the files so far are whole
		panic(http.ErrAbortHandler)               // the client must not take a part for the whole
	}
	return nil
}

// writeArchive writes the file at a path under a name, and then the mounts below it.
func (t *tree) writeArchive(w io.Writer, top, name string) error {
	times := findExactTimes(t.ctx)
	defer times.close()

	out, first := tar.NewWriter(w), t.mountOf(top)
	rename := func(at string) string {
		if at == top {
			return name
		}
		return strings.TrimSuffix(name, "/") + strings.TrimPrefix(at, strings.TrimSuffix(top, "/"))
	}
	for _, m := range t.mounts {
		from := m.at
		if m == first {
			from = top
		} else if !request.BelowAny(m.at, []string{top}) || t.shared.isClosed(m.at) {
			continue
		}
		err := t.walk(m, from, func(at string, h *tar.Header, content io.Reader) error {
			linksToHidden := h.Typeflag == tar.TypeLink && !t.shared.opens(h.Linkname, false)
			if t.mountOf(at) != m || !t.shared.opens(at, h.Typeflag == tar.TypeDir) || linksToHidden {
				return nil
			}
			h.ModTime = times.refineAt(at, h.ModTime)
			if h.Name, h.Format = rename(at), tar.FormatPAX; h.Typeflag == tar.TypeDir {
				h.Name = strings.TrimSuffix(h.Name, "/") + "/"
			} else if h.Typeflag == tar.TypeLink {
				h.Linkname = rename(h.Linkname)
			}
			if err := out.WriteHeader(h); err != nil {
				return err
			}
			_, err := io.Copy(out, content)
			return err
		})
		if err != nil {
			return err
		}
	}
	return out.Close()
}
