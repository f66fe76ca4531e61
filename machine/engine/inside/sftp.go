package inside

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// SFTP returns a function that serves the container's files to one client, with the rights of a user
// of the container, until the connection ends. The caller must call it once.
func (c *Container) SFTP(user string) (serve func(io.ReadWriteCloser), err error) {
	t, err := c.as(user)
	if err != nil {
		return nil, err
	}
	if err := t.do(func() error { return unix.Chdir(t.findHome(c)) }); err != nil {
		t.stop()
		return nil, err
	}
	return func(conn io.ReadWriteCloser) {
		defer t.stop()
		// Writes, too, must be on the thread: for the agent's own rights, the kernel would ignore quotas
		// and keep the setuid bit. An error means that the client has gone or does not speak sftp.
		t.do(func() error { return newFiles(t, c.hasEnded).serve(conn) })
	}, nil
}

// extensions are those of OpenSSH's server, each with its version. Its file PROTOCOL describes them.
var extensions = []string{
	"posix-rename@openssh.com", "1", "statvfs@openssh.com", "2", "fstatvfs@openssh.com", "2", "hardlink@openssh.com", "1",
	"fsync@openssh.com", "1", "lsetstat@openssh.com", "1", "limits@openssh.com", "1", "expand-path@openssh.com", "1",
	"copy-data", "1", "home-directory", "1", "users-groups-by-id@openssh.com", "1",
}

// serve answers one request after the other, so it holds only one in memory.
func (f *files) serve(conn io.ReadWriter) error {
	defer f.closeAll()
	out := bufio.NewWriterSize(conn, 64<<10)
	in := bufio.NewReaderSize(flushingReader{conn, out}, 64<<10)
	var packet []byte
	var answer reply
	for length := make([]byte, 4); ; {
		if _, err := io.ReadFull(in, length); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint32(length))
		if n < 5 || n > maxPacket {
			return unix.EBADMSG
		}
		packet = slices.Grow(packet[:0], n)[:n]
		if _, err := io.ReadFull(in, packet); err != nil {
			return err
		}
		answer = f.answer(packet, answer)
		out.Write(binary.BigEndian.AppendUint32(length[:0], uint32(len(answer)))) // the next Write repeats an error
		if _, err := out.Write(answer); err != nil {
			return err
		}
	}
}

// flushingReader sends the answers before it waits for more requests.
type flushingReader struct {
	in  io.Reader
	out *bufio.Writer
}

// Read reads requests.
func (r flushingReader) Read(p []byte) (int, error) {
	if err := r.out.Flush(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}

// answer carries out a request, and returns its answer in the memory of p.
func (f *files) answer(packet []byte, p reply) reply {
	kind, r := packet[0], &request{rest: packet[1:]}
	id := r.uint32()
	if kind == fxpInit {
		p = p.begin(fxpVersion, 3)
		for _, word := range extensions {
			p = p.text(word)
		}
		return p
	}
	var err error = unix.EINVAL
	var full reply
	if act := f.parse(kind, r, p.begin(0, id)); !r.short {
		full, err = act()
	}
	if err != nil || full == nil {
		return p.status(id, err)
	}
	return full
}

// action carries out a request that has been read completely. If it returns no reply, the answer is a status.
type action func() (reply, error)

// only makes an action of a function that has nothing to tell.
func only(f func() error) action { return func() (reply, error) { return nil, f() } }

// as sets the type of a packet.
func (p reply) as(kind byte) reply { p[0] = kind; return p }

// name returns the answer that consists of one path.
func (p reply) name(path string, err error) (reply, error) {
	return p.as(fxpName).uint32(1).text(path).text(path).uint32(0), err
}

// parse reads a request. P is the beginning of its answer. Paths go to the kernel as they are: to clean
// them as text would change what "link/.." means.
func (f *files) parse(kind byte, r *request, p reply) action {
	switch kind {
	case fxpOpen:
		path, flags, a := r.text(), r.uint32(), r.attributes()
		return func() (reply, error) {
			return f.add(p, func() (*os.File, error) { return f.open(path, openFlags(flags), a.modeOr(0o666)) })
		}
	case fxpOpendir:
		path := r.text()
		return func() (reply, error) {
			return f.add(p, func() (*os.File, error) { return os.OpenFile(path, unix.O_DIRECTORY, 0) })
		}
	case fxpClose:
		name := r.text()
		return only(func() error { return f.close(name) })
	case fxpRead:
		h, at, n := f.handles[r.text()], r.uint64(), r.uint32()
		return func() (reply, error) { return h.read(p, int64(at), int(min(n, maxData))) }
	case fxpWrite:
		h, at, data := f.handles[r.text()], r.uint64(), r.bytes()
		return only(func() error { return h.write(data, int64(at)) })
	case fxpReaddir:
		h := f.handles[r.text()]
		return func() (reply, error) { return f.list(p, h) }
	case fxpStat:
		path := r.text()
		return func() (reply, error) { return f.describe(p, unix.AT_FDCWD, path, 0) }
	case fxpLstat:
		path := r.text()
		return func() (reply, error) { return f.describe(p, unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW) }
	case fxpFstat:
		h := f.handles[r.text()]
		return func() (reply, error) { return f.describe(p, h.fd(), "", unix.AT_EMPTY_PATH) }
	case fxpSetstat:
		path, a := r.text(), r.attributes()
		return only(func() error { return f.setByPath(path, a) })
	case fxpFsetstat:
		h, a := f.handles[r.text()], r.attributes()
		return only(func() error { return f.setByHandle(h, a) })
	case fxpRemove:
		path := r.text()
		return only(func() error { return unix.Unlink(path) })
	case fxpMkdir:
		path, a := r.text(), r.attributes()
		return only(func() error { return unix.Mkdir(path, a.modeOr(0o777)) })
	case fxpRmdir:
		path := r.text()
		return only(func() error { return unix.Rmdir(path) })
	case fxpRename:
		from, to := r.text(), r.text()
		return only(func() error { return renameToNew(from, to) })
	case fxpSymlink: // in OpenSSH's order, which all clients use
		target, link := r.text(), r.text()
		return only(func() error { return unix.Symlink(target, link) })
	case fxpReadlink:
		path := r.text()
		return func() (reply, error) { return p.name(os.Readlink(path)) }
	case fxpRealpath:
		path := r.text()
		return func() (reply, error) { return p.name(resolvePath(path)) }
	case fxpExtended:
		return f.parseExtension(r.text(), r, p.as(fxpExtendedReply))
	}
	return only(func() error { return unix.ENOSYS })
}

func (f *files) parseExtension(name string, r *request, p reply) action {
	switch name {
	case "posix-rename@openssh.com":
		from, to := r.text(), r.text()
		return only(func() error { return unix.Rename(from, to) })
	case "hardlink@openssh.com":
		from, to := r.text(), r.text()
		return only(func() error { return unix.Link(from, to) })
	case "statvfs@openssh.com":
		path := r.text()
		return func() (reply, error) {
			return describeSystem(p, func(s *unix.Statfs_t) error { return unix.Statfs(path, s) })
		}
	case "fstatvfs@openssh.com":
		h := f.handles[r.text()]
		return func() (reply, error) {
			return describeSystem(p, func(s *unix.Statfs_t) error { return unix.Fstatfs(h.fd(), s) })
		}
	case "fsync@openssh.com":
		h := f.handles[r.text()]
		return only(func() error { return unix.Fsync(h.fd()) })
	case "lsetstat@openssh.com":
		path, a := r.text(), r.attributes()
		return only(func() error { return f.setOfLink(path, a) })
	case "limits@openssh.com":
		return func() (reply, error) { return p.uint64(maxPacket, maxData, maxData, maxHandles), nil }
	case "expand-path@openssh.com":
		path := r.text()
		return func() (reply, error) { return p.name(f.expandPath(path)) }
	case "home-directory":
		user := r.text()
		return func() (reply, error) { return p.name(f.homeOf(user)) }
	case "copy-data":
		from, at, n, to, toAt := f.handles[r.text()], r.uint64(), r.uint64(), f.handles[r.text()], r.uint64()
		return only(func() error { return f.copy(from, int64(at), int64(n), to, int64(toAt)) })
	case "users-groups-by-id@openssh.com":
		uids, gids := r.bytes(), r.bytes()
		return func() (reply, error) { return nameAll(nameAll(p, f.users, uids), f.groups, gids), nil }
	}
	return only(func() error { return unix.ENOSYS })
}

// openFlags translates the flags of fxpOpen.
func openFlags(sftp uint32) (flags int) {
	switch sftp & (fxfRead | fxfWrite) {
	case fxfWrite:
		flags = os.O_WRONLY
	case fxfRead | fxfWrite:
		flags = os.O_RDWR
	}
	for bit, flag := range map[uint32]int{fxfAppend: os.O_APPEND, fxfCreate: os.O_CREATE, fxfTruncate: os.O_TRUNC, fxfExclusive: os.O_EXCL} {
		if sftp&bit != 0 {
			flags |= flag
		}
	}
	return flags
}
