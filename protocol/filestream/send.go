package filestream

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
)

// Progress counts the bytes of files that are done, and those among them that had to be sent.
type Progress struct{ Done, Sent int64 }

// Send writes a source as a stream, without the content of the known files. If the source has changed since its scan, Send fails,
// and the stream lacks its end. Known and report may be nil.
func Send(ctx context.Context, w io.Writer, source *Source, known io.Reader, report func(Progress)) error {
	if known == nil {
		known = strings.NewReader(firstLine + string(markEnd))
	}
	if report == nil {
		report = func(Progress) {}
	}
	has := NewCursor(ReadList(known))
	defer has.Close()
	s := &sender{Writer: NewWriter(w), report: report, buffer: make([]byte, BufferSize)}
	for e, err := range source.scanned() {
		theirs := has.Find(e.Path)
		switch {
		case err != nil:
		case has.Err != nil:
			err = fmt.Errorf("read which files the host has: %w", has.Err)
		case e.IsFile():
			err = s.sendFile(ctx, source.follow(e.Path), e, theirs)
		default:
			err = s.Add(e)
		}
		if err != nil {
			return err
		}
	}
	if err := cmp.Or(s.out.Flush(), source.checkUnchanged(ctx, s.KeepAlive)); err != nil {
		return err
	}
	return s.Close()
}

type sender struct {
	*Writer
	progress Progress
	report   func(Progress)
	hasher   Hasher
	buffer   []byte
}

func (s *sender) sendFile(ctx context.Context, local string, e, known Entry) error {
	file, err := openToRead(local)
	if err != nil {
		return explainRead(err)
	}
	defer file.Close()
	if e.Offset, err = s.skipKnown(ctx, file, e, known); err != nil {
		return err
	}
	if err := s.writeHeader(e); err != nil {
		return err
	}
	s.advance(e.Offset, 0)
	err = s.read(ctx, file, e.Offset, e.Size, func(piece []byte) error {
		n, err := s.out.Write(piece)
		s.advance(int64(n), int64(n))
		return err
	})
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return explainRead(err)
	}
	if info.Size() != e.Size || stampOf(info) != e.Hash {
		return refuseChange(local, "changed")
	}
	hash := s.hasher.Hash()
	s.out.Write(hash[:])
	return s.KeepAlive()
}

// skipKnown returns how many bytes of a file the receiver has, and leaves just those in the hasher.
func (s *sender) skipKnown(ctx context.Context, file *os.File, e, known Entry) (int64, error) {
	s.hasher.Reset()
	mayMatch := known.Size == e.Size || known.Offset > 0 && known.Size < e.Size
	if known.Kind != e.Kind || !mayMatch {
		return 0, nil
	}
	err := s.read(ctx, file, 0, known.Size, func([]byte) error { return s.KeepAlive() })
	if s.hasher.Hash() != known.Hash {
		s.hasher.Reset()
		return 0, err
	}
	return known.Size, err
}

// read passes a range of a file to the hasher and to use.
func (s *sender) read(ctx context.Context, file *os.File, from, to int64, use func([]byte) error) error {
	for from < to && ctx.Err() == nil {
		piece := s.buffer[:min(to-from, BufferSize)]
		if _, err := file.ReadAt(piece, from); err == io.EOF {
			return refuseChange(file.Name(), "changed")
		} else if err != nil {
			return explainRead(err)
		}
		s.hasher.Write(piece)
		if err := use(piece); err != nil {
			return err
		}
		from += int64(len(piece))
	}
	return context.Cause(ctx)
}

func (s *sender) advance(done, sent int64) {
	s.progress.Done += done
	s.progress.Sent += sent
	s.report(s.progress)
}
