package tree

import (
	"iter"

	"golang.org/x/sys/unix"
)

// readChunks calls each with the bytes of a file from at to size, without its holes. No chunk crosses a multiple of
// chunkSize. It is no error if the file is shorter.
func readChunks(fd int, at, size int64, buf []byte, each func(offset int64, chunk []byte) error) error {
	for at < size {
		var end int64
		start, err := unix.Seek(fd, at, unix.SEEK_DATA)
		if err == nil {
			end, err = unix.Seek(fd, start, unix.SEEK_HOLE)
		}
		if err == unix.ENXIO {
			return nil
		} else if err != nil {
			return err
		}
		for at, end = start, min(end, size); at < end; {
			n, err := unix.Pread(fd, buf[:min(end-at, chunkSize-at%chunkSize)], at)
			if err != nil || n == 0 {
				return err
			}
			if err := each(at, buf[:n]); err != nil {
				return err
			}
			at += int64(n)
		}
	}
	return nil
}

// blocksOf cuts a chunk at the multiples of blockSize in its file, and yields the parts with their offsets.
func blocksOf(offset int64, chunk []byte) iter.Seq2[int64, []byte] {
	return func(yield func(int64, []byte) bool) {
		for len(chunk) > 0 {
			n := min(int64(len(chunk)), blockSize-offset%blockSize)
			if !yield(offset, chunk[:n]) {
				return
			}
			offset, chunk = offset+n, chunk[n:]
		}
	}
}

func writeAt(fd int, b []byte, offset int64) error {
	for len(b) > 0 {
		n, err := unix.Pwrite(fd, b, offset)
		if err != nil {
			return err
		}
		b, offset = b[n:], offset+int64(n)
	}
	return nil
}

// copyRange copies at most chunkSize bytes to the same offset of another file. Where the file system can, they share
// their blocks.
func copyRange(from, to int, offset int64, buf []byte) error {
	in, out := offset, offset
	if n, _ := unix.CopyFileRange(from, &in, to, &out, len(buf), 0); n == len(buf) {
		return nil
	}
	if n, err := unix.Pread(from, buf, offset); err != nil {
		return err
	} else if n < len(buf) {
		return unix.EIO
	}
	return writeAt(to, buf, offset)
}
