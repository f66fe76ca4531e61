package tree

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math/bits"
	"os"
)

// table is a map of numbers in a file, so that it takes no memory. The file has a power of two of buckets. The first
// bits of a mixed key choose the bucket, and all buckets are split when one is full. A missing key has the value 0.
type table struct {
	path   string
	file   *os.File // nil while the table is empty
	bits   int
	bucket [bucketSize]byte
}

const (
	slotSize   = 16 // bytes of a key and its value
	bucketSize = 64 * slotSize
)

// openTable opens a table. If its file is missing or has an impossible size, it is empty.
func openTable(path string) (*table, error) { return openTableFor(path, os.O_RDWR) }

func openTableFor(path string, access int) (*table, error) {
	t := &table{path: path}
	file, err := os.OpenFile(path, access, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	} else if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil || info.Size() < bucketSize || bits.OnesCount64(uint64(info.Size())) != 1 {
		return t, errors.Join(err, file.Close())
	}
	t.file, t.bits = file, bits.TrailingZeros64(uint64(info.Size()/bucketSize))
	return t, nil
}

func (t *table) close() {
	if t != nil && t.file != nil {
		t.file.Close()
	}
}

// discard closes the table and removes its file.
func (t *table) discard() {
	t.close()
	os.Remove(t.path)
}

// mix is the last step of SplitMix64. No two keys have the same result.
func mix(key uint64) uint64 {
	key = (key ^ key>>30) * 0xbf58476d1ce4e5b9
	key = (key ^ key>>27) * 0x94d049bb133111eb
	return key ^ key>>31
}

// find returns the value of a mixed key, and the offset of its slot or of a free one. That is -1 if there is neither.
func (t *table) find(mixed uint64) (value uint64, offset int64, err error) {
	if t.file == nil {
		return 0, -1, nil
	}
	start := int64(mixed>>(64-t.bits)) * bucketSize
	if _, err := t.file.ReadAt(t.bucket[:], start); err != nil {
		return 0, -1, err
	}
	for i := 0; i < bucketSize; i += slotSize {
		if key, value := readSlot(t.bucket[i:]); key == mixed || value == 0 {
			return value, start + int64(i), nil
		}
	}
	return 0, -1, nil
}

func readSlot(b []byte) (mixed, value uint64) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
}

func (t *table) get(key uint64) (uint64, error) {
	value, _, err := t.find(mix(key))
	return value, err
}

// put sets a value, which must not be 0.
func (t *table) put(key, value uint64) error {
	for {
		_, offset, err := t.find(mix(key))
		if err != nil {
			return err
		}
		if offset >= 0 {
			_, err := t.file.WriteAt(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(t.bucket[:0], mix(key)), value), offset)
			return err
		}
		if err := t.grow(); err != nil {
			return err
		}
	}
}

func (t *table) grow() error {
	old := t.file
	if err := os.Remove(t.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := os.OpenFile(t.path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if t.file = file; old == nil {
		return file.Truncate(bucketSize)
	}
	defer old.Close()
	in, out := bufio.NewReader(io.NewSectionReader(old, 0, bucketSize<<t.bits)), bufio.NewWriter(file)
	for range 1 << t.bits {
		if _, err := io.ReadFull(in, t.bucket[:]); err != nil {
			return err
		}
		var halves [2][bucketSize]byte
		var used [2]int
		for i := 0; i < bucketSize; i += slotSize {
			if key, value := readSlot(t.bucket[i:]); value != 0 {
				half := key >> (63 - t.bits) & 1
				used[half] += copy(halves[half][used[half]:], t.bucket[i:i+slotSize])
			}
		}
		out.Write(halves[0][:])
		out.Write(halves[1][:])
	}
	t.bits++
	return out.Flush()
}
