package image

import (
	"errors"
	"io"
)

// chunksAhead is how many chunks a writer may be ahead of its reader.
const chunksAhead = 16

// aheadReader lets the two ends of a pipe work at the same time.
type aheadReader struct {
	pipe       *io.PipeReader
	full, free chan []byte
	closed     chan struct{}
	err        error // is set before full is closed

	chunk, unread []byte
}

// newBufferedPipe returns a pipe whose writer gets errArchiveClosed once the reader is closed. That may happen during a Read.
func newBufferedPipe() (io.ReadCloser, *io.PipeWriter) {
	pipe, w := io.Pipe()
	r := &aheadReader{pipe: pipe, full: make(chan []byte, chunksAhead), free: make(chan []byte, chunksAhead), closed: make(chan struct{})}
	for range chunksAhead {
		r.free <- nil
	}
	go r.fill()
	return r, w
}

func (r *aheadReader) fill() {
	defer close(r.full)

	var chunk []byte
	for r.err == nil {
		select {
		case chunk = <-r.free:
		case <-r.closed:
			r.err = errArchiveClosed
			return
		}
		if chunk == nil {
			chunk = make([]byte, chunkSize)
		}

		var n int
		n, r.err = r.pipe.Read(chunk[:chunkSize])
		r.full <- chunk[:n]
	}
}

func (r *aheadReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.chunk != nil {
			r.free <- r.chunk
		}

		var isOpen bool
		if r.chunk, isOpen = <-r.full; !isOpen {
			return 0, r.err
		}
		r.unread = r.chunk
	}

	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *aheadReader) Close() error {
	close(r.closed)
	return r.pipe.CloseWithError(errArchiveClosed)
}

// firstCause returns the error of a pipe's writer or of its reader that has caused the other.
func firstCause(ofWriter, ofReader error) error {
	if ofWriter == nil || ofReader != nil && errors.Is(ofWriter, errArchiveClosed) {
		return ofReader
	}
	return ofWriter
}
