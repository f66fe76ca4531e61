package code

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"
)

// survey is what is known of a tree's files before they are copied. Its maps go by [File.Path].
type survey struct {
	stamper
	times     []time.Time // of all files and links
	stamps    map[string]stamp
	quiet     int64             // see findQuietTime
	unchanged map[string]*entry // the known entries that still describe their files
	sources   map[string]uint32 // the checksums of the Python sources
	python    uint32            // and that of them all
}

// survey looks at all files, and reads the Python sources that are not among the known entries. Errors show when a file is copied.
func (t *Tree) survey(ctx context.Context, known map[string]*entry) *survey {
	s := &survey{stamper: stamper{}, stamps: make(map[string]stamp, len(t.Files)), unchanged: make(map[string]*entry, len(known)), sources: map[string]uint32{}}
	began, buffer := time.Now(), make([]byte, 64<<10)
	for _, f := range t.Files {
		name := filepath.Join(t.Root, f.Path)
		info, err := os.Lstat(name)
		if err != nil || ctx.Err() != nil {
			continue
		}
		now := s.stampOf(name, info)
		s.times, s.stamps[f.Path] = append(s.times, info.ModTime()), now

		old := known[Dir[1:]+"/"+f.Path]
		if old != nil && old.Stamp == now && now != (stamp{}) {
			s.unchanged[f.Path] = old
		}

		if path.Ext(f.Path) == ".py" && f.Link == "" {
			if s.unchanged[f.Path] != nil {
				s.sources[f.Path] = old.Source
			} else {
				s.sources[f.Path] = sumSource(name, buffer)
			}
			s.python = crc32.Update(s.python, crc32.IEEETable, binary.BigEndian.AppendUint32([]byte(f.Path), s.sources[f.Path]))
		}
	}
	s.quiet = findQuietTime(began, s.stamps)
	return s
}

func sumSource(name string, buffer []byte) uint32 {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return 0
	}
	defer file.Close()

	sum := crc32.NewIEEE()
	_, _ = io.CopyBuffer(sum, io.LimitReader(file, 1<<30), buffer) // an error comes again
	return sum.Sum32()
}
