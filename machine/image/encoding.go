package image

import (
	"bufio"
	"context"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
)

// Positions, sizes and digests are always those of a layer's plain tar. Only a single answer has an encoding, so any holder can
// continue what another has begun, however each stores the layer.

// encoding is the Content-Encoding of a part of a layer.
type encoding string

const (
	plain encoding = ""
	// asStored is a whole layer that its holder keeps with gzip.
	asStored encoding = "gzip"
	// quick halves programs and libraries, about as fast as an engine takes them.
	quick encoding = "s2"
)

// GzipBackend is a Backend whose engine may keep layers with gzip.
type GzipBackend interface {
	// OpenGzip returns such a layer as it is, and the size of that. For any other layer it returns nil.
	OpenGzip(ctx context.Context, id, chain string) (blob io.ReadCloser, size int64, err error)
	// Measure decompresses the layers of an image whose sizes were guessed. See [Image.IsGuessed].
	Measure(ctx context.Context, id string) error
}

// measure makes sure that no size of an image's layers is guessed.
func (m *Mover) measure(ctx context.Context, id string) error {
	if backend, hasGzip := m.cfg.Backend.(GzipBackend); hasGzip {
		return backend.Measure(ctx, id)
	}
	return nil
}

// encodingFor chooses the encoding of plain bytes. Few are not worth the buffers.
func encodingFor(bytes int64) encoding {
	if bytes < windowSize {
		return plain
	}
	return quick
}

// encode returns a writer for plain bytes, or for those that are stored with the encoding. Closing it leaves w open.
func (e encoding) encode(w io.Writer) io.WriteCloser {
	if e == quick {
		return s2.NewWriter(w, s2.WriterConcurrency(1), s2.WriterBlockSize(chunkSize))
	}
	return unencoded{w}
}

type unencoded struct{ io.Writer }

func (unencoded) Close() error { return nil }

// decode returns the plain bytes of an answer.
func (e encoding) decode(body io.Reader) (io.Reader, error) {
	switch e {
	case plain:
		return body, nil
	case quick:
		return s2.NewReader(body, s2.ReaderMaxBlockSize(chunkSize)), nil
	case asStored:
		return gzip.NewReader(bufio.NewReaderSize(body, chunkSize))
	}
	return nil, falsehood("it sends a layer with the encoding %.80q", e)
}
