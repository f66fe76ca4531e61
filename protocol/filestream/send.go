// Package filestream is the format in which clients and hosts send the files of a dataset.
package filestream

import (
	"context"
	"errors"
	"io"
)

// Source is a local directory or file that has been examined.
type Source struct {
	Bytes, Files int64
}

// Scan examines a directory or a single file without reading content. It refuses what a dataset cannot have.
func Scan(ctx context.Context, path string) (*Source, error) { return nil, errors.ErrUnsupported }

// Progress counts the bytes of files that are done, and those among them that had to be sent.
type Progress struct{ Done, Sent int64 }

// Send writes a source as a stream, without the content of the known files. If the source has changed since its scan, Send fails,
// and the stream lacks its end.
func Send(ctx context.Context, w io.Writer, source *Source, known io.Reader, report func(Progress)) error {
	return errors.ErrUnsupported
}
