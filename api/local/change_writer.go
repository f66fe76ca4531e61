package local

import (
	"archive/tar"
	"bytes"
	"cmp"
	"io"
	"net/http"
	"strconv"
	"time"

	"ddocker/protocol"
)

const (
	// smallFile is the size up to which a file is read as a whole before it is compared.
	smallFile = 4 << 20
	// stampAge is how old a file's ctime must be to vouch for its content. Another write may fall into the same tick of the clock.
	stampAge = time.Second
	// beatEvery is how often a long pass shows that it goes on.
	beatEvery = 10 * time.Second
)

// changeWriter writes the archive of [protocol.PathFileChanges], and remembers what the client has.
type changeWriter struct {
	w       http.ResponseWriter
	out     *tar.Writer
	pattern string
	known   map[string]protocol.KnownFile
	stamps  map[string]fileStamp // of the entries that need not be read again

	topTime    time.Time // that of the directory itself, for the first entry
	beaten     time.Time // when the last global header was sent
	unchanged  int       // files since then
	mustRepeat bool      // a large file has turned out to be rewritten when its start had already been read
}

type fileStamp struct{ size, changed int64 }

func newChangeWriter(w http.ResponseWriter, pattern string) *changeWriter {
	return &changeWriter{w: w, out: tar.NewWriter(w), pattern: pattern, stamps: map[string]fileStamp{}}
}

func (s *changeWriter) hasBegun() bool { return !s.beaten.IsZero() }

// beat begins the archive if necessary, and flushes it with a global header.
func (s *changeWriter) beat() error {
	if !s.hasBegun() {
		s.w.Header().Set("Content-Type", "application/x-tar")
		_ = s.out.WriteHeader(&tar.Header{Format: tar.FormatPAX, Typeflag: tar.TypeDir, Name: "./", Mode: 0o755, ModTime: s.topTime}) // the next write repeats an error
	}
	h := &tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{protocol.RecordUnchanged: strconv.Itoa(s.unchanged)}}
	s.beaten, s.unchanged = time.Now(), 0
	defer http.NewResponseController(s.w).Flush()
	return cmp.Or(s.out.WriteHeader(h), s.out.Flush())
}

func (s *changeWriter) beatIfDue() error {
	if time.Since(s.beaten) > beatEvery {
		return s.beat()
	}
	return nil
}

// pass brings the client up to date. Walk calls visit for each entry.
func (s *changeWriter) pass(walk func() error) error {
	s.mustRepeat = false
	err := walk()
	if err == nil && s.mustRepeat {
		err = walk()
	}
	if err != nil {
		return err
	}
	return s.beat()
}

// visit sends what the client lacks of one entry. Without a ChangeTime, the content is always compared.
func (s *changeWriter) visit(h *tar.Header, open func() (io.ReadCloser, error)) error {
	if h.Name == "." {
		s.topTime = h.ModTime
	}
	if err := s.beatIfDue(); err != nil {
		return err
	}

	stamp := fileStamp{h.Size, h.ChangeTime.UnixNano()}
	if last, has := s.stamps[h.Name]; has && last == stamp || h.Name == "." || !protocol.MatchPath(s.pattern, h.Name) {
		return nil
	}
	if !h.ChangeTime.IsZero() && time.Since(h.ChangeTime).Abs() > stampAge {
		s.stamps[h.Name] = stamp
	}
	h = &tar.Header{Format: tar.FormatPAX, Typeflag: h.Typeflag, Name: h.Name, Linkname: h.Linkname, Size: h.Size, Mode: h.Mode, ModTime: h.ModTime}
	if h.Typeflag != tar.TypeReg {
		delete(s.known, h.Name)
		return s.out.WriteHeader(h)
	}
	file, err := open()
	if err != nil { // it has just been removed, or only the engine may read it
		delete(s.stamps, h.Name)
		return nil
	}
	defer file.Close()
	return s.sendFile(h, file)
}

// sendFile sends the tail of a file whose start the client has, and otherwise the whole file.
func (s *changeWriter) sendFile(h *tar.Header, content io.Reader) error {
	if h.Size <= smallFile {
		whole, err := io.ReadAll(io.LimitReader(content, h.Size))
		if err != nil {
			return err
		}
		h.Size, content = int64(len(whole)), bytes.NewReader(whole)
	}

	size, sum := h.Size, protocol.NewFileSum()
	now := protocol.KnownFile{Size: size, Time: h.ModTime.UnixNano(), Mode: h.Mode&0o777 | protocol.OwnerMode}
	if has, isKnown := s.known[h.Name]; isKnown && has.Size <= size {
		if err := s.readStart(sum, content, has.Size); err != nil {
			return err
		}
		looksSame := has.Time == now.Time && has.Mode == now.Mode
		seeker, canSeek := content.(io.Seeker)
		switch isPrefix := sum.Sum64() == has.Sum; {
		case isPrefix && has.Size == size && looksSame:
			s.unchanged++
			return nil
		case isPrefix:
			h.Size, h.PAXRecords = size-has.Size, map[string]string{protocol.RecordOffset: strconv.FormatInt(has.Size, 10)}
		case canSeek:
			sum.Reset()
			if _, err := seeker.Seek(0, io.SeekStart); err != nil {
				return err
			}
		default:
			delete(s.known, h.Name)
			s.mustRepeat = true
			return nil
		}
	}

	if err := s.out.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.CopyN(io.MultiWriter(s.out, sum), content, h.Size)
	now.Sum = sum.Sum64()
	s.known[h.Name] = now
	return err
}

// readStart adds the first bytes of a file to a sum. Nothing of them is sent, so the client needs beats meanwhile.
func (s *changeWriter) readStart(sum io.Writer, content io.Reader, size int64) error {
	for ; size > 0; size -= smallFile {
		_, err := io.CopyN(sum, content, min(size, smallFile))
		if err := cmp.Or(err, s.beatIfDue()); err != nil {
			return err
		}
	}
	return nil
}
