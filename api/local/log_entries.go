package local

import (
	"bufio"
	"bytes"
	"io"
	"regexp"

	"github.com/docker/docker/pkg/stdcopy"
)

const (
	// entrySize is how much of a line an engine holds back before it writes an entry without the line's end.
	entrySize = 16 << 10
	// zeroStamp has the form of the time before each entry.
	zeroStamp = "0001-01-01T00:00:00.000000000Z "
	// lostByte is what the log has in place of each byte of a character that the end of an entry has cut.
	lostByte = "\uFFFD"
)

var entryStamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z `)

// writerFunc takes all that is written to it, or fails.
type writerFunc func([]byte) error

// Write calls f.
func (f writerFunc) Write(p []byte) (int, error) { return len(p), f(p) }

// copyOutput writes each frame of a container's output with one call. The output of a terminal has no frames: split
// divides it, and it goes to stdout.
func copyOutput(output io.Reader, split bufio.SplitFunc, stdout, stderr writerFunc) error {
	in := bufio.NewReaderSize(output, 2*entrySize)
	if first, err := in.Peek(1); err != nil && err != io.EOF {
		return err
	} else if err == io.EOF || first[0] <= byte(stdcopy.Systemerr) {
		_, err := stdcopy.StdCopy(stdout, stderr, in)
		return err
	}
	pieces := bufio.NewScanner(in)
	pieces.Buffer(make([]byte, entrySize), 16*entrySize)
	for pieces.Split(split); pieces.Scan(); {
		if err := stdout(pieces.Bytes()); err != nil {
			return err
		}
	}
	return pieces.Err()
}

// splitEntries divides the log of a terminal, with times, into its entries. One ends with its line, at entrySize, or with
// its run, which is looked for only in a progress bar: elsewhere a time is more likely the program's own.
func splitEntries(data []byte, atEOF bool) (int, []byte, error) {
	line, _, ended := bytes.Cut(data, []byte("\n"))
	from := min(len(line), entrySize)
	if bar := bytes.IndexByte(line[:from], '\r'); bar >= 0 {
		from = bar
	}
	end := len(data)
	isFull := end-2*bytes.Count(line, []byte(lostByte)) == len(zeroStamp)+entrySize || end > 8*entrySize
	if next := entryStamp.FindIndex(line[from:]); next != nil {
		end = from + next[0]
	} else if ended {
		end = len(line) + 1
	} else if end == 0 || !atEOF && !isFull {
		return 0, nil, nil
	}
	return end, data[:end], nil
}

// splitAnywhere passes on what has come.
func splitAnywhere(data []byte, _ bool) (int, []byte, error) {
	if len(data) == 0 {
		return 0, nil, nil
	}
	return len(data), data, nil
}

// cutStamp returns the time before an entry, if it has one, and its text.
func cutStamp(entry []byte) (stamp, text []byte) {
	if len(entry) < len(zeroStamp) {
		return nil, entry
	}
	for i, has := range entry[:len(zeroStamp)] { // entryStamp would take longer than all else that is done to an entry
		if want := zeroStamp[i]; has != want && !(isDigit(has) && isDigit(want)) {
			return nil, entry
		}
	}
	return entry[:len(zeroStamp)], entry[len(zeroStamp):]
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }
