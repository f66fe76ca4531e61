package tree

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// The index of a backup also has a checksum for each segment of each file. The key is a hash of path and offset, so a segment has
// the same key in all copies.

const (
	minSegment  = 64 << 20 // bytes
	maxSegments = 1024     // of one file, which may be a huge hole
	// SliceFiles is how many files a [Slice] should select at most. It remembers twice as many checksums.
	SliceFiles = 16 << 10
)

// ErrChanged means that a file differs from its checksum.
var ErrChanged = errors.New("the file has changed on the disk")

// segment is a range of a file that is no directory.
type segment struct {
	file       *entry
	handle     int // none unless the file is regular
	key        uint64
	start, end int64
}

// eachSegment visits the segments of a tree. Buf is scratch space.
func eachSegment(ctx context.Context, dir string, visit func(s segment, buf []byte) error) error {
	w := newWalker(Source{Dir: dir})
	return w.each(ctx, func(e *entry, handle int) error {
		if e.is(unix.S_IFDIR) {
			return nil
		}
		for s := range segmentsOf(append(w.names()[1:], e.name), e, handle) {
			if err := errors.Join(context.Cause(ctx), visit(s, w.buf)); err != nil {
				return w.explain(e.name, err)
			}
		}
		return nil
	})
}

// segmentsOf yields those of the file to which the names lead from the root.
func segmentsOf(names []string, e *entry, handle int) iter.Seq[segment] {
	path := xxhash.Sum64String("/" + strings.Join(names, "/"))
	length := max(minSegment, e.size/maxSegments/chunkSize*chunkSize)
	return func(yield func(segment) bool) {
		for i := range e.size/length + 1 {
			start := i * length
			if !yield(segment{e, handle, mix(path + uint64(i)), start, start + min(length, e.size-start)}) {
				return
			}
		}
	}
}

// checksum reads the segment, and returns an odd number. Zeros count as holes, because a file system may turn one into the other.
func (s segment) checksum(buf []byte) (uint64, error) {
	const sector = 512
	e, hash := s.file, xxhash.New()
	hash.Write(appendNumbers(appendText(buf[:0], e.target), uint64(e.size), uint64(e.mode), uint64(e.uid), uint64(e.gid)))
	if s.handle == none {
		return hash.Sum64() | 1, nil
	}
	fd, err := unix.Open(pathOf(s.handle), unix.O_RDONLY|unix.O_NOATIME|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer closeAll(fd)
	var zeros, number [sector]byte
	err = readChunks(fd, s.start, s.end, buf, func(offset int64, chunk []byte) error {
		for data := range slices.Chunk(chunk, sector) {
			if !bytes.Equal(data, zeros[:len(data)]) {
				hash.Write(appendNumbers(number[:0], uint64(offset)))
				hash.Write(data)
			}
			offset += sector
		}
		return nil
	})
	return hash.Sum64() | 1, err
}

// RecordChecksums adds the checksums to the index of a target that has been received. A file that the pass has linked without
// comparing it inherits those of the basis, so damage to the basis never passes for content.
func RecordChecksums(ctx context.Context, dir, indexPath, basisIndex string) error {
	index, errOwn := openTable(indexPath)
	defer index.close()
	basis, errBasis := openTable(basisIndex)
	defer basis.close()
	if err := errors.Join(errOwn, errBasis); err != nil {
		return err
	}
	return eachSegment(ctx, dir, func(s segment, buf []byte) error {
		stamp, errOwn := index.get(s.file.id.Inode)
		before, errBasis := basis.get(s.file.id.Inode)
		sum, err := basis.get(s.key)
		if sum == 0 || stamp != before || stamp == unsettled {
			sum, err = s.checksum(buf)
		}
		if err := errors.Join(errOwn, errBasis, err); err != nil {
			return err
		}
		return index.put(s.key, sum)
	})
}

// HasChecksums reports whether a tree has files, and its index a checksum for each. It reads no file.
func HasChecksums(ctx context.Context, dir, indexPath string) (hasAll bool, err error) {
	index, err := openTable(indexPath)
	if err != nil {
		return false, err
	}
	defer index.close()

	err = eachSegment(ctx, dir, func(s segment, _ []byte) error {
		sum, err := index.get(s.key)
		hasAll = sum != 0
		if err == nil && !hasAll {
			return io.EOF
		}
		return err
	})
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return hasAll, err
}

// FindChanged returns up to limit files at or below f that differ from their checksums or cannot be read from the disk, each as
// the names that lead to it from the root. It writes nothing, because a failing disk is often mounted read-only.
func (f File) FindChanged(ctx context.Context, indexPath string, limit int) (changed [][]string, err error) {
	index, err := openTableFor(indexPath, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer index.close()

	w := newWalker(f.Source)
	defer w.close()
	e, handle, err := w.begin(f.Names)
	for ; err == nil; e, handle, err = w.next() {
		if e == nil || e.is(unix.S_IFDIR) {
			continue
		}
		names := slices.Concat(f.Names, append(w.names(), e.name)[1:]) // the walk begins with f itself
		err := compareSegments(ctx, segmentsOf(names, e, handle), index, w.buf)
		closeAll(handle)

		if errors.Is(err, ErrChanged) || errors.Is(err, unix.EIO) {
			changed = append(changed, names)
		} else if err != nil {
			return nil, w.explain(e.name, err)
		}
		if len(changed) == limit {
			return changed, nil
		}
	}
	if err != io.EOF {
		return nil, err
	}
	return changed, nil
}

// compareSegments returns [ErrChanged] if a segment has a checksum, and differs from it.
func compareSegments(ctx context.Context, segments iter.Seq[segment], index *table, buf []byte) error {
	for s := range segments {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		recorded, _ := index.get(s.key) // an unreadable index must not lock the files away
		if recorded == 0 {
			continue
		}

		if sum, err := s.checksum(buf); err != nil {
			return err
		} else if sum != recorded {
			return ErrChanged
		}
	}
	return nil
}

// Slice selects the same share of the segments in each copy of a tree. It reads a file once, however many copies link it.
type Slice struct {
	// From adds up the shares of earlier slices. A Share of 1 is the whole tree.
	From, Share float64
	// Sums has what was read, by a hash of the segment and its inode.
	Sums map[uint64]uint64
}

// Check compares the slice of a tree with the checksums in its index, and may return [ErrChanged]. It adds missing checksums.
func (c *Slice) Check(ctx context.Context, dir, indexPath string) error {
	index, err := openTable(indexPath)
	if err != nil {
		return err
	}
	defer index.close()
	return eachSegment(ctx, dir, func(s segment, buf []byte) (err error) {
		if position := float64(s.key) / (1 << 64); math.Mod(1+position-math.Mod(c.From, 1), 1) >= c.Share {
			return nil
		}
		shared := mix(s.key) ^ s.file.id.Inode
		sum := c.Sums[shared]
		if sum == 0 {
			if sum, err = s.checksum(buf); err != nil {
				return err
			}
		}
		if len(c.Sums) < 2*SliceFiles {
			c.Sums[shared] = sum
		}
		switch recorded, err := index.get(s.key); {
		case err != nil || recorded == sum:
			return err
		case recorded == 0:
			return index.put(s.key, sum)
		}
		return ErrChanged
	})
}
