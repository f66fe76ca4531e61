package code

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/opencontainers/go-digest"

	"ddocker/cli/platform"
)

const (
	// whiteout begins the names by which a layer removes files of those below it. With opaque it removes
	// all of a directory.
	whiteout = ".wh."
	opaque   = whiteout + whiteout + ".opq"
	// fixedTime is the start of the year 2000. Tools that make zip files refuse times before 1980.
	fixedTime = 946684800
	// elfMagic begins the programs of Linux.
	elfMagic = "\x7fELF"
	// readTries is how often a file is read that changes meanwhile.
	readTries = 3
)

// Layer is a tar archive in a temporary file. The caller must close it.
type Layer struct {
	*io.SectionReader
	Digest string // "sha256:…"
	Files  int    // how many it has, and the bytes of their contents
	Bytes  int64
	// Warnings are sentences about files that have changed while they were read, or will not work in a container.
	Warnings []string

	file *os.File
}

// Close removes the temporary file.
func (l *Layer) Close() {
	l.file.Close()
	os.Remove(l.file.Name())
}

// Pack reads the files into a layer that replaces [Dir]. They belong to root, and everybody may write to them,
// because a container may run as any user.
func (t *Tree) Pack(ctx context.Context) (*Layer, error) {
	file, err := os.CreateTemp("", "ddocker-code-")
	if err != nil {
		return nil, explainTemporary(err)
	}
	os.Remove(file.Name()) // where that works for an open file, nothing stays if the program is killed
	p := newPacker(file)
	if err := p.pack(ctx, t); err != nil {
		p.Close()
		return nil, err
	}
	return p.Layer, nil
}

func explainTemporary(err error) error {
	return fmt.Errorf("keep a copy of the files to send: %w: set TMPDIR, or TMP on Windows, to a directory with free space", err)
}

// packer is a Layer under construction.
type packer struct {
	*Layer
	out     *bufio.Writer // it keeps its first error for Flush
	written int64
	buffer  []byte
	system  platform.System
	crlf    []string // scripts with the line ends of Windows
}

func newPacker(file *os.File) *packer {
	return &packer{Layer: &Layer{file: file}, out: bufio.NewWriterSize(file, 256<<10), buffer: make([]byte, 64<<10)}
}

// Write appends to the archive.
func (p *packer) Write(data []byte) (int, error) {
	n, err := p.out.Write(data)
	p.written += int64(n)
	return n, err
}

func (p *packer) pack(ctx context.Context, t *Tree) error {
	p.system = t.system
	err := p.writeEntries(ctx, t)
	if err == nil {
		err = tar.NewWriter(p).Close()
	}
	if failed := p.out.Flush(); failed != nil {
		return explainTemporary(failed)
	}
	if err != nil {
		return err
	}
	p.SectionReader = io.NewSectionReader(p.file, 0, p.written)
	sum, err := digest.FromReader(io.NewSectionReader(p.file, 0, p.written))
	p.Digest = sum.String()
	return err
}

func (p *packer) writeEntries(ctx context.Context, t *Tree) error {
	for _, dir := range slices.Concat([]string{""}, t.dirs) {
		if err := p.writeEntry(newHeader(tar.TypeDir, dir, 0o777), nil); err != nil {
			return err
		}
		if dir == "" { // first, because some engines remove what they have unpacked before it
			if err := p.writeEntry(newHeader(tar.TypeReg, opaque, 0), nil); err != nil {
				return err
			}
		}
	}
	var gone, changing []string
	for _, f := range t.Files {
		settled, err := p.writeFile(ctx, t.Root, f)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, fs.ErrNotExist):
			gone = append(gone, f.Path)
			continue
		case err != nil:
			return explainUnreadable(f.Path, err)
		case !settled:
			changing = append(changing, f.Path)
		}
		p.Files++
	}
	p.Warnings = appendWarning(p.Warnings, "not sent, because they were removed a moment ago: %s", gone)
	p.Warnings = appendWarning(p.Warnings, "files that are being written may have been sent incomplete: %s", changing)
	p.Warnings = appendWarning(p.Warnings, `Linux cannot run scripts whose lines end with CRLF: %s: save them with LF, and let git keep that with "* text=auto eol=lf" in .gitattributes`, slices.Compact(p.crlf))
	return nil
}

func newHeader(kind byte, name string, mode int64) *tar.Header {
	h := &tar.Header{Typeflag: kind, Name: path.Join(Dir[1:], name), Mode: mode, ModTime: time.Unix(fixedTime, 0), Format: tar.FormatGNU}
	if kind == tar.TypeDir {
		h.Name += "/"
	}
	return h
}

// writeEntry appends one entry. It returns io.ErrUnexpectedEOF if the content is shorter than the header says.
// Each entry has a tar.Writer of its own, so that a failed one can be taken back.
func (p *packer) writeEntry(h *tar.Header, content io.Reader) error {
	w := tar.NewWriter(p)
	if err := w.WriteHeader(h); err != nil || h.Size == 0 {
		return err
	}
	if n, err := io.CopyBuffer(w, io.LimitReader(content, h.Size), p.buffer); err != nil {
		return err
	} else if n < h.Size {
		return io.ErrUnexpectedEOF
	}
	return w.Flush()
}

// writeFile appends a file, and reports whether it stayed the same while it was read.
func (p *packer) writeFile(ctx context.Context, root string, f File) (settled bool, err error) {
	if f.Link != "" {
		h := newHeader(tar.TypeSymlink, f.Path, 0o777)
		h.Linkname = filepath.ToSlash(f.Link)
		return true, p.writeEntry(h, nil)
	}
	start := p.written
	for try := 1; ; try++ {
		size, settled, err := p.copyFile(ctx, filepath.Join(root, f.Path), f)
		if shrunk := errors.Is(err, io.ErrUnexpectedEOF); shrunk && try == readTries {
			return false, errors.New("it keeps changing")
		} else if !shrunk && (err != nil || settled || try == readTries) {
			p.Bytes += size
			return settled, err
		}
		if err := p.out.Flush(); err != nil {
			return false, err
		}
		if p.written, err = p.file.Seek(start, io.SeekStart); err != nil {
			return false, err
		}
	}
}

func (p *packer) copyFile(ctx context.Context, name string, f File) (size int64, settled bool, err error) {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return 0, false, err
	}
	defer file.Close()
	defer context.AfterFunc(ctx, func() { file.Close() })()
	before, err := file.Stat()
	if err != nil {
		return 0, false, err
	}
	if before.Mode().Type()&^fs.ModeIrregular != 0 {
		return 0, false, fs.ErrNotExist
	}
	h := newHeader(tar.TypeReg, f.Path, 0o666)
	h.Size = before.Size()
	n, _ := file.ReadAt(p.buffer[:256], 0) // errors show when the file is copied
	first, _, _ := bytes.Cut(p.buffer[:n], []byte("\n"))
	script := bytes.HasPrefix(first, []byte("#!"))
	if f.executable || before.Mode()&0o100 != 0 || p.system == platform.Windows && (script || bytes.HasPrefix(first, []byte(elfMagic))) {
		h.Mode = 0o777
	}
	if bytes.HasSuffix(first, []byte("\r")) && (path.Ext(f.Path) == ".sh" || script && path.Ext(f.Path) != ".py") { // Python reads them
		p.crlf = append(p.crlf, f.Path)
	}
	h.ModTime = h.ModTime.Add(-p.chooseAge(f.Path, io.NewSectionReader(file, 0, h.Size)))
	if err := p.writeEntry(h, file); err != nil {
		return 0, false, err
	}
	after, err := file.Stat()
	return h.Size, err == nil && after.Size() == h.Size && after.ModTime().Equal(before.ModTime()), err
}

// chooseAge returns how much older than fixedTime a file is in the layer. Errors show when the file is copied.
//
// Python takes a cached module for valid if its source has the same time and size, so the time of a source
// depends on its content. Compiled files are older than their sources, so that make builds them again.
func (p *packer) chooseAge(name string, content *io.SectionReader) time.Duration {
	if path.Ext(name) == ".py" {
		sum := crc32.NewIEEE()
		io.CopyBuffer(sum, content, p.buffer)
		return time.Duration(sum.Sum32()>>3) * time.Second // at most 17 years
	}
	n, _ := content.Read(p.buffer[:8])
	for _, magic := range []string{elfMagic, "\xcf\xfa\xed\xfe", "!<arch>\n"} {
		if bytes.HasPrefix(p.buffer[:n], []byte(magic)) {
			return time.Hour
		}
	}
	return 0
}
