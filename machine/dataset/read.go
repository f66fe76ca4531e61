package dataset

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

// Read returns a file or directory of a version on any node as a tar archive, with the names that Docker's archives have. The root's
// name is ".". Links in the path are followed, and a link to a file outside the archive becomes that file. The good files of a damaged
// copy can be read. A missing path is an [errdefs.ErrNotFound].
func (s *Store) Read(ctx context.Context, node string, v Version, path string) (io.ReadCloser, error) {
	q := request{Version: v, Path: []byte(path)}
	if node != s.cfg.Self {
		return s.ask(ctx, node, pathRead, q)
	}
	in, out := io.Pipe()
	stop := context.AfterFunc(ctx, func() { out.CloseWithError(context.Cause(ctx)) })
	go func() {
		defer stop()
		out.CloseWithError(s.sendArchive(ctx, out, q))
	}()
	archive := bufio.NewReader(in)
	if _, err := archive.Peek(1); err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{archive, in}, nil
}

func (s *Store) sendArchive(ctx context.Context, w io.Writer, q request) error {
	c, err := s.findCopy(ctx, q.Version)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(w, 64<<10)
	if err := c.pack(ctx, tar.NewWriter(buffered), string(q.Path)); err != nil {
		return s.noteDamage(c, err)
	}
	return buffered.Flush()
}

func (c Copy) pack(ctx context.Context, out *tar.Writer, asked string) error {
	t, err := openTree(c.at.files())
	if err != nil {
		return err
	}
	defer t.close()
	clean := path.Clean("/" + asked)[1:]
	p := &packer{tree: t, out: out, name: path.Base(clean), outside: map[string][]string{}}
	if path.Base(asked) == "." {
		p.name = "."
	}
	if p.top, err = filestream.Resolve(clean, t.readLink); err != nil {
		return err
	}
	isFound := p.top == ""
	if isFound {
		if err := p.add(ctx, filestream.Entry{Kind: filestream.Directory}); err != nil {
			return err
		}
	}
	err = c.visit(ctx, func(e filestream.Entry) error {
		if !filestream.IsWithin(e.Path, p.top) || e.Path == p.top && e.IsFile() && p.name == "." {
			return nil
		}
		isFound = true
		return p.add(ctx, e)
	})
	if err != nil {
		return err
	}
	if !isFound {
		return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("dataset %s has no file %q", c.Name, asked))
	}
	if len(p.outside) > 0 {
		err = c.visit(ctx, func(e filestream.Entry) error { return p.addUnderLinks(ctx, e) })
	}
	if err != nil {
		return err
	}
	return out.Close()
}

// packer writes top and the entries below it under another name.
type packer struct {
	*tree
	out       *tar.Writer
	top, name string
	// outside has the links to files that are not below top, by their targets. Only the manifest has the hashes of those.
	outside map[string][]string
}

func (p *packer) add(ctx context.Context, e filestream.Entry) error {
	inside := strings.TrimPrefix(e.Path[len(p.top):], "/")
	if e.Kind == filestream.Link && p.leavesArchive(inside) {
		target, err := filestream.Resolve(e.Path, p.readLink)
		if info, _ := p.stat(target); err == nil && info.Mode&unix.S_IFMT == unix.S_IFREG {
			p.outside[target] = append(p.outside[target], inside)
			return nil
		}
	}
	return p.write(ctx, e, inside)
}

// addUnderLinks writes a file in the place of each link that leads out of the archive to it.
func (p *packer) addUnderLinks(ctx context.Context, e filestream.Entry) error {
	for _, link := range p.outside[e.Path] {
		if err := p.write(ctx, e, link); err != nil {
			return err
		}
	}
	return nil
}

func (p *packer) write(ctx context.Context, e filestream.Entry, inside string) error {
	modified := timeOf(e)
	header := &tar.Header{
		Name: strings.TrimSuffix(p.name+"/"+inside, "/"), Typeflag: tar.TypeReg,
		Mode: int64(modeOf(e) & 0o777), ModTime: time.Unix(modified.Unix()), Size: e.Size,
	}
	if modified.Nsec != 0 { // other formats round to seconds
		header.Format = tar.FormatPAX
	}
	switch e.Kind {
	case filestream.Directory:
		header.Typeflag, header.Name = tar.TypeDir, header.Name+"/"
	case filestream.Link:
		header.Typeflag, header.Linkname = tar.TypeSymlink, e.Target
	}
	if err := p.out.WriteHeader(header); err != nil || !e.IsFile() {
		return err
	}

	// The last piece waits for the check, so that no reader gets all of a damaged file.
	var held []byte
	flush := func(next []byte) error {
		_, err := p.out.Write(held)
		held = append(held[:0], next...)
		return err
	}
	var hasher filestream.Hasher
	if err := p.read(ctx, io.MultiWriter(&hasher, writerFunc(flush)), e.Path, 0, e.Size); err != nil {
		return err
	}
	if hasher.Hash() != e.Hash {
		return differs(e.Path)
	}
	return cmp.Or(flush(nil), ctx.Err())
}

func (p *packer) leavesArchive(link string) bool {
	_, err := filestream.Resolve(link, func(inside string) (string, error) { return p.readLink(path.Join(p.top, inside)) })
	return err != nil
}
