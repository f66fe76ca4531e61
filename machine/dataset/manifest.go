package dataset

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

var errBadManifest = fmt.Errorf("the list of files %w", errDiffers)

func formatDigest(h hash.Hash) string { return fmt.Sprintf("sha256:%x", h.Sum(nil)) }

// entries reads the copy's manifest. A wrong digest shows only at the end.
func (c Copy) entries(ctx context.Context) filestream.Entries {
	return func(yield func(filestream.Entry, error) bool) {
		file, err := os.Open(c.at.manifest())
		if err != nil {
			yield(filestream.Entry{}, err)
			return
		}
		defer file.Close()
		digest := sha256.New()
		for e, err := range filestream.ReadList(io.TeeReader(file, digest)) {
			if _, isOfDisk := errors.AsType[*os.PathError](err); err != nil && !isOfDisk {
				err = errBadManifest
			}
			if err = cmp.Or(err, ctx.Err()); !yield(e, err) || err != nil {
				return
			}
		}
		if formatDigest(digest) != c.Content.Digest {
			yield(filestream.Entry{}, errBadManifest)
		}
	}
}

// visit calls a function for each entry of the manifest, until the first error.
func (c Copy) visit(ctx context.Context, visit func(filestream.Entry) error) error {
	for e, err := range c.entries(ctx) {
		if err == nil {
			err = visit(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c Copy) checkManifest(ctx context.Context) error {
	return c.visit(ctx, func(filestream.Entry) error { return nil })
}

// maxRewinds keeps an archive in random order from reading a manifest once for each file.
const maxRewinds = 64

// finder looks up paths in a manifest. It is quick while they come in the manifest's order, and otherwise begins again.
type finder struct {
	entries filestream.Entries
	cursor  *filestream.Cursor // nil before the first find
	last    string
	rewinds int
}

// find returns the zero value if there is no such entry, if the manifest cannot be read, or after too many rewinds.
func (f *finder) find(path string) filestream.Entry {
	if filestream.Compare(path, f.last) < 0 && f.rewinds < maxRewinds {
		f.close()
		f.rewinds++
	}
	if f.cursor == nil {
		f.cursor = filestream.NewCursor(f.entries)
	}

	f.last = path
	return f.cursor.Find(path)
}

func (f *finder) close() {
	if f.cursor != nil {
		f.cursor.Close()
		f.cursor = nil
	}
}

// writeManifest stores the draft's records, and the entries that list adds.
func (d *Draft) writeManifest(list func(add func(filestream.Entry) error) error) (protocol.DatasetContent, error) {
	var content protocol.DatasetContent
	file, err := os.Create(d.at.manifest())
	if err != nil {
		return content, err
	}
	digest := sha256.New()
	out := filestream.NewWriter(io.MultiWriter(file, digest))
	for _, record := range d.Records {
		err = cmp.Or(err, out.AddRecord(record))
	}

	listed := list(func(e filestream.Entry) error {
		if e.IsFile() {
			content.Files++
			content.Bytes += e.Size
		}
		e.Offset = 0
		return out.Add(e)
	})
	err = cmp.Or(err, listed, out.Close(), file.Close())
	content.Digest = formatDigest(digest)
	return content, err
}
