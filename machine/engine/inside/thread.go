package inside

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// onNewThread starts f on a thread that ends with it, so f may change the thread for good. Goroutines
// that f starts run on other threads.
func onNewThread(f func()) {
	locked := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// The main thread never ends, and /proc/self shows its namespaces.
			onNewThread(f)
			runtime.UnlockOSThread()
			close(locked)
			return
		}
		close(locked)
		f()
	}()
	<-locked
}

// OnThread runs f on a thread that ends with it, so f may enter a namespace.
func OnThread(f func() error) error {
	done := make(chan error, 1)
	onNewThread(func() { done <- f() })
	return <-done
}

// enter moves the calling thread into one of the container's namespaces.
func (c *Container) enter(namespace string) error {
	fd, err := unix.Open(c.file("ns/"+namespace), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(fd)
		err = unix.Setns(fd, 0)
	}
	if err != nil {
		return fmt.Errorf("enter its %s namespace: %w", namespace, err)
	}
	return nil
}

// thread is a thread in the network and the file system of a container, as one of its users.
type thread struct {
	account
	work chan func()
	fds  int // this process's /proc/self/fd
}

// as starts a thread for a user, named as for "docker exec --user"; "" is the container's own. The
// caller ends it with stop.
func (c *Container) as(user string) (*thread, error) {
	fds, err := unix.Open("/proc/self/fd", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	t := &thread{work: make(chan func()), fds: fds}
	onNewThread(func() {
		defer unix.Close(fds)
		for f := range t.work {
			f()
		}
	})
	if err := t.do(func() error { return t.settle(c, user) }); err != nil {
		t.stop()
		return nil, err
	}
	return t, nil
}

// once runs f on a thread for the user.
func (c *Container) once(user string, f func(*thread) error) error {
	t, err := c.as(user)
	if err != nil {
		return err
	}
	defer t.stop()
	return t.do(func() error { return f(t) })
}

// do runs f on the thread. Every use of a path of the container must be in such a function.
func (t *thread) do(f func() error) error {
	done := make(chan error, 1)
	t.work <- func() { done <- f() }
	return <-done
}

func (t *thread) stop() { close(t.work) }

// settle moves the thread into the container.
func (t *thread) settle(c *Container, user string) (err error) {
	if t.ids, err = c.ids(); err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	unix.Umask(0o022)
	if err := errors.Join(c.enter("net"), c.enter("mnt")); err != nil {
		return err
	}
	if err := hideKernel(); err != nil {
		return fmt.Errorf("hide /proc and /sys: %w", err)
	}
	if err := t.findUser(c, user); err != nil {
		return err
	}
	return t.become()
}

// hideKernel gives the calling thread a copy of its mounts in which /proc and /sys are empty. Links
// in /proc could lead to the agent's own files.
func hideKernel() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	return errors.Join(
		unix.Mount("tmpfs", "/proc", "tmpfs", unix.MS_RDONLY, "mode=555"),
		unix.Mount("tmpfs", "/sys", "tmpfs", unix.MS_RDONLY, "mode=555"))
}

// open works like os.OpenFile for regular files. It must run on the thread. A container may make a
// node for any device, and only its control group keeps it from opening that.
func (t *thread) open(path string, flags int, mode uint32) (*os.File, error) {
	if flags&os.O_CREATE != 0 && flags&os.O_EXCL != 0 {
		return openAt(unix.AT_FDCWD, path, flags, mode)
	}
	found, err := os.OpenFile(path, unix.O_PATH, 0)
	if flags&os.O_CREATE != 0 && errors.Is(err, unix.ENOENT) {
		// With O_EXCL, the kernel opens nothing that has come in between, but follows no link either.
		if made, err := openAt(unix.AT_FDCWD, followLinks(path), flags|os.O_EXCL, mode); err != unix.EEXIST {
			return made, err
		}
		found, err = os.OpenFile(path, unix.O_PATH, 0)
	}
	if err != nil {
		return nil, err
	}
	defer found.Close()
	if is, err := found.Stat(); err != nil || !is.Mode().IsRegular() {
		return nil, unix.EACCES
	}
	// The path may lead elsewhere by now, so the checked file is opened again by its descriptor.
	// Without O_NONBLOCK, a lease on it would hold the thread.
	return openAt(t.fds, strconv.Itoa(int(found.Fd())), flags&^os.O_CREATE|unix.O_NONBLOCK, 0)
}

func openAt(dir int, name string, flags int, mode uint32) (*os.File, error) {
	fd, err := unix.Openat(dir, name, flags|unix.O_CLOEXEC, mode)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// followLinks returns a path of the same file whose last element is no link. The file need not exist.
func followLinks(name string) string {
	for range 40 { // the kernel's limit
		target, err := os.Readlink(name)
		if err != nil {
			break
		}
		if dir, _ := filepath.Split(name); !filepath.IsAbs(target) {
			target = dir + target
		}
		name = target
	}
	return name
}

// maxText is how much is read of a container's /etc/passwd and similar files, in bytes. MaxFields limits their lines and
// the names in their lists, each of which takes much more memory than in the file.
const (
	maxText   = 1 << 20
	maxFields = 10_000
)

// text returns the content of a file, or "" if it cannot be read. It must run on the thread.
func (t *thread) text(path string) string {
	f, err := t.open(path, os.O_RDONLY, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, maxText))
	fields := 0
	for i, b := range text {
		if b == '\n' || b == ',' {
			if fields++; fields > maxFields {
				return string(text[:i])
			}
		}
	}
	return string(text)
}
