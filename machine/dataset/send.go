package dataset

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"os"

	"ddocker/protocol/filestream"
)

func (s *Store) sendManifest(ctx context.Context, w io.Writer, q request) error {
	c, err := s.findCopy(ctx, q.Version)
	if err != nil {
		return err
	}
	file, err := os.Open(c.at.manifest())
	if err == nil {
		defer file.Close()
		_, err = io.Copy(w, file)
	}
	return s.noteDamage(c, err)
}

// sendContent sends the listed files from their offsets on, with nothing between them. The receiver checks them, so a damaged
// copy serves, too.
func (s *Store) sendContent(ctx context.Context, w io.Writer, q request) error {
	if a := s.findArrival(q); a != nil {
		if t, err := openTree(a.at.files()); err == nil { // or else it has just become whole
			defer t.close()
			return sendFiles(ctx, w, t, q.Files, a)
		}
	}
	c, err := s.findCopy(ctx, q.Version)
	if err != nil {
		return err
	}
	t, err := openTree(c.at.files())
	if err == nil {
		defer t.close()
		err = sendFiles(ctx, w, t, q.Files, &arrival{isWhole: true})
	}
	return s.noteDamage(c, err)
}

func sendFiles(ctx context.Context, w io.Writer, t *tree, list []byte, a *arrival) error {
	out := bufio.NewWriterSize(w, 64<<10)
	defer out.Flush() // the files before a damaged one are of use
	for e, err := range filestream.ReadList(bytes.NewReader(list)) {
		for err == nil && e.Offset < e.Size {
			var has int64
			if has, err = a.await(ctx, e, out.Flush); err == nil {
				err = t.read(ctx, out, e.Path, e.Offset, has)
			}
			e.Offset = has
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkSuspects reads the manifest and the listed files, after a receiver has got bad bytes.
func (s *Store) checkSuspects(ctx context.Context, _ io.Writer, q request) error {
	ctx = context.WithoutCancel(ctx) // a huge file takes longer than the receiver waits
	c, err := s.findCopy(ctx, q.Version)
	if err != nil {
		return err
	}
	t, err := openTree(c.at.files())
	if err != nil {
		return s.noteDamage(c, err)
	}
	defer t.close()
	for e, unread := range filestream.ReadList(bytes.NewReader(q.Files)) {
		if unread == nil {
			err = cmp.Or(err, t.checkFile(ctx, e, readAll))
		}
	}
	return s.noteDamage(c, cmp.Or(err, c.checkManifest(ctx)))
}
