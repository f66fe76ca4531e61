package inside

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"
)

const (
	// maxHandles is how many files one sftp session may have open. They are descriptors of the agent.
	maxHandles = 256
	// maxEntries is how many entries of a directory one answer has.
	maxEntries = 100
	// maxUserName is the most bytes that are told of the name of a user or group.
	maxUserName = 64
)

// files is one sftp session. Its methods must run on the thread.
type files struct {
	*thread
	ended         func() bool // reports whether the container has ended
	handles       map[string]*handle
	opened        int               // how many handles there have been
	users, groups map[uint32]string // their names when the session began
}

func newFiles(t *thread, ended func() bool) *files {
	f := &files{thread: t, ended: ended, handles: map[string]*handle{}, users: map[uint32]string{}, groups: map[uint32]string{}}
	users, _ := user.ParsePasswd(strings.NewReader(t.text("/etc/passwd"))) // without names, numbers are shown
	for _, u := range slices.Backward(users) {
		f.users[uint32(u.Uid)] = u.Name[:min(len(u.Name), maxUserName)]
	}
	groups, _ := user.ParseGroup(strings.NewReader(t.text("/etc/group")))
	for _, g := range slices.Backward(groups) {
		f.groups[uint32(g.Gid)] = g.Name[:min(len(g.Name), maxUserName)]
	}
	return f
}

// handle is an open file or directory. Nil stands for a handle that the session does not have.
type handle struct {
	file   *os.File
	listed bool // the entries "." and ".." were sent
}

// fd returns the descriptor, or one for which the kernel says EBADF.
func (h *handle) fd() int {
	if h == nil {
		return -1
	}
	return int(h.file.Fd())
}

// add opens a file and answers with its handle.
func (f *files) add(p reply, open func() (*os.File, error)) (reply, error) {
	if len(f.handles) >= maxHandles {
		return nil, unix.EMFILE
	}
	file, err := open()
	if err != nil {
		return nil, err
	}
	f.opened++
	name := strconv.Itoa(f.opened)
	f.handles[name] = &handle{file: file}
	return p.as(fxpHandle).text(name), nil
}

func (f *files) close(name string) error {
	h := f.handles[name]
	if h == nil {
		return unix.EBADF
	}
	delete(f.handles, name)
	return h.file.Close()
}

func (f *files) closeAll() {
	for name := range f.handles {
		f.close(name) // the session has ended, so an error cannot be reported
	}
}

// read answers with up to n bytes.
func (h *handle) read(p reply, at int64, n int) (reply, error) {
	if h == nil {
		return nil, unix.EBADF
	}
	p = slices.Grow(p.as(fxpData), 4+n)
	got, err := h.file.ReadAt(p[len(p)+4:len(p)+4+n], at)
	if got == 0 && err != nil {
		return nil, err
	}
	p = p.uint32(uint32(got))
	return p[:len(p)+got], nil
}

// write writes all data. In a file that is open for appending, the kernel ignores at.
func (h *handle) write(data []byte, at int64) error {
	for len(data) > 0 {
		n, err := unix.Pwrite(h.fd(), data, at)
		if err != nil {
			return err
		}
		data, at = data[n:], at+int64(n)
	}
	return nil
}

// copy copies n bytes, or if n is 0 all that the file has now.
func (f *files) copy(from *handle, at, n int64, to *handle, toAt int64) error {
	var source, target unix.Stat_t
	if err := cmp.Or(unix.Fstat(from.fd(), &source), unix.Fstat(to.fd(), &target)); err != nil {
		return err
	}
	if source.Dev == target.Dev && source.Ino == target.Ino {
		return errors.New("both are the same file")
	}
	piece := make([]byte, maxData)
	for n = cmp.Or(n, source.Size-at); n > 0; {
		got, err := from.file.ReadAt(piece[:min(n, maxData)], at)
		if err := cmp.Or(to.write(piece[:got], toAt), err); err != nil {
			return err
		}
		if f.ended() {
			return unix.ECANCELED
		}
		at, toAt, n = at+int64(got), toAt+int64(got), n-int64(got)
	}
	return nil
}

func (f *files) stat(dir int, name string, flags int) (attributes, uint64, error) {
	var s unix.Stat_t
	err := unix.Fstatat(dir, name, &s, flags)
	return attributes{
		size: uint64(s.Size), uid: f.uids.inContainer(s.Uid), gid: f.gids.inContainer(s.Gid), mode: s.Mode,
		atime: uint32(s.Atim.Sec), mtime: uint32(s.Mtim.Sec),
	}, uint64(s.Nlink), err
}

// describe answers with the attributes of a file. The arguments are those of fstatat(2).
func (f *files) describe(p reply, dir int, name string, flags int) (reply, error) {
	a, _, err := f.stat(dir, name, flags)
	return p.as(fxpAttrs).attributes(a), err
}

// list answers with the next entries of a directory.
func (f *files) list(p reply, h *handle) (reply, error) {
	if h == nil {
		return nil, unix.EBADF
	}
	var entries reply
	var count uint32
	for count == 0 {
		names, err := h.file.Readdirnames(maxEntries)
		if !h.listed && (err == nil || err == io.EOF) {
			h.listed, names = true, append([]string{".", ".."}, names...)
		} else if err != nil {
			return nil, err
		}
		for _, name := range names {
			if a, links, err := f.stat(h.fd(), name, unix.AT_SYMLINK_NOFOLLOW); err == nil { // otherwise it has just gone
				entries = entries.text(name).text(f.formatEntry(name, a, links)).attributes(a)
				count++
			}
		}
	}
	return append(p.as(fxpName).uint32(count), entries...), nil
}

// formatEntry returns a line as of "ls -l". Clients show it, and some read the owner from it.
func (f *files) formatEntry(name string, a attributes, links uint64) string {
	mode := []byte("?rwxrwxrwx")
	mode[0] = "?pc?d?b?-?l?s???"[a.mode>>12&15]
	for i := range 9 {
		if a.mode&(0o400>>i) == 0 {
			mode[i+1] = '-'
		}
	}
	for i, letters := range []string{"Ss", "Ss", "Tt"} {
		if a.mode&(unix.S_ISUID>>i) != 0 {
			mode[3+3*i] = letters[a.mode>>(6-3*i)&1]
		}
	}
	changed, layout := time.Unix(int64(a.mtime), 0).UTC(), "Jan _2  2006"
	if age := time.Since(changed); age >= 0 && age < 365*12*time.Hour {
		layout = "Jan _2 15:04"
	}
	return fmt.Sprintf("%s  %3d %-8s %-8s %8d %s %s", mode, links,
		cmp.Or(f.users[a.uid], fmt.Sprint(a.uid)), cmp.Or(f.groups[a.gid], fmt.Sprint(a.gid)), a.size, changed.Format(layout), name)
}

// nameAll adds the list of the names of some IDs, with "" for those that have none.
func nameAll(p reply, names map[uint32]string, ids []byte) reply {
	var list reply
	for ; len(ids) >= 4 && len(list) < maxData/2; ids = ids[4:] {
		list = list.text(names[binary.BigEndian.Uint32(ids)])
	}
	return p.text(string(list))
}

// describeSystem answers with the figures of a file system.
func describeSystem(p reply, statfs func(*unix.Statfs_t) error) (reply, error) {
	var s unix.Statfs_t
	err := statfs(&s)
	id := uint64(uint32(s.Fsid.Val[1]))<<32 | uint64(uint32(s.Fsid.Val[0]))
	return p.uint64(uint64(s.Bsize), uint64(s.Frsize), s.Blocks, s.Bfree, s.Bavail, s.Files, s.Ffree, s.Ffree,
		id, uint64(s.Flags&(unix.ST_RDONLY|unix.ST_NOSUID)), uint64(s.Namelen)), err
}

func (f *files) setByPath(path string, a attributes) error {
	if a.has&hasSize != 0 {
		if err := unix.Truncate(path, int64(a.size)); err != nil {
			return err
		}
	}
	return f.set(unix.AT_FDCWD, path, 0, a)
}

// setByHandle changes an open file, whatever its name is by now.
func (f *files) setByHandle(h *handle, a attributes) error {
	if a.has&hasSize != 0 {
		if err := unix.Ftruncate(h.fd(), int64(a.size)); err != nil {
			return err
		}
	}
	return f.set(f.fds, strconv.Itoa(h.fd()), 0, a)
}

// setOfLink changes a file without following a link.
func (f *files) setOfLink(path string, a attributes) error {
	switch _, err := os.Readlink(path); {
	case a.has&hasSize != 0:
		return unix.EINVAL
	case err == nil && a.has&hasMode != 0:
		return unix.EOPNOTSUPP // links have no mode
	}
	return f.set(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, a)
}

// set changes all attributes but the size. One that is refused does not hold up the others.
func (f *files) set(dir int, name string, flags int, a attributes) (err error) {
	if a.has&hasOwner != 0 { // first, because it clears the setuid bit
		err = unix.Fchownat(dir, name, f.uids.onHost(int(a.uid)), f.gids.onHost(int(a.gid)), flags)
	}
	if a.has&hasMode != 0 {
		err = cmp.Or(err, unix.Fchmodat(dir, name, a.mode&0o7777, 0))
	}
	if a.has&hasTimes != 0 {
		err = cmp.Or(err, unix.UtimesNanoAt(dir, name, []unix.Timespec{{Sec: int64(a.atime)}, {Sec: int64(a.mtime)}}, flags))
	}
	return err
}

// renameToNew renames a file unless that would replace another one.
func renameToNew(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if err == unix.EINVAL { // NFS lacks the flag, but the kernel has looked for the other file before it asked
		return unix.Rename(from, to)
	}
	return err
}

// resolvePath returns the absolute path of a file, without links. The file itself need not exist.
func resolvePath(name string) (string, error) {
	if !path.IsAbs(name) {
		here, err := unix.Getwd()
		if err != nil {
			return "", err
		}
		name = here + "/" + name
	}
	_, err := os.Stat(name)
	if err == nil {
		return filepath.EvalSymlinks(name)
	}
	if !errors.Is(err, unix.ENOENT) {
		return "", err
	}
	dir, base := path.Split(followLinks(strings.TrimRight(name, "/")))
	dir, err = filepath.EvalSymlinks(dir)
	return path.Join(dir, base), err
}

// expandPath is resolvePath for a name that may begin with "~" or "~USER".
func (f *files) expandPath(name string) (string, error) {
	if first, rest, _ := strings.Cut(name, "/"); strings.HasPrefix(first, "~") {
		home, err := f.homeOf(first[1:])
		if err != nil {
			return "", err
		}
		name = home + "/" + rest
	}
	return resolvePath(name)
}

// homeOf returns the home of a user. That of "" is where the session began: clients take "~/a" and "a"
// for the same file.
func (f *files) homeOf(name string) (string, error) {
	if name == "" {
		return unix.Getwd()
	}
	found, _ := user.ParsePasswdFilter(strings.NewReader(f.text("/etc/passwd")), func(u user.User) bool { return u.Name == name })
	if len(found) == 0 || len(found[0].Home) > unix.PathMax {
		return "", unix.ENOENT
	}
	return found[0].Home, nil
}
