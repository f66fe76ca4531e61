package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/internal/crash"
)

// errBusy means that this host already sends mostStreams layers.
var errBusy = errors.New("this host is already sending too many layers")

// span is a part of a layer: the bytes from from up to to, without to.
type span struct {
	from, to int64 // to is -1 for the end of the layer
}

// spanOf parses the Range header, which may have only one range.
func spanOf(r *http.Request) (span, error) {
	text, ok := strings.CutPrefix(r.Header.Get("Range"), "bytes=")
	if !ok {
		return span{0, -1}, nil
	}
	first, last, _ := strings.Cut(text, "-")
	from, err := strconv.ParseInt(first, 10, 64)
	to := int64(-1)
	if err == nil && last != "" {
		to, err = strconv.ParseInt(last, 10, 64)
		to++
	}
	if err != nil || from < 0 || to >= 0 && to <= from {
		return span{}, fmt.Errorf("range %.80q: %w", text, errPassed)
	}
	return span{from, to}, nil
}

// within limits the span to a layer of size bytes.
func (s span) within(size int64) (span, error) {
	if s.to < 0 || s.to > size {
		s.to = size
	}
	if s.from >= s.to {
		return s, fmt.Errorf("byte %d of %d: %w", s.from, size, errPassed)
	}
	return s, nil
}

func (m *Mover) serveLayer(w http.ResponseWriter, r *http.Request) {
	select {
	case m.serving <- struct{}{}:
		defer func() { <-m.serving }()
	default:
		refuse(w, errBusy)
		return
	}
	p := part{r.PathValue("id"), r.PathValue("chain")}
	asked, err := spanOf(r)
	if err != nil {
		refuse(w, err)
		return
	}
	m.mu.Lock()
	fl := m.flows[p]
	m.mu.Unlock()
	if fl != nil {
		err = m.forward(w, r, fl, asked)
	} else if content := m.recent.find(p); content != nil && r.URL.Query().Has("join") {
		err = m.forwardRecent(w, content, asked)
	} else {
		err = m.send(w, r, p, asked)
	}
	if err != nil {
		refuse(w, err)
	}
}

// forward sends a layer that this host is still receiving. If it returns an error, nothing was
// sent.
func (m *Mover) forward(w http.ResponseWriter, r *http.Request, fl *flow, asked span) error {
	asked, err := asked.within(fl.size)
	if err != nil {
		return err
	}
	fo, err := fl.follow(asked.from, r.URL.Query().Has("join"))
	if err != nil {
		return err
	}
	defer fo.close()
	asked.from = fo.pos
	if asked, err = asked.within(fl.size); err != nil {
		return err
	}
	m.copyOut(w, asked, fl.size, plainSource(asked, func(p []byte) (int, error) { return fo.read(r.Context(), p) }))
	return nil
}

// forwardRecent sends a small layer that this host has just received. If it returns an error, nothing
// was sent.
func (m *Mover) forwardRecent(w http.ResponseWriter, content []byte, asked span) error {
	size := int64(len(content))
	asked, err := asked.within(size)
	if err == nil {
		m.copyOut(w, asked, size, plainSource(asked, bytes.NewReader(content[asked.from:]).Read))
	}
	return err
}

// send sends a layer that this host has, or redirects to a node that forwards it. If it returns
// an error, nothing was sent.
func (m *Mover) send(w http.ResponseWriter, r *http.Request, p part, asked span) error {
	im, err := m.lookUp(w, r)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(im.Layers, func(l Layer) bool { return l.Chain == p.chain })
	if i < 0 {
		return fmt.Errorf("layer %.80q: %w", p.chain, ErrNotFound)
	}
	size := im.Layers[i].Size
	if asked, err = asked.within(size); err != nil {
		return err
	}
	q := r.URL.Query()
	forwarder, s := m.lines.join(p, newcomer{m.cfg.From(r), asked, size, q.Has("direct") || q.Has("join")})
	if forwarder != "" {
		w.Header().Set(forwarderHeader, forwarder)
		w.WriteHeader(http.StatusTemporaryRedirect)
		return nil
	}
	defer m.lines.leave(p)
	from, err := patiently(w, r, func(ctx context.Context) (source, error) { return m.openSource(ctx, p, asked, size) })
	if err != nil {
		return err
	}
	defer from.closer.Close()

	// The line needs about the position in the plain layer.
	read, left, plainPerByte := from.read, from.length, float64(asked.to-asked.from)/float64(from.length)
	from.read = func(p []byte) (int, error) {
		n, err := read(p)
		left -= int64(n)
		s.pos.Store(asked.to - int64(float64(left)*plainPerByte))
		return n, err
	}
	m.copyOut(w, asked, size, from)
	return nil
}

// source gives the bytes of an answer.
type source struct {
	read     func([]byte) (int, error)
	closer   io.Closer // nil if there is nothing to close
	length   int64     // how many bytes are to be read
	encoding encoding
}

func plainSource(asked span, read func([]byte) (int, error)) source {
	return source{read: read, length: asked.to - asked.from, encoding: encodingFor(asked.to - asked.from)}
}

// openSource opens a part of one of this host's layers, which has size bytes.
func (m *Mover) openSource(ctx context.Context, p part, asked span, size int64) (source, error) {
	if backend, hasGzip := m.cfg.Backend.(GzipBackend); hasGzip && asked == (span{0, size}) {
		if blob, length, _ := backend.OpenGzip(ctx, p.id, p.chain); blob != nil { // after an error, Open has other ways
			return source{read: blob.Read, closer: blob, length: length, encoding: asStored}, nil
		}
	}

	layer, err := m.cfg.Backend.Open(ctx, p.id, p.chain, asked.from)
	if err != nil {
		return source{}, err
	}
	from := plainSource(asked, layer.Read)
	from.closer = layer
	return from, nil
}

// copyOut sends a part of a layer of size bytes. It breaks the connection if the bytes end too
// early, or if the receiver takes none for stallTimeout.
func (m *Mover) copyOut(w http.ResponseWriter, asked span, size int64, from source) {
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", asked.from, asked.to-1, size))
	if from.encoding != plain {
		h.Set("Content-Encoding", string(from.encoding))
	}
	if from.encoding != quick {
		h.Set("Content-Length", strconv.FormatInt(from.length, 10))
	}
	w.WriteHeader(http.StatusPartialContent)
	out := http.NewResponseController(w)
	out.Flush() // the first byte may take a while
	buffer := m.chunks.Get().(*[]byte)
	defer m.chunks.Put(buffer)
	body := from.encoding.encode(w)
	for left := from.length; left > 0; {
		n, err := from.read((*buffer)[:min(chunkSize, left)])
		if n > 0 {
			out.SetWriteDeadline(time.Now().Add(stallTimeout)) // if deadlines are not supported, the write blocks until the connection ends
			if _, err := body.Write((*buffer)[:n]); err != nil {
				return
			}
			left -= int64(n)
			m.cfg.Crash.At(crash.ImageSending)
		}
		if err != nil && left > 0 {
			panic(http.ErrAbortHandler)
		}
	}
	if body.Close() == nil {
		_ = out.SetWriteDeadline(time.Time{}) // the connection may be used again
	}
}
