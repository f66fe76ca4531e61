package wire

import (
	"bytes"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
)

func TestBulkIsWholeWhateverPiecesItComesIn(t *testing.T) {
	text := strings.Repeat("0123456789", 20000)
	for name, from := range map[string]io.Reader{
		"bytes": iotest.OneByteReader(strings.NewReader(text)), "EOF with the last bytes": iotest.DataErrReader(strings.NewReader(text)),
	} {
		got, err := io.ReadAll(inBulk(io.NopCloser(from), nil))
		if err != nil || string(got) != text {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
	broken := inBulk(io.NopCloser(io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))), nil)
	if got, err := io.ReadAll(broken); err != io.ErrUnexpectedEOF || string(got) != "half" {
		t.Errorf("an interrupted body ends with %q, %v", got, err)
	}
}

// pieces is a writer that records the size of each write.
type pieces struct {
	bytes.Buffer
	sizes []int
}

func (p *pieces) Write(b []byte) (int, error) {
	p.sizes = append(p.sizes, len(b))
	return p.Buffer.Write(b)
}

func TestABulkyRequestIsSentInLargePieces(t *testing.T) {
	text := strings.Repeat("0123456789abcdef", 1<<16)
	var sent pieces
	n, err := io.Copy(&sent, inBulk(io.NopCloser(iotest.HalfReader(strings.NewReader(text))), new(Buffers)))
	if err != nil || n != int64(len(text)) || sent.String() != text {
		t.Errorf("%d bytes were sent: %v", n, err)
	}
	if want := len(text)/(bulkBuffer-chunkFrame) + 1; len(sent.sizes) != want {
		t.Errorf("the body was sent in %d pieces, want %d", len(sent.sizes), want)
	}
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if n, err := io.Copy(io.Discard, inBulk(io.NopCloser(broken), new(Buffers))); n != 4 || err != io.ErrUnexpectedEOF {
		t.Errorf("of an interrupted body %d bytes were sent: %v", n, err)
	}
}

// spurts is a connection that delivers data in the given sizes, and records the sizes of the
// buffers that it is read with.
type spurts struct {
	sizes, buffers []int
}

func (s *spurts) Read(p []byte) (int, error) {
	if s.buffers = append(s.buffers, len(p)); len(s.sizes) == 0 {
		return 0, io.EOF
	}
	n := min(s.sizes[0], len(p))
	if s.sizes[0] -= n; s.sizes[0] == 0 {
		s.sizes = s.sizes[1:]
	}
	return n, nil
}

func (s *spurts) Write(p []byte) (int, error) { return len(p), nil }
func (s *spurts) Close() error                { return nil }

func TestAConnectionHasSpaceForMuchOnlyWhileMuchComes(t *testing.T) {
	from := &spurts{sizes: []int{1, smallBuffer + bulkBuffer, bulkBuffer, 2, 3}}
	var to pieces
	if n, err := io.Copy(&to, NewHijackedConn(from, new(Buffers))); err != nil || n != int64(to.Len()) {
		t.Errorf("%d bytes of %d: %v", n, to.Len(), err)
	}
	if want := []int{1, smallBuffer, bulkBuffer, bulkBuffer, 2, 3}; !reflect.DeepEqual(to.sizes, want) {
		t.Errorf("the data was passed on in pieces of %v, want %v", to.sizes, want)
	}
	if want := []int{smallBuffer, smallBuffer, bulkBuffer, bulkBuffer, bulkBuffer, smallBuffer, smallBuffer}; !reflect.DeepEqual(from.buffers, want) {
		t.Errorf("the buffers had %v bytes, want %v", from.buffers, want)
	}
}
