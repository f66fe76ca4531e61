package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"ddocker/test/lab"
)

// netRaw is the extended attribute security.capability of a program that may open raw sockets.
var netRaw = append([]byte{1, 0, 0, 2, 0, 1 << (unix.CAP_NET_RAW - 8)}, make([]byte, 14)...)

// history changes the files of a running container at random, through its overlay.
type history struct {
	*rand.Rand
	root string
}

// pick returns a path below /play, which need not exist. There are few names, so that steps meet each other's files.
func (h history) pick() string {
	names := []string{"a", "a-b", "b", "größe", strings.Repeat("n", 120)}
	at := h.root + "/play"
	for range 1 + h.IntN(3) {
		// A link must not lead a step out of the container.
		if info, err := os.Lstat(at); err != nil || !info.IsDir() {
			break
		}
		at += "/" + names[h.IntN(len(names))]
	}
	return at
}

// pickPlain is pick for steps that would follow a link, or wait at a fifo.
func (h history) pickPlain() string {
	for {
		at := h.pick()
		if info, err := os.Lstat(at); err != nil || info.IsDir() || info.Mode().IsRegular() {
			return at
		}
	}
}

// play takes steps until so many have succeeded.
func (h history) play(t *testing.T, steps int) {
	if err := os.MkdirAll(h.root+"/play", 0o755); err != nil {
		t.Fatal(err)
	}

	content := func() []byte { return fmt.Appendf(nil, "%03d", h.IntN(1000)) }
	kinds := []func() error{
		func() error { return os.WriteFile(h.pickPlain(), content(), 0o644) },
		func() error { return os.WriteFile(h.pickPlain(), nil, 0o600) },
		func() error { return os.Mkdir(h.pick(), 0o755) },
		func() error { return os.Mkdir(h.pick(), 0o700) },
		func() error { return os.Remove(h.pick()) },
		func() error { at := h.pick(); return errors.Join(os.RemoveAll(at), os.Mkdir(at, 0o755)) },
		func() error { return os.Rename(h.pick(), h.pick()) },
		func() error { return os.Link(h.pickPlain(), h.pick()) },
		func() error { return os.Symlink(string(content()), h.pick()) },
		func() error { return unix.Mkfifo(h.pick(), 0o640) },
		func() error { return unix.Mknod(h.pick(), unix.S_IFSOCK|0o600, 0) },
		func() error { return unix.Mknod(h.pick(), unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))) },
		func() error { return unix.Chmod(h.pickPlain(), h.Uint32N(0o10000)) },
		func() error { return os.Lchown(h.pick(), h.IntN(3)*1_500_000, h.IntN(3)) },
		func() error { return unix.Setxattr(h.pickPlain(), "security.capability", netRaw, 0) },
		func() error { return unix.Setxattr(h.pickPlain(), "user.note", content(), 0) },
		func() error { return os.Truncate(h.pickPlain(), h.Int64N(megabyte)) },
		func() error {
			when := unix.Timespec{Sec: 1_600_000_000 + h.Int64N(2), Nsec: h.Int64N(2) * 900_000_000}
			return unix.UtimesNanoAt(unix.AT_FDCWD, h.pick(), []unix.Timespec{when, when}, unix.AT_SYMLINK_NOFOLLOW)
		},
		func() error { // a copy without a change
			file, err := os.OpenFile(h.pickPlain(), os.O_WRONLY, 0)
			return errors.Join(err, file.Close())
		},
		func() error { // a change that keeps size and time
			at := h.pickPlain()
			was, err := os.Stat(at)
			if err != nil || was.Size() != 3 {
				return fs.ErrInvalid
			}
			return errors.Join(os.WriteFile(at, content(), 0), os.Chtimes(at, was.ModTime(), was.ModTime()))
		},
	}
	for steps > 0 {
		if kinds[h.IntN(len(kinds))]() == nil {
			steps--
		}
	}
}

// docker runs the stock client on a host, with the engine or agent at an address.
func docker(t *testing.T, h *lab.Host, address string, args ...string) string {
	t.Helper()
	r := h.Run(append([]string{"docker", "-H", address}, args...)...)
	if r.Code != 0 {
		t.Fatalf("%s: docker %q: %s", h.Name(), args, r.Stderr)
	}
	return r.Stdout
}

// runVisibly starts a container with the client at an address, and returns its root as this process reaches it.
func runVisibly(t *testing.T, h *lab.Host, address, name, image string, flags ...string) (root string) {
	t.Helper()
	mark := fmt.Sprint(1_000_000_000 + rand.IntN(1_000_000_000))
	args := append([]string{"run", "-d", "--stop-timeout", "0", "--name", name, "--entrypoint", ""}, flags...)
	docker(t, h, address, append(args, image, "/bin/sleep", mark)...)

	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range processes {
		if line, _ := os.ReadFile(dir + "/cmdline"); string(line) == "/bin/sleep\x00"+mark+"\x00" { // other processes may have ended
			return dir + "/root"
		}
	}
	t.Fatalf("container %s has no process", name)
	return ""
}

// describeImage returns all that a container of an image on a host can know of each file below /play.
func describeImage(t *testing.T, h *lab.Host, image string) map[string]string {
	t.Helper()
	root := runVisibly(t, h, h.Engine(), "probe", image, "--network", "none", "--user", "0")
	defer h.Docker(t, "rm", "-fv", "probe")

	files, firstNames := map[string]string{}, map[uint64]string{}
	err := filepath.Walk(root+"/play", func(at string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		name, stat := strings.TrimPrefix(at, root), info.Sys().(*syscall.Stat_t)
		if firstNames[stat.Ino] == "" || info.IsDir() {
			firstNames[stat.Ino] = name
		}

		var content []byte
		if info.Mode().IsRegular() {
			content, err = os.ReadFile(at)
		}
		target, _ := os.Readlink(at) // fails for other files
		files[name] = fmt.Sprintf("mode %o, owner %d:%d, device %d, time %d, target %q, content %.4x, same as %s, attributes %s",
			stat.Mode, stat.Uid, stat.Gid, stat.Rdev, stat.Mtim.Nano(), target, sha256.Sum256(content), path.Clean(firstNames[stat.Ino]), listXattrs(at))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func listXattrs(at string) string {
	var all bytes.Buffer
	for _, name := range []string{"security.capability", "user.note"} {
		value := make([]byte, 64)
		if n, err := unix.Lgetxattr(at, name, value); err == nil {
			fmt.Fprintf(&all, "%s=%q ", name, value[:n])
		}
	}
	return all.String()
}

func wantSameFiles(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s, %s:\n got %s\nwant %s", what, name, got[name], want[name])
		}
	}
	for name := range got {
		if want[name] == "" {
			t.Errorf("%s has also %s: %s", what, name, got[name])
		}
	}
}
