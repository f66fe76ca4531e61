package tree

import (
	"bufio"
	"context"
	"errors"
	"io"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// want is a regular file of the target that waits for its content.
type want struct {
	number  uint64 // of its record
	name    string
	fd      int          // none while old is shared
	names   []sharedName // of old, if it is shared
	inode   uint64
	old     int           // its former content: none, fd itself, or a file that other names still need
	oldSize int64         // bytes
	compare int64         // how many of them may be of use
	data    int64         // how many of those are in no hole; valid once summed is closed
	summed  chan struct{} // closed when the sums of old are written
}

func (w *want) close() {
	for _, n := range w.names {
		closeAll(n.dir)
	}
	if closeAll(w.fd); w.old != w.fd {
		closeAll(w.old)
	}
}

// request asks for files, and then for what follows them.
type request struct {
	wants []*want
	then  byte
}

// wantFile opens or creates the copy of a regular file, and returns its inode number. A copy that has other names, here or
// in the basis, is never written to: a new file takes its place.
func (r *receiver) wantFile(d *directory, e, has *entry) (inode uint64, err error) {
	w := &want{number: r.listed, name: e.name, fd: none, old: none, summed: make(chan struct{})}
	r.wants, r.unasked = append(r.wants, w), r.unasked+1
	const flags = unix.O_NOFOLLOW | unix.O_CLOEXEC
	switch {
	case has == nil:
	case r.filling[has.id.Inode] != nil: // a directory that changes may list a name twice
		err = unix.Unlinkat(d.fd, e.name, 0)
	case has.links == 1 && has.mode&0o200 != 0:
		w.fd, err = unix.Openat(d.fd, e.name, unix.O_RDWR|flags, 0)
		w.old = w.fd
	case r.Share && has.looksLike(e) && r.claim(has):
		w.inode, w.oldSize, w.compare = has.id.Inode, has.size, has.size
		r.filling[w.inode] = w
		w.old, err = unix.Openat(d.fd, e.name, unix.O_RDONLY|flags, 0)
		return w.inode, errors.Join(err, w.addName(d, e.name))
	default:
		if w.old, err = unix.Openat(d.fd, e.name, unix.O_RDONLY|flags, 0); err == nil {
			err = unix.Unlinkat(d.fd, e.name, 0)
		}
	}
	if w.old != none {
		w.oldSize, w.compare = has.size, min(has.size, e.size)
	}
	if err == nil && w.fd == none {
		w.fd, err = unix.Openat(d.fd, e.name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|flags, 0o600|e.mode&0o177)
	}
	if err != nil {
		return 0, err
	}
	made, err := statAt(w.fd, "")
	w.inode, r.filling[made.id.Inode] = made.id.Inode, w
	return w.inode, err
}

// sendRequests writes requests until ctx ends. It has no errors: the reader notices a broken connection, and blocks
// without a sum are sent.
func sendRequests(ctx context.Context, conn io.Writer, requests <-chan request) {
	out := bufio.NewWriter(conn)
	var buf []byte
	for {
		var r request
		select {
		case r = <-requests:
		case <-ctx.Done():
			return
		}
		for _, w := range r.wants {
			out.Write(appendNumbers(out.AvailableBuffer(), askFile, w.number))
			if w.compare > 0 && buf == nil {
				buf = make([]byte, chunkSize)
			}
			readChunks(w.old, 0, w.compare, buf, func(offset int64, chunk []byte) error {
				w.data += int64(len(chunk))
				for at, block := range blocksOf(offset, chunk) {
					if _, err := out.Write(appendSum(out.AvailableBuffer(), sum{len(block), at, xxhash.Sum64(block)})); err != nil {
						return err
					}
				}
				return ctx.Err()
			})
			close(w.summed)
			out.Write(appendSum(out.AvailableBuffer(), sum{}))
		}
		out.WriteByte(r.then)
		out.Flush()
	}
}

// writeBack is how many bytes of a file go to the disk at a time while it arrives. That keeps the final sync short.
const writeBack = 4 << 20

// fill writes the content of the first file that is wanted. Its sums may still be computed meanwhile, but only for later
// offsets.
func (r *receiver) fill(w *want) error {
	e, settled := r.in.entry(), r.in.number(1) == 1
	r.in.require(e.is(unix.S_IFREG) && e.name == "", "a head of no regular file")
	var end, dirty, same int64
	for kind := r.in.record(); kind != sayTail; kind = r.in.record() {
		offset, run := r.in.offset(), r.buf[:r.in.number(chunkSize)]
		length := int64(len(run))
		r.in.require(kind == sayData || kind == saySame && offset <= w.compare-length, "an unexpected record in a file")
		r.in.require(offset >= end && offset <= e.size-length, "bytes out of order")
		if kind == sayData {
			r.in.fill(run)
			r.outcome.Rewritten = w.name
		} else {
			same += length
		}
		if r.in.err != nil {
			return r.in.err
		}
		written, err := r.writeRun(w, kind, end, offset, run)
		if err != nil {
			return w.explain(err)
		}
		if end, dirty = offset+length, dirty+written; dirty >= writeBack {
			unix.SyncFileRange(w.fd, 0, end, unix.SYNC_FILE_RANGE_WRITE)
			dirty = 0
		}
	}
	size := r.in.offset()
	if r.in.err != nil {
		return r.in.err
	}
	select {
	case <-w.summed:
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
	if same != w.data || size != w.oldSize {
		r.outcome.Rewritten = w.name
	}
	if w.isShared() && same == w.data && size == w.oldSize && w.hasAttributes(e, r.buf) {
		_, err := r.noteCopy(w.old, e, settled)
		r.endWant(w)
		return err
	}
	if w.isShared() {
		if err := r.detach(w, end); err != nil {
			return w.explain(err)
		}
	}
	if dirty >= chunkSize {
		unix.SyncFileRange(w.fd, 0, end, unix.SYNC_FILE_RANGE_WRITE)
	}
	if err := w.truncate(end, size); err != nil {
		return w.explain(err)
	}
	if _, err := r.finish(w.fd, e, settled); err != nil {
		return w.explain(err)
	}
	r.endWant(w)
	return nil
}

func (r *receiver) endWant(w *want) {
	w.close()
	delete(r.filling, w.inode)
	r.wants = r.wants[1:]
}

func (w *want) explain(err error) error { return explain("write a file named", []string{w.name}, err) }

// writeRun puts bytes at an offset, after a hole that begins at end. It returns how many it has written.
func (r *receiver) writeRun(w *want, kind byte, end, offset int64, run []byte) (written int64, err error) {
	if w.isShared() {
		if kind == saySame && w.hasHole(end, offset) {
			return 0, nil
		}
		if err := r.detach(w, end); err != nil {
			return 0, err
		}
	}
	inPlace := w.old == w.fd
	if inPlace && end < min(offset, w.oldSize) {
		if err := unix.Fallocate(w.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, end, offset-end); err != nil {
			return 0, err
		}
	}
	if inPlace && kind == saySame {
		return 0, nil
	}
	written = int64(len(run))
	if err := r.takeSpace(written); err != nil {
		return 0, err
	}
	if kind == saySame {
		return written, copyRange(w.old, w.fd, offset, run)
	}
	if r.Report != nil {
		r.Report(written)
	}
	return written, writeAt(w.fd, run, offset)
}

// truncate gives the file its size, with a hole from end on.
func (w *want) truncate(end, size int64) error {
	if w.old == w.fd && w.oldSize > end {
		if err := unix.Ftruncate(w.fd, end); err != nil {
			return err
		}
	}
	if size == end {
		return nil
	}
	return unix.Ftruncate(w.fd, size)
}

// unsettled is the stamp of a copy that the next pass compares in any case.
const unsettled = 2

// finish gives a copy its attributes and notes it in the index. It returns its inode number.
func (r *receiver) finish(fd int, e *entry, settled bool) (inode uint64, err error) {
	if err := setAttributes(fd, e, r.buf); err != nil {
		return 0, err
	}
	if err := setMtime(fd, e.mtime); err != nil {
		return 0, err
	}
	return r.noteCopy(fd, e, settled)
}

func (r *receiver) noteCopy(fd int, e *entry, settled bool) (inode uint64, err error) {
	has, err := statAt(fd, "")
	if err != nil {
		return 0, err
	}
	stamp := uint64(unsettled)
	if settled {
		stamp = r.stamp(e, &has)
	}
	return has.id.Inode, r.index.put(has.id.Inode, stamp)
}

// stamp returns an odd number that stands for a file of the source, in one state, together with its copy.
func (r *receiver) stamp(source, copy *entry) uint64 {
	e := *source
	if e.name = ""; e.is(unix.S_IFREG) {
		e.xattrs = nil // they are not listed, and a change of them changes the ctime
	}
	b := appendEntry(appendText(r.buf[:0], r.Origin), &e)
	return xxhash.Sum64(appendNumbers(b, uint64(copy.id.Born), uint64(copy.size), uint64(copy.mtime.Sec), uint64(copy.mtime.Nsec))) | 1
}
