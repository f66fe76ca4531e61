package code

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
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
	// elfMagic begins the programs of Linux.
	elfMagic = "\x7fELF"
	// readTries is how often a file is read that changes meanwhile.
	readTries = 3
	// maxScript is the size of the largest script whose line ends are converted.
	maxScript = 16 << 20
)

// foreignMagic begins the objects of macOS and Windows, and libraries.
var foreignMagic = []string{"\xcf\xfa\xed\xfe", "\x64\x86", "!<arch>\n"}

// Layer is a tar archive in a temporary file. The caller must close it.
type Layer struct {
	*io.SectionReader
	Digest string // "sha256:…"
	Whole  string // if the layer has only changes, the digest of the layer below it
	// Identity is a digest that is the same for the same files in the same order, whichever layers have them.
	Identity string
	// Content is a digest that is the same for the same files, whatever their times.
	Content string
	Files   int // how many the tree has, and the bytes of their contents
	Bytes   int64
	// Warnings are sentences about files that were removed before they were read.
	Warnings []string
	// Private has the paths of the files that a layer of [ReadLayer] lacks, because only their owner may read them.
	Private []string

	file         *os.File
	entries      []entry
	hasRealTimes bool
}

// Close removes the temporary file.
func (l *Layer) Close() {
	l.file.Close()
	os.Remove(l.file.Name())
}

// Pack reads the files into a layer that replaces [Dir]. They belong to root, and everybody may write to them,
// because a container may run as any user.
func (t *Tree) Pack(ctx context.Context) (*Layer, error) { return t.packUnknown(ctx, nil) }

// packUnknown is Pack, but leaves out the files that have the stamps of known entries. It only lists their entries.
func (t *Tree) packUnknown(ctx context.Context, known map[string]*entry) (*Layer, error) {
	p, err := startLayer()
	if err != nil {
		return nil, err
	}
	p.known = known
	if err := p.pack(ctx, t); err != nil {
		p.Close()
		return nil, err
	}
	return p.Layer, nil
}

// startLayer returns the packer of a new temporary file.
func startLayer() (*packer, error) {
	file, err := os.CreateTemp("", "ddocker-code-")
	if err != nil {
		return nil, explainTemporary(err)
	}
	_ = os.Remove(file.Name()) // where that works for an open file, nothing stays if the program is killed
	return newPacker(file), nil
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
	times   *timetable
	known   map[string]*entry
	survey  *survey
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
	p.survey = t.survey(ctx, p.known)
	p.system, p.times = t.system, t.planTimes(p.survey)
	if err := p.finish(p.writeEntries(ctx, t)); err != nil {
		return err
	}

	onDisk, identity := p.times.reverse(), digest.SHA256.Digester()
	for i, e := range p.entries {
		p.entries[i].OnDisk = onDisk[e.At]
		line := append(append(append(p.buffer[:0], e.Name...), 0), e.Sum...)
		identity.Hash().Write(binary.BigEndian.AppendUint64(line, uint64(e.At)))
	}
	p.Identity, p.Content, p.hasRealTimes = identity.Digest().String(), p.digestContent(), p.times.isReal
	return nil
}

// digestContent returns the [Layer.Content] of the entries.
func (l *Layer) digestContent() string {
	content := digest.SHA256.Digester()
	for _, e := range slices.SortedFunc(slices.Values(l.entries), func(a, b entry) int { return strings.Compare(a.Name, b.Name) }) {
		content.Hash().Write([]byte(e.Name + "\x00" + e.Sum))
	}
	return content.Digest().String()
}

// finish ends the archive, unless its entries have failed with err.
func (p *packer) finish(err error) error {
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
	// The mark comes first, because some engines remove what they have unpacked before it.
	headers := []*tar.Header{newHeader(tar.TypeDir, "", 0o777, p.times.oldest), newHeader(tar.TypeReg, opaque, 0, p.times.oldest)}
	for _, dir := range t.dirs {
		headers = append(headers, newHeader(tar.TypeDir, dir, 0o777, p.times.lookUp(filepath.Join(t.Root, dir))))
	}
	for _, h := range headers {
		if err := p.writeEntry(h, nil); err != nil {
			return err
		}
	}

	var gone []string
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
			return fmt.Errorf("%q is being written, so its copy would be incomplete: wait until it is whole, or name it in %s", f.Path, IgnoreFile)
		}
		p.Files++
	}
	p.Warnings = appendWarning(p.Warnings, "not sent, because they were removed a moment ago: %s", gone)
	return nil
}

func newHeader(kind byte, name string, mode int64, at time.Time) *tar.Header {
	h := &tar.Header{Typeflag: kind, Name: path.Join(Dir[1:], name), Mode: mode, ModTime: at, Format: tar.FormatGNU}
	if at.Nanosecond() != 0 {
		h.Format = tar.FormatPAX
	}
	if kind == tar.TypeDir {
		h.Name += "/"
	}
	return h
}

// writeEntry appends one entry. It returns io.ErrUnexpectedEOF if the content is shorter than the header says.
// Each entry has a tar.Writer of its own, so that a failed one can be taken back.
func (p *packer) writeEntry(h *tar.Header, content io.Reader) error {
	start, w, sum := p.written, tar.NewWriter(p), sha256.New()
	if err := w.WriteHeader(h); err != nil {
		return err
	}
	sum.Write(fmt.Appendf(p.buffer[:0], "%c %o %q", h.Typeflag, h.Mode, h.Linkname))
	if n, err := io.CopyBuffer(w, io.TeeReader(io.LimitReader(content, h.Size), sum), p.buffer); err != nil {
		return err
	} else if n < h.Size {
		return io.ErrUnexpectedEOF
	}
	if err := w.Flush(); err != nil {
		return err
	}

	e := entry{Name: h.Name, At: h.ModTime.UnixNano(), Bytes: h.Size, offset: start, size: p.written - start}
	e.Sum = string(sum.Sum(p.buffer[:0]))
	p.entries = append(p.entries, e)
	return nil
}

// writeFile appends a file, and reports whether it stayed the same while it was read.
func (p *packer) writeFile(ctx context.Context, root string, f File) (settled bool, err error) {
	if f.Link != "" {
		h := newHeader(tar.TypeSymlink, f.Path, 0o777, p.times.lookUp(filepath.Join(root, f.Path)))
		h.Linkname = filepath.ToSlash(f.Link)
		return true, p.writeEntry(h, nil)
	}
	if old := p.survey.unchanged[f.Path]; old != nil {
		e := entry{Name: old.Name, Sum: old.Sum, Bytes: old.Bytes, At: p.times.translate(time.Unix(0, old.Stamp.Modified)).UnixNano()}
		if old.OnDisk == alwaysOldest {
			e.At = p.times.oldest.UnixNano()
		}
		p.entries, p.Bytes = append(p.entries, e), p.Bytes+e.Bytes
		return true, nil
	}

	start, entries := p.written, len(p.entries)
	for try := 1; ; try++ {
		size, settled, err := p.copyFile(ctx, filepath.Join(root, f.Path), f)
		if errors.Is(err, io.ErrUnexpectedEOF) { // it has shrunk
			err = nil
		}
		if err != nil || settled || try == readTries {
			p.Bytes += size
			return settled, err
		}
		p.entries = p.entries[:entries]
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
	h := newHeader(tar.TypeReg, f.Path, 0o666, p.times.translate(before.ModTime()))
	h.Size = before.Size()
	n, _ := file.ReadAt(p.buffer[:256], 0) // errors show when the file is copied
	first, _, _ := bytes.Cut(p.buffer[:n], []byte("\n"))
	script := bytes.HasPrefix(first, []byte("#!"))
	if f.executable || before.Mode()&0o100 != 0 || p.system == platform.Windows && (script || bytes.HasPrefix(first, []byte(elfMagic))) {
		h.Mode = 0o777
	}

	// What macOS or Windows has compiled is of no use on Linux, so make must build it again.
	if p.system.IsForeign() && slices.ContainsFunc(foreignMagic, func(magic string) bool { return bytes.HasPrefix(p.buffer[:n], []byte(magic)) }) {
		h.ModTime = p.times.oldest
	}

	// With the line ends of Windows, a shell would add \r to the last word of each line. Python reads them.
	var content io.Reader = file
	isShell := path.Ext(f.Path) == ".sh" || script && path.Ext(f.Path) != ".py"
	if isShell && bytes.HasSuffix(first, []byte("\r")) && h.Size <= maxScript {
		text, err := io.ReadAll(io.LimitReader(file, h.Size))
		if err != nil {
			return 0, false, err
		}
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
		content, h.Size = bytes.NewReader(text), int64(len(text))
	}

	if err := p.writeEntry(h, content); err != nil {
		return 0, false, err
	}
	after, err := file.Stat()
	if err != nil {
		return h.Size, false, err
	}
	if stamp := p.survey.stamps[f.Path]; stamp.Changed < p.survey.quiet && stamp == p.survey.stampOf(name, after) {
		last := &p.entries[len(p.entries)-1]
		last.Stamp, last.Source = stamp, p.survey.sources[f.Path]
	}
	return h.Size, after.Size() == before.Size() && after.ModTime().Equal(before.ModTime()), nil
}
