package tree

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// whiteoutPrefix begins the name of a layer's file that stands for a deleted one.
	whiteoutPrefix = ".wh."
	// capabilityXattr is the only extended attribute that engines put into a layer.
	capabilityXattr = "security.capability"
	// paxXattr begins the key of an extended attribute in a tar.
	paxXattr = "SCHILY.xattr."
)

// Changes are what a container has added to its image, changed in it, or deleted from it. As a layer, they have the same
// files and attributes as the commit of an engine with containerd's store.
type Changes struct {
	// Upper and Lower are the directories of the container's overlay, top first.
	Upper string
	Lower []string
	// Root, unless it is empty, has the names that lead to a directory that the image lacks. That is the layer's root then.
	Root []string
	// Scratch is a free path for the names of hard links, which need no memory then.
	Scratch string
}

// Size returns how many bytes [Changes.Write] would write now.
func (c Changes) Size(ctx context.Context) (int64, error) {
	return CountBytes(func(out io.Writer) error { return c.write(ctx, out, false) })
}

// Write writes the layer as a tar. It fails with an [*UnsupportedError] if only the mounted overlay has the files.
func (c Changes) Write(ctx context.Context, out io.Writer) error { return c.write(ctx, out, true) }

// CountBytes returns how many bytes a function writes.
func CountBytes(write func(io.Writer) error) (int64, error) {
	var size byteCounter
	err := write(&size)
	return int64(size), err
}

type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

// changeWriter is one pass over an upper directory.
type changeWriter struct {
	*walker
	out         *tar.Writer
	links       *links
	withContent bool

	dirs   []changedDir // those that are being read, from the root on
	places []*directory // the same, for links
}

// changedDir is a directory of the upper one.
type changedDir struct {
	path     string // in the layer, with a slash at the end unless it is the root
	lower    lowerDir
	isOpaque bool        // the container sees nothing of lower
	unsent   *tar.Header // of an unchanged directory, until something in it is written
}

func (c Changes) write(ctx context.Context, out io.Writer, withContent bool) error {
	w := changeWriter{walker: newWalker(Source{Dir: c.Upper}), out: tar.NewWriter(out), links: newLinks(c.Scratch), withContent: withContent}
	defer w.close()

	if err := w.enterLayer(c); err != nil {
		return err
	}
	for len(w.dirs) > 0 {
		if err := errors.Join(context.Cause(ctx), w.step()); err != nil {
			return err
		}
	}
	return w.out.Close()
}

func (w *changeWriter) close() {
	w.walker.close()
	w.links.close()
	for _, d := range w.dirs {
		closeAll(d.lower...)
	}
}

// enterLayer begins the walk at the root of the layer.
func (w *changeWriter) enterLayer(c Changes) error {
	root, handle, err := w.begin(c.Root)
	if closeAll(handle); err != nil {
		return err
	}
	if !root.is(unix.S_IFDIR) {
		return unix.ENOTDIR
	}

	lower, err := openLower(c.Lower)
	if err != nil {
		return err
	}
	w.dirs, w.places = []changedDir{{lower: lower}}, []*directory{{place: inRoot}}
	if len(c.Root) == 0 {
		return nil
	}

	// Below a name that the image lacks, it has nothing. Otherwise the directory could have files of the image.
	switch _, _, err := lower.find(c.Root[0]); {
	case err == nil:
		return &UnsupportedError{"a part of its path is in the image"}
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	closeAll(lower...)
	w.dirs[0].lower = nil
	return nil
}

// step writes the next file, or leaves a directory.
func (w *changeWriter) step() error {
	e, handle, err := w.next()
	if err != nil {
		return err
	}
	if e == nil {
		last := len(w.dirs) - 1
		closeAll(w.dirs[last].lower...)
		w.dirs, w.places = w.dirs[:last], w.places[:last]
		return nil
	}

	defer closeAll(handle)
	return w.explain(e.name, w.add(e, handle))
}

func (w *changeWriter) add(e *entry, handle int) (err error) {
	if handle != none {
		if e.xattrs, err = w.readXattrs(handle); err != nil {
			return err
		}
	}
	if err := checkOverlay(e.xattrs); err != nil {
		return err
	}

	parent := w.dirs[len(w.dirs)-1]
	if e.isWhiteout() {
		return w.addWhiteout(e.name)
	}
	isSame, err := parent.lower.hasSame(e, handle, w.buf)
	if err != nil {
		return err
	}

	header := w.header(e, parent.path+e.name)
	if header == nil {
		return nil
	}
	header.ModTime = header.ModTime.Truncate(time.Second)
	if capability := e.xattr(capabilityXattr); capability != "" {
		header.PAXRecords = map[string]string{paxXattr + capabilityXattr: capability}
	}

	switch {
	case e.is(unix.S_IFDIR):
		return w.addDirectory(e, header, isSame)
	case e.links > 1:
		return w.addLinked(e, header, handle)
	case isSame: // overlayfs copies a file as soon as it is opened for writing
		return nil
	}
	return w.addFile(header, handle)
}

func (w *changeWriter) addDirectory(e *entry, header *tar.Header, isSame bool) error {
	parent := w.dirs[len(w.dirs)-1]
	lower, err := parent.lower.enter(e.name)
	if err != nil {
		return err
	}

	dir := changedDir{path: header.Name, lower: lower, isOpaque: parent.isOpaque || e.xattr(opaqueXattr) == "y", unsent: header}
	w.dirs, w.places = append(w.dirs, dir), append(w.places, &directory{name: e.name})
	if !isSame {
		if err := w.addParents(); err != nil {
			return err
		}
	}
	if !dir.isOpaque {
		return nil
	}

	// The directory was made anew, which has deleted all that it lacks.
	names, err := lower.list(w.buf)
	for _, name := range names {
		if _, absence := statAt(w.stack[len(w.stack)-1].fd, name); absence == unix.ENOENT {
			err = errors.Join(err, w.addWhiteout(name))
		} else {
			err = errors.Join(err, absence)
		}
	}
	return err
}

// addParents writes the directories that lead to a change.
func (w *changeWriter) addParents() error {
	for i := range w.dirs {
		if header := w.dirs[i].unsent; header != nil {
			w.dirs[i].unsent = nil
			if err := w.out.WriteHeader(header); err != nil {
				return err
			}
		}
	}
	return nil
}

// addWhiteout deletes a file of the present directory, if the image has it.
func (w *changeWriter) addWhiteout(name string) error {
	dir := w.dirs[len(w.dirs)-1]
	if _, _, err := dir.lower.find(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return w.addFile(&tar.Header{Typeflag: tar.TypeReg, Name: dir.path + whiteoutPrefix + name, ModTime: time.Unix(0, 0)}, none)
}

// addLinked writes a file that has several names. Only the first gets the content.
func (w *changeWriter) addLinked(e *entry, header *tar.Header, handle int) error {
	first, err := w.links.find(e.id)
	if err != nil {
		return err
	}
	if first == nil {
		return errors.Join(w.links.remember(w.places, e, 0), w.addFile(header, handle))
	}

	dirs, err := w.links.trace(first)
	if err != nil {
		return err
	}
	header.Typeflag, header.Linkname, header.Size = tar.TypeLink, strings.Join(append(dirs, first.name), "/"), 0
	return w.addFile(header, none)
}

func (w *changeWriter) addFile(header *tar.Header, handle int) error {
	if err := w.addParents(); err != nil {
		return err
	}
	if err := w.out.WriteHeader(header); err != nil || header.Size == 0 {
		return err
	}

	var content io.Reader = unreadContent{}
	if w.withContent {
		file, err := os.Open(pathOf(handle))
		if err != nil {
			return err
		}
		defer file.Close()
		content = file
	}

	// The next header fails if the file has shrunk.
	_, err := io.CopyBuffer(w.out, io.LimitReader(content, header.Size), w.buf)
	return err
}

// unreadContent stands for any content where only its length matters.
type unreadContent struct{}

func (unreadContent) Read(p []byte) (int, error) { return len(p), nil }

// xattr returns the value of an extended attribute, or "".
func (e *entry) xattr(name string) string {
	if i := slices.IndexFunc(e.xattrs, func(x xattr) bool { return x.name == name }); i >= 0 {
		return e.xattrs[i].value
	}
	return ""
}
