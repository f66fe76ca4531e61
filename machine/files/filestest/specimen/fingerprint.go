package specimen

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Fingerprint returns a line for each file of a tree, the root first: name, type and mode, owner, mtime, number of links
// and first name, device, target, extended attributes, and the places and the hash of its data. It leaves out what
// belongs to a host.
func Fingerprint(dir string) ([]string, error) {
	p := printer{first: map[uint64]string{}, buf: make([]byte, 64<<10)}
	err := p.add(dir, ".")
	return p.lines, err
}

// Compare returns the first lines in which two fingerprints differ, or "".
func Compare(want, got []string) string {
	if slices.Equal(want, got) {
		return ""
	}
	only := func(sign string, in, other []string) (lines []string) {
		for _, line := range in {
			if len(lines) < 10 && !slices.Contains(other, line) {
				lines = append(lines, sign+line)
			}
		}
		return lines
	}
	return strings.Join(slices.Concat([]string{"the trees differ:"}, only("- ", want, got), only("+ ", got, want)), "\n")
}

type printer struct {
	lines []string
	first map[uint64]string // by inode
	buf   []byte
}

var ofHost = []string{"security.selinux", "trusted.overlay.origin", "trusted.overlay.impure", "trusted.overlay.uuid", "trusted.overlay.nlink"}

func (p *printer) add(path, name string) error {
	if len(name) > 300 {
		name = fmt.Sprintf("%.8x", sha256.Sum256([]byte(name)))
	}
	var s unix.Stat_t
	if err := unix.Lstat(path, &s); err != nil {
		return fmt.Errorf("%q: %w", name, err)
	}
	line := fmt.Sprintf("%q %o %d:%d %d.%09d", name, s.Mode, s.Uid, s.Gid, s.Mtim.Sec, s.Mtim.Nsec)
	n, err := unix.Llistxattr(path, p.buf)
	if err != nil {
		return fmt.Errorf("%q: %w", name, err)
	}
	for _, key := range slices.Sorted(strings.SplitSeq(string(p.buf[:n]), "\x00")) {
		if key != "" && !slices.Contains(ofHost, key) {
			if n, err = unix.Lgetxattr(path, key, p.buf); err != nil {
				return fmt.Errorf("%q: %w", name, err)
			}
			line += fmt.Sprintf(" %s=%.4x", key, sha256.Sum256(p.buf[:n]))
		}
	}
	content := ""
	switch s.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		p.lines = append(p.lines, line)
		return p.addFiles(path, name)
	case unix.S_IFREG:
		content, err = p.hashData(path)
	case unix.S_IFLNK:
		content, err = os.Readlink(path)
	case unix.S_IFCHR:
		if s.Rdev == 0 { // overlayfs links its whiteouts to one outside the tree
			p.lines = append(p.lines, line+" whiteout")
			return nil
		}
	}
	if p.first[s.Ino] == "" {
		p.first[s.Ino] = name
	}
	p.lines = append(p.lines, fmt.Sprintf("%s links=%d first=%q device=%x size=%d %q", line, s.Nlink, p.first[s.Ino], s.Rdev, s.Size, content))
	return err
}

func (p *printer) addFiles(path, name string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	slices.Sort(names)
	for _, file := range names {
		if err == nil {
			err = p.add(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), file), name+"/"+file)
		}
	}
	return err
}

func (p *printer) hashData(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash, places := sha256.New(), ""
	for end := int64(0); ; {
		start, err := unix.Seek(int(f.Fd()), end, unix.SEEK_DATA)
		if err == unix.ENXIO {
			return fmt.Sprintf("%s%.8x", places, hash.Sum(nil)), nil
		}
		if err == nil {
			end, err = f.Seek(start, unix.SEEK_HOLE)
		}
		if err == nil {
			_, err = io.CopyBuffer(hash, io.NewSectionReader(f, start, end-start), p.buf)
		}
		if err != nil {
			return "", err
		}
		places += fmt.Sprintf("%d-%d ", start, end)
	}
}
