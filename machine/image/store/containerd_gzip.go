package store

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"

	"github.com/moby/go-archive/compression"
)

// To decompress a layer only for its size would take longer than to send it.

// unpacker is an engine that knows about how many bytes the files of a layer take.
type unpacker interface {
	UnpackedSize(ctx context.Context, chain string) (int64, error)
}

// openGzip opens a blob that has gzip's format. For any other it returns nil.
func (c *Containerd) openGzip(d descriptor) (*os.File, error) {
	path, err := c.blob(d.Digest)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	var magic [4]byte
	n, err := f.ReadAt(magic[:], 0)
	if compression.Detect(magic[:n]) == compression.Gzip {
		return f, nil
	}
	if err == io.EOF {
		err = nil
	}
	return nil, errors.Join(err, f.Close())
}

// OpenGzip implements image.GzipBackend.
func (c *Containerd) OpenGzip(ctx context.Context, id, chain string) (io.ReadCloser, int64, error) {
	d, err := c.findLayer(ctx, id, chain)
	if err != nil {
		return nil, 0, err
	}
	f, err := c.openGzip(d)
	if f == nil {
		return nil, 0, err
	}
	return f, d.Size, nil
}

// Measure implements image.GzipBackend.
func (c *Containerd) Measure(ctx context.Context, id string) error {
	its, err := c.reading(ctx, id)
	for _, d := range its.blobs {
		if err == nil {
			_, err = c.measure(ctx, d)
		}
	}
	return err
}

// readGzipSize returns the number that ends a gzip blob, or 0. That is the size of its last stream, without multiples of 4 GiB.
func (c *Containerd) readGzipSize(d descriptor) int64 {
	f, _ := c.openGzip(d) // reading the layer reports the error
	if f == nil {
		return 0
	}
	defer f.Close()

	var size [4]byte
	if _, err := f.ReadAt(size[:], d.Size-int64(len(size))); err != nil {
		return 0
	}
	return int64(binary.LittleEndian.Uint32(size[:]))
}

// guessSize returns the size that the tar in a gzip blob almost certainly has, or 0.
func (c *Containerd) guessSize(ctx context.Context, d descriptor, chain string) int64 {
	c.mu.Lock()
	size, isKnown := c.guesses[d.Digest]
	c.mu.Unlock()
	if isKnown {
		return size
	}

	engine, canTell := c.engine.(unpacker)
	if size = c.readGzipSize(d); size == 0 || !canTell {
		return 0
	}
	unpacked, err := engine.UnpackedSize(ctx, chain)
	if err != nil {
		return 0
	}
	size = completeGzipSize(size, d.Size, unpacked)

	c.mu.Lock()
	defer c.mu.Unlock()
	remember(c.guesses, maxSizes, d.Digest, size)
	return size
}

// completeGzipSize adds the multiple of 4 GiB that brings a result of readGzipSize nearest to the size of the layer's files. It
// returns 0 if no tar in a blob of that size can have the result.
func completeGzipSize(size, blob, unpacked int64) int64 {
	const wrap, tarBlock = 1 << 32, 512
	size += wrap * max(0, int64(math.Round(float64(unpacked-size)/wrap)))

	// What cannot be compressed grows a little.
	if size%tarBlock != 0 || size < blob-blob/100 {
		return 0
	}
	return size
}
