package logs

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fvbommel/sortorder"
)

// blockSize is how many bytes are read or written at once.
const blockSize = 64 << 10

var fileName = regexp.MustCompile(`^log(\.\d+(\.gz)?)?$`)

var errRemoved = errors.New("the container was removed or recreated meanwhile: try again")

// section is the end of one of a log's files.
type section struct {
	format format
	path   string
	offset int64 // where reading begins
	skip   int   // records after the offset that are left out
}

// findSections returns the parts of the files that have the last entries, or all if tail is negative. The newest comes first.
func (l Log) findSections(ctx context.Context, tail int) (sections []section, err error) {
	names, err := l.listFiles()
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		if tail == 0 {
			break
		}
		s := section{format: formatOf(l.Driver), path: filepath.Join(l.Dir, name)}
		if tail > 0 {
			found, err := s.keepLast(ctx, tail)
			if err != nil {
				return nil, err
			}
			tail -= found
		}
		sections = append(sections, s)
	}
	return sections, nil
}

// FindOffsets returns where [Log.Serve] begins to read each file for a request, by the files' names. It is nil if that is unknown.
func (l Log) FindOffsets(r *http.Request, apiVersion string) map[string]int64 {
	q, err := parseQuery(r, apiVersion)
	if err != nil || !Reads(l.Driver) {
		return nil
	}
	names, unlisted := l.listFiles()
	sections, err := l.findSections(r.Context(), q.tail)
	if unlisted != nil || err != nil {
		return nil
	}

	offsets := map[string]int64{}
	for _, name := range names {
		offsets[name] = math.MaxInt64
	}
	for _, s := range sections {
		offsets[filepath.Base(s.path)] = s.offset
	}
	return offsets
}

// read visits the last entries of the log, or all if tail is negative, until visit returns an error.
func (l Log) read(ctx context.Context, tail int, visit func(entry) error) error {
	sections, err := l.findSections(ctx, tail)
	if err != nil {
		return err
	}

	for _, s := range slices.Backward(sections) {
		err := s.scan(ctx, func(record []byte) error {
			e, ok := s.format.decode(record)
			if !ok {
				return nil // a power cut or a full disk has torn it
			}
			slices.SortFunc(e.Attrs, func(a, b attribute) int { return strings.Compare(a.Key, b.Key) })
			return visit(e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// listFiles returns the names of the log's files, the newest first.
func (l Log) listFiles() (names []string, err error) {
	files, err := os.ReadDir(l.Dir)
	if l.IsRemoved != nil && l.IsRemoved() {
		return nil, errRemoved
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, f := range files {
		// The engine removes a file only when its compressed copy is complete.
		isUnfinished := slices.Contains(names, strings.TrimSuffix(f.Name(), ".gz"))
		if fileName.MatchString(f.Name()) && !isUnfinished {
			names = append(names, f.Name())
		}
	}
	slices.SortFunc(names, sortorder.NaturalCompare)
	return names, err
}

func (s *section) isCompressed() bool { return strings.HasSuffix(s.path, ".gz") }

// keepLast narrows a whole file to at most n records, and returns their number.
func (s *section) keepLast(ctx context.Context, n int) (found int, err error) {
	file, err := os.Open(s.path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if !s.isCompressed() {
		s.offset, found, err = s.format.findTail(file, info.Size(), n)
		if err != errTorn {
			return found, err
		}
	}

	// The file cannot be read backward.
	total := 0
	err = s.scan(ctx, func([]byte) error {
		total++
		return nil
	})
	s.skip = max(total-n, 0)
	return total - s.skip, err
}

func (s *section) scan(ctx context.Context, visit func(record []byte) error) error {
	file, err := os.Open(s.path)
	if err != nil {
		return err
	}
	defer file.Close()
	var in io.Reader = file
	if s.isCompressed() {
		in, err = gzip.NewReader(file)
	} else {
		_, err = file.Seek(s.offset, io.SeekStart)
	}
	if err == io.EOF {
		return nil // an empty file has no header of gzip
	} else if err != nil {
		return err
	}

	records := bufio.NewScanner(in)
	records.Buffer(make([]byte, blockSize), 2*maxRecord)
	records.Split(s.format.split)
	for i := 0; ctx.Err() == nil && records.Scan(); i++ {
		if i < s.skip {
			continue
		}
		if err := visit(records.Bytes()); err != nil {
			return err
		}
	}
	return errors.Join(ctx.Err(), records.Err())
}
