package inside

import (
	"encoding/binary"
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// These are the types of packets in version 3 of sftp: draft-ietf-secsh-filexfer-02.
const (
	fxpInit = iota + 1
	fxpVersion
	fxpOpen
	fxpClose
	fxpRead
	fxpWrite
	fxpLstat
	fxpFstat
	fxpSetstat
	fxpFsetstat
	fxpOpendir
	fxpReaddir
	fxpRemove
	fxpMkdir
	fxpRmdir
	fxpRealpath
	fxpStat
	fxpRename
	fxpReadlink
	fxpSymlink

	fxpStatus        = 101
	fxpHandle        = 102
	fxpData          = 103
	fxpName          = 104
	fxpAttrs         = 105
	fxpExtended      = 200
	fxpExtendedReply = 201
)

// These are the flags of fxpOpen.
const (
	fxfRead = 1 << iota
	fxfWrite
	fxfAppend
	fxfCreate
	fxfTruncate
	fxfExclusive
)

// These flags say which attributes a packet has.
const (
	hasSize = 1 << iota
	hasOwner
	hasMode
	hasTimes
)

// MaxPacket and maxData are OpenSSH's limits for a packet, and for the bytes of a file in it.
const (
	maxPacket = 256 << 10
	maxData   = maxPacket - 1024
)

// attributes describe a file, with the container's numbers for its owner.
type attributes struct {
	has                          uint32
	size                         uint64
	uid, gid, mode, atime, mtime uint32
}

// modeOr returns the mode for a new file.
func (a attributes) modeOr(usual uint32) uint32 {
	if a.has&hasMode == 0 {
		return usual
	}
	return a.mode & 0o7777
}

// request is the unread part of a client's packet. Past its end, it is short and gives zeros.
type request struct {
	rest  []byte
	short bool
}

func (r *request) take(n uint32) []byte {
	if r.short = r.short || uint64(n) > uint64(len(r.rest)); r.short {
		return make([]byte, min(n, 8))
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *request) uint32() uint32 { return binary.BigEndian.Uint32(r.take(4)) }
func (r *request) uint64() uint64 { return binary.BigEndian.Uint64(r.take(8)) }
func (r *request) bytes() []byte  { return r.take(r.uint32()) }
func (r *request) text() string   { return string(r.bytes()) }

// attributes ignores extended attributes, which come last in a packet.
func (r *request) attributes() attributes {
	a := attributes{has: r.uint32()}
	if a.has&hasSize != 0 {
		a.size = r.uint64()
	}
	if a.has&hasOwner != 0 {
		a.uid, a.gid = r.uint32(), r.uint32()
	}
	if a.has&hasMode != 0 {
		a.mode = r.uint32()
	}
	if a.has&hasTimes != 0 {
		a.atime, a.mtime = r.uint32(), r.uint32()
	}
	return a
}

// reply is a packet for the client, without its length.
type reply []byte

// begin returns a packet that answers the request with this ID.
func (p reply) begin(kind byte, id uint32) reply { return append(p[:0], kind).uint32(id) }

func (p reply) uint32(n uint32) reply { return binary.BigEndian.AppendUint32(p, n) }
func (p reply) text(s string) reply   { return append(p.uint32(uint32(len(s))), s...) }

func (p reply) uint64(numbers ...uint64) reply {
	for _, n := range numbers {
		p = binary.BigEndian.AppendUint64(p, n)
	}
	return p
}

func (p reply) attributes(a attributes) reply {
	return p.uint32(hasSize | hasOwner | hasMode | hasTimes).uint64(a.size).
		uint32(a.uid).uint32(a.gid).uint32(a.mode).uint32(a.atime).uint32(a.mtime)
}

// status returns the packet for an error or for nil, with OpenSSH's codes. Where that only says
// "Failure", it gives the reason.
func (p reply) status(id uint32, err error) reply {
	code, text := uint32(4), ""
	switch errno, _ := errors.AsType[unix.Errno](err); {
	case err == nil:
		code, text = 0, "Success"
	case err == io.EOF:
		code, text = 1, "End of file"
	case errno == unix.ENOENT, errno == unix.ENOTDIR, errno == unix.EBADF, errno == unix.ELOOP:
		code, text = 2, "No such file"
	case errno == unix.EPERM, errno == unix.EACCES:
		code, text = 3, "Permission denied"
	case errno == unix.ENAMETOOLONG, errno == unix.EINVAL:
		code, text = 5, "Bad message"
	case errno == unix.ENOSYS:
		code, text = 8, "Operation unsupported"
	case errno != 0:
		text = "Failure: " + errno.Error()
	default:
		text = "Failure: " + err.Error()
	}
	return p.begin(fxpStatus, id).uint32(code).text(text).text("")
}
