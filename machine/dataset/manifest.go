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

// writeManifest stores the entries that list adds.
func writeManifest(at slot, list func(add func(filestream.Entry) error) error) (protocol.DatasetContent, error) {
	var content protocol.DatasetContent
	file, err := os.Create(at.manifest())
	if err != nil {
		return content, err
	}
	digest := sha256.New()
	out := filestream.NewWriter(io.MultiWriter(file, digest))
	err = list(func(e filestream.Entry) error {
		if e.IsFile() {
			content.Files++
			content.Bytes += e.Size
		}
		e.Offset = 0
		return out.Add(e)
	})
	err = cmp.Or(err, out.Close(), file.Close())
	content.Digest = formatDigest(digest)
	return content, err
}
