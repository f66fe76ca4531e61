// Package specimen builds a tree with every kind of file, and takes the fingerprint of any tree. It shares no code with
// what it tests. The package below it is a program that does both inside a container.
package specimen

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Build makes a directory, unless it exists, and fills it with about 1 MB. For root that includes other owners, devices
// and capabilities; a container's default rights are enough for these.
func Build(dir string) error {
	var errs []error
	try := func(what string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name string, data []byte, mode uint32) {
		try(name, errors.Join(os.MkdirAll(filepath.Dir(at(name)), 0o755), os.WriteFile(at(name), data, 0o600), unix.Chmod(at(name), mode)))
	}
	setXattr := func(name, key string, value []byte) { try(name, unix.Lsetxattr(at(name), key, value, 0)) }
	noise := make([]byte, 700_001)
	rand.NewChaCha8([32]byte{}).Read(noise)

	write("empty", nil, 0o644)
	write("noise", noise, 0o640)
	write("zeros", make([]byte, 64<<10), 0o644)
	write("read-only", []byte("r"), 0o444)
	write("setuid", []byte("u"), 0o4755)
	write("setgid", []byte("g"), 0o2755)
	for _, name := range []string{"not \xff\xfe UTF-8", "new\nline", "-", ".wh.no-whiteout", "größe", strings.Repeat("n", 255)} {
		write("names/"+name, []byte(name), 0o644)
	}
	try("sticky", errors.Join(os.Mkdir(at("sticky"), 0o700), unix.Chmod(at("sticky"), 0o1777)))
	try("sparse", writeSparse(at("sparse"), 3<<30, noise[:10_000], 8<<10, 100<<10, 1<<30))
	try("hole", writeSparse(at("hole"), 1<<20+1, nil))
	for name, target := range map[string]string{"link": "noise", "dangling": "no/such", "absolute": "/bin", "up": "..", "loop": "loop", "long": strings.Repeat("t/", 500)} {
		try(name, os.Symlink(target, at(name)))
	}
	try("fifo", unix.Mkfifo(at("fifo"), 0o640))
	try("socket", unix.Mknod(at("socket"), unix.S_IFSOCK|0o755, 0))
	write("hard/a/one", noise[:50_000], 0o644)
	try("hard links", errors.Join(os.Mkdir(at("hard/b"), 0o755), os.Link(at("hard/a/one"), at("hard/b/two")), os.Link(at("hard/a/one"), at("three")),
		os.Link(at("dangling"), at("hard/dangling")), os.Link(at("fifo"), at("hard/fifo"))))
	write("xattrs", []byte("x"), 0o644)
	setXattr("xattrs", "user.empty", nil)
	setXattr("xattrs", "user.binary", noise[:1000])
	setXattr("hard", "user.directory", []byte("d"))
	write("acl/without", []byte("w"), 0o644)
	write("acl/with", []byte("a"), 0o644)
	setXattr("acl/with", "system.posix_acl_access", acl())
	setXattr("acl", "system.posix_acl_default", acl())
	try("deep", writeDeep(at("deep"), 60, strings.Repeat("d", 100)))
	if os.Geteuid() == 0 {
		write("private/secret", []byte("s"), 0)
		write("capable", []byte("c"), 0o755)
		for _, name := range []string{".", "private", "private/secret", "link", "fifo", "setuid", "capable"} {
			try(name, os.Lchown(at(name), 1234, 70_000))
		}
		try("modes", errors.Join(unix.Chmod(at("setuid"), 0o4755), unix.Chmod(at("private"), 0o2500)))
		setXattr("capable", "security.capability", append([]byte{1, 0, 0, 2, 0, 1 << (unix.CAP_NET_RAW - 8)}, make([]byte, 14)...))
		// These numbers are set aside for experiments, so no driver has them.
		try("devices", errors.Join(unix.Mknod(at("char"), unix.S_IFCHR|0o600, int(unix.Mkdev(60, 300))), unix.Mknod(at("block"), unix.S_IFBLK|0o600, int(unix.Mkdev(60, 1)))))
	}
	try("root", unix.Chmod(dir, 0o751))
	for i, name := range []string{"empty", "noise", "link", "fifo", "hard/a", "sticky", "."} {
		when := unix.Timespec{Sec: int64(i-1) * 400_000_000, Nsec: 123_456_789}
		try(name, unix.UtimesNanoAt(unix.AT_FDCWD, at(name), []unix.Timespec{when, when}, unix.AT_SYMLINK_NOFOLLOW))
	}
	return errors.Join(errs...)
}

func writeSparse(path string, size int64, data []byte, offsets ...int64) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	for _, offset := range offsets {
		_, failed := f.WriteAt(data, offset)
		err = errors.Join(err, failed)
	}
	return errors.Join(err, f.Truncate(size), f.Close())
}

// writeDeep makes a file whose path may be longer than any that a system call takes.
func writeDeep(dir string, depth int, name string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	path := strings.Repeat(name+"/", depth)
	return errors.Join(root.MkdirAll(path, 0o755), root.WriteFile(path+"bottom", []byte("b"), 0o644), root.Link(path+"bottom", "top"))
}

// acl returns an access control list that lets user 4321 read and write.
func acl() []byte {
	const nameless = 1<<32 - 1
	var b bytes.Buffer
	binary.Write(&b, binary.LittleEndian, uint32(2))
	binary.Write(&b, binary.LittleEndian, []struct {
		Tag, Rights uint16
		ID          uint32
	}{{1, 7, nameless}, {2, 6, 4321}, {4, 4, nameless}, {16, 6, nameless}, {32, 0, nameless}})
	return b.Bytes()
}
