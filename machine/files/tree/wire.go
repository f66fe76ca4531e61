package tree

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"golang.org/x/sys/unix"
)

// Requests of the receiver.
const (
	askList = 'L' // list the next batch
	askFile = 'F' // send a file of the last batches: its number, then the sums of the receiver's blocks
	askQuit = 'Q'
)

// Records of the sender.
const (
	sayEntry   = 'e' // the next file; after a directory come its files
	sayUp      = 'u' // the end of a directory
	sayHead    = 'h' // a requested file as it is now, and whether it is settled
	saySame    = 's' // offset and length of bytes that the receiver has
	sayData    = 'd' // offset, length and bytes. What is neither this nor the same is a hole
	sayTail    = 't' // the end of the file, and its size
	sayBusy    = '.' // a sign of life
	sayBye     = 'b'
	sayFailed  = 'x' // an error's text
	sayRefused = 'r' // the text of an UnsupportedError
)

const (
	batch  = 256 // records of sayEntry and sayUp
	window = 4   // batches that are asked for in advance

	blockSize = 16 << 10  // bytes that are compared by one sum
	chunkSize = 256 << 10 // bytes that are read and sent at once

	maxDepth  = 10_000 // each level takes a descriptor
	maxName   = 255
	maxText   = 4096
	maxValue  = 64 << 10 // bytes of one extended attribute, and of the names of all
	maxXattrs = 1 << 20  // bytes for one file
)

// UnsupportedError means that a tree has something that cannot be copied.
type UnsupportedError struct{ Why string }

// Error returns the reason.
func (e *UnsupportedError) Error() string { return e.Why }

var errProtocol = errors.New("the other side does not keep to the protocol")

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText(b []byte, s string) []byte { return append(appendNumbers(b, uint64(len(s))), s...) }

func appendEntry(b []byte, e *entry) []byte {
	b = appendNumbers(appendText(b, e.name), e.id.Device, e.id.Inode, uint64(e.id.Born),
		uint64(e.mode), uint64(e.uid), uint64(e.gid), uint64(e.links), uint64(e.size), e.device,
		uint64(e.mtime.Sec), uint64(e.mtime.Nsec), uint64(e.ctime.Sec), uint64(e.ctime.Nsec))
	b = appendNumbers(appendText(b, e.target), uint64(len(e.xattrs)))
	for _, x := range e.xattrs {
		b = appendText(appendText(b, x.name), x.value)
	}
	return b
}

// decoder reads what the other side sends. After its first error it returns zero values.
type decoder struct {
	in  *bufio.Reader
	err error
}

func (d *decoder) fail(err error) {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if d.err == nil {
		d.err = err
	}
}

func (d *decoder) require(ok bool, what string) {
	if !ok && d.err == nil {
		d.err = fmt.Errorf("%w: %s", errProtocol, what)
	}
}

func (d *decoder) number(limit uint64) uint64 {
	if d.err != nil {
		return 0
	}
	n, err := binary.ReadUvarint(d.in)
	d.fail(err)
	if d.require(n <= limit, "a number is too large"); d.err != nil {
		return 0
	}
	return n
}

func (d *decoder) uint64() uint64 { return d.number(math.MaxUint64) }
func (d *decoder) uint32() uint32 { return uint32(d.number(math.MaxUint32)) }
func (d *decoder) offset() int64  { return int64(d.number(math.MaxInt64)) }
func (d *decoder) kind() byte     { return byte(d.number(math.MaxInt8)) }

func (d *decoder) time() unix.StatxTimestamp {
	return unix.StatxTimestamp{Sec: int64(d.uint64()), Nsec: uint32(d.number(1e9 - 1))}
}

func (d *decoder) fill(b []byte) {
	if d.err == nil {
		_, err := io.ReadFull(d.in, b)
		d.fail(err)
	}
}

func (d *decoder) text(limit uint64) string {
	b := make([]byte, d.number(limit))
	d.fill(b)
	return string(b)
}

// record returns the kind of the sender's next record. A failure of the sender becomes the decoder's error.
func (d *decoder) record() byte {
	for {
		switch kind := d.kind(); kind {
		case sayBusy:
		case sayFailed:
			d.fail(errors.New(d.text(maxText)))
		case sayRefused:
			d.fail(&UnsupportedError{d.text(maxText)})
		default:
			return kind
		}
	}
}

// entry reads an entry, whose name is empty or that of a file in a directory.
func (d *decoder) entry() *entry {
	e := &entry{
		name: d.text(maxName), id: Identity{d.uint64(), d.uint64(), int64(d.uint64())},
		mode: uint32(d.number(math.MaxUint16)), uid: d.uint32(), gid: d.uint32(), links: d.uint32(), size: d.offset(), device: d.uint64(),
		mtime: d.time(), ctime: d.time(), target: d.text(maxText),
	}
	for n, total := d.number(maxValue/2), 0; n > 0 && d.err == nil; n-- {
		x := xattr{d.text(maxName), d.text(maxValue)}
		total += len(x.name) + len(x.value)
		d.require(total <= maxXattrs && !belongsToHost(x.name), "extended attributes that are not sent")
		e.xattrs = append(e.xattrs, x)
	}
	d.require(e.name != "." && e.name != ".." && !strings.ContainsAny(e.name, "/\x00"), "an invalid name")
	switch e.mode & unix.S_IFMT {
	case unix.S_IFREG, unix.S_IFDIR, unix.S_IFLNK, unix.S_IFCHR, unix.S_IFBLK, unix.S_IFIFO, unix.S_IFSOCK:
	default:
		d.require(false, "an unknown type of file")
	}
	return e
}

// sum describes a block that the receiver has. One of length 0 ends the list.
type sum struct {
	length int
	offset int64
	hash   uint64
}

func appendSum(b []byte, s sum) []byte {
	return appendNumbers(b, uint64(s.length), uint64(s.offset), s.hash)
}

func (d *decoder) sum() sum { return sum{int(d.number(blockSize)), d.offset(), d.uint64()} }
