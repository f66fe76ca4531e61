package filestream

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
)

// spoolInMemory is enough for some 50,000 files, so that most sources need no room in the temporary directory.
const spoolInMemory = 1 << 20

// spool stores a list: its beginning in memory, and the rest in a temporary file.
type spool struct {
	head []byte
	rest *os.File
}

func (s *spool) Write(data []byte) (n int, err error) {
	if len(s.head) < spoolInMemory {
		s.head = append(s.head, data...)
		return len(data), nil
	}
	if s.rest == nil {
		if s.rest, err = os.CreateTemp("", "ddocker-list-"); err == nil {
			os.Remove(s.rest.Name()) // on Windows this fails, and close repeats it
		}
	}
	if err == nil {
		n, err = s.rest.Write(data)
	}
	if err != nil {
		return n, fmt.Errorf("cannot store the list of files (%v): set TMPDIR to a directory with free space", err) // it is no error of the source
	}
	return n, nil
}

func (s *spool) open() io.Reader {
	if s.rest == nil {
		return bytes.NewReader(s.head)
	}
	return io.MultiReader(bytes.NewReader(s.head), io.NewSectionReader(s.rest, 0, math.MaxInt64))
}

func (s *spool) close() {
	if s.rest != nil {
		s.rest.Close()
		os.Remove(s.rest.Name())
	}
}
