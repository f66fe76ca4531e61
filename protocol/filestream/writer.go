package filestream

import (
	"bufio"
	"encoding/binary"
	"io"
	"time"
)

const (
	firstLine      = "ddocker files 1\n" // only in stored manifests
	firstLineTimed = "ddocker files 2\n"
	markEnd        = 'e'
	markAlive      = '.'
	markRecord     = 'r'

	// MaxRecord is the most bytes that a record may have.
	MaxRecord = 32 << 10

	// BufferSize is a good number of bytes to read or write at once.
	BufferSize    = 256 << 10
	aliveInterval = 2 * time.Second
)

// Writer writes a list or a stream. After an error, all calls fail.
type Writer struct {
	out     *bufio.Writer
	flushed time.Time
}

// NewWriter begins a list or a stream.
func NewWriter(w io.Writer) *Writer {
	out := bufio.NewWriterSize(w, BufferSize)
	out.WriteString(firstLineTimed)
	return &Writer{out: out, flushed: time.Now()}
}

// AddRecord writes a text that says what has made the files. The list must have no entry yet.
func (w *Writer) AddRecord(text []byte) error {
	if len(text) > MaxRecord {
		return Invalidf("a record has %d bytes, and may have %d", len(text), MaxRecord)
	}
	_, err := w.out.Write(appendText([]byte{markRecord}, string(text)))
	return err
}

// Add writes an entry without content.
func (w *Writer) Add(e Entry) error {
	err := w.writeHeader(e)
	if e.IsFile() {
		_, err = w.out.Write(e.Hash[:])
	}
	return err
}

func (w *Writer) writeHeader(e Entry) error {
	header := appendText(append(w.out.AvailableBuffer(), byte(e.Kind)), e.Path)
	header = binary.AppendUvarint(header, uint64(e.Modified))
	if e.IsFile() {
		header = binary.AppendUvarint(header, uint64(e.Size))
		header = binary.AppendUvarint(header, uint64(e.Offset))
	} else if e.Kind == Link {
		header = appendText(header, e.Target)
	}
	_, err := w.out.Write(header)
	return err
}

func appendText(to []byte, text string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(text))), text...)
}

// KeepAlive shows the reader now and then that the writer is at work. Call it often, between entries.
func (w *Writer) KeepAlive() error {
	if time.Since(w.flushed) < aliveInterval {
		return nil
	}
	w.flushed = time.Now()
	w.out.WriteByte(markAlive)
	return w.out.Flush()
}

// Close writes the end, without which no reader accepts the entries.
func (w *Writer) Close() error {
	w.out.WriteByte(markEnd)
	return w.out.Flush()
}
