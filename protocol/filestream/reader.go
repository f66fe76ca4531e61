package filestream

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"iter"
	"math"
)

// Reader reads a list or a stream. It checks each entry, and their order.
type Reader struct {
	in       *bufio.Reader
	err      error // the first
	isTimed  bool
	onRecord func(text []byte) // may be nil
}

// NewReader returns a reader that may read beyond the end.
func NewReader(r io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(r, MaxRecord)} }

// Entries is a sequence in the order of [Compare]. It ends after its first error.
type Entries = iter.Seq2[Entry, error]

// ReadList returns the entries of a list.
func ReadList(list io.Reader) Entries {
	return func(yield func(Entry, error) bool) {
		r := NewReader(list)
		for e, err := range r.Headers() {
			if err == nil && e.IsFile() {
				e.Hash, err = r.ReadHash()
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// ReadRecords returns the records at the start of a list.
func ReadRecords(list io.Reader) (records [][]byte, err error) {
	r := NewReader(list)
	r.onRecord = func(text []byte) { records = append(records, bytes.Clone(text)) }
	for _, err := range r.Headers() {
		return records, err
	}
	return records, nil
}

// Headers returns the entries of a stream without their hashes. For each file, the caller reads the content and then the hash.
func (r *Reader) Headers() Entries {
	return func(yield func(Entry, error) bool) {
		format := string(r.take(len(firstLine)))
		r.isTimed = format == firstLineTimed
		if format != firstLine && !r.isTimed {
			r.fail(Invalidf("the list of files has an unknown format"))
		}
		for last := ""; r.err == nil; {
			kind, err := r.in.ReadByte()
			r.fail(err)
			if kind == markEnd {
				return
			}
			if kind == markAlive || err != nil {
				continue
			}
			if kind == markRecord && r.isTimed && last == "" {
				r.readRecord()
				continue
			}

			e := r.readHeader(Kind(kind))
			if Compare(last, e.Path) >= 0 {
				r.fail(Invalidf("the list of files has %q after %q", e.Path, last))
			}
			if last = e.Path; r.err == nil && !yield(e, nil) {
				return
			}
		}
		yield(Entry{}, r.err)
	}
}

func (r *Reader) readRecord() {
	text := r.take(int(r.readNumber(MaxRecord)))
	if r.onRecord != nil {
		r.onRecord(text)
	}
}

func (r *Reader) readHeader(kind Kind) Entry {
	e := Entry{Kind: kind, Path: r.readText()}
	if r.isTimed {
		e.Modified = r.readNumber(math.MaxInt64)
	}
	if e.IsFile() {
		e.Size, e.Offset = r.readNumber(maxSize), r.readNumber(maxSize)
	} else if kind == Link {
		e.Target = r.readText()
	}
	r.fail(e.Check())
	return e
}

// Read reads content. The caller must stop at the end of the file.
func (r *Reader) Read(p []byte) (int, error) { return r.in.Read(p) }

// ReadHash reads the hash that follows the content.
func (r *Reader) ReadHash() (hash Hash, err error) {
	copy(hash[:], r.take(len(hash)))
	return hash, r.err
}

func (r *Reader) readText() string { return string(r.take(int(r.readNumber(maxPath)))) }

func (r *Reader) readNumber(limit uint64) int64 {
	n, err := binary.ReadUvarint(r.in)
	if n > limit {
		n, err = 0, Invalidf("the list of files has a name or a size that is too large")
	}
	r.fail(err)
	return int64(n)
}

// take returns bytes that are valid until the next read.
func (r *Reader) take(n int) []byte {
	data, err := r.in.Peek(n)
	r.in.Discard(len(data))
	r.fail(err)
	return data
}

func (r *Reader) fail(err error) {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if r.err == nil {
		r.err = err
	}
}

// Cursor steps through entries, so that two sequences can be compared without keeping either in memory.
type Cursor struct {
	// Entry is the current entry. Its path is empty at the end, and after an error.
	Entry Entry
	Err   error
	// Close releases the cursor.
	Close func()
	next  func() (Entry, error, bool)
}

// NewCursor returns a cursor at the first entry.
func NewCursor(entries Entries) *Cursor {
	c := &Cursor{}
	c.next, c.Close = iter.Pull2(entries)
	c.Advance()
	return c
}

// Advance goes to the next entry.
func (c *Cursor) Advance() {
	if c.Entry, c.Err, _ = c.next(); c.Err != nil {
		c.Entry = Entry{}
	}
}

// IsBefore reports whether there is a current entry, and it comes before a path.
func (c *Cursor) IsBefore(path string) bool {
	return c.Entry.Path != "" && Compare(c.Entry.Path, path) < 0
}

// Find advances to a path, and returns its entry or the zero value.
func (c *Cursor) Find(path string) Entry {
	for c.IsBefore(path) {
		c.Advance()
	}
	if c.Entry.Path != path {
		return Entry{}
	}
	return c.Entry
}
