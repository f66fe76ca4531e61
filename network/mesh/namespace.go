package mesh

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ddocker/machine/engine/inside"
)

const threadNamespace = "/proc/thread-self/ns/net"

var errNoNamespace = errors.New("the tunnel is not set up")

// namespace is the path at which a network namespace is mounted.
type namespace string

// run calls f on a thread in the namespace. Sockets that f opens stay there.
func (n namespace) run(f func() error) error {
	file, err := os.Open(string(n))
	if errors.Is(err, fs.ErrNotExist) {
		return errNoNamespace
	} else if err != nil {
		return err
	}
	defer file.Close()
	return inside.OnThread(func() error {
		if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err == unix.EINVAL {
			return errNoNamespace // a file without its mount
		} else if err != nil {
			return fmt.Errorf("enter %s: %w", n, err)
		}
		return f()
	})
}

// inNewNamespace calls f in a network namespace that ends with the call, unless f mounts it.
func inNewNamespace(f func() error) error {
	return inside.OnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// stack is an open network namespace, which any thread can use.
type stack struct {
	*netlink.Handle
	file *os.File
}

// openStack opens the namespace of the calling thread.
func openStack() (*stack, error) {
	file, err := os.Open(threadNamespace)
	if err != nil {
		return nil, err
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		file.Close()
		return nil, err
	}
	return &stack{h, file}, nil
}

func (s *stack) fd() netlink.NsFd { return netlink.NsFd(s.file.Fd()) }

func (s *stack) close() {
	s.Close()
	s.file.Close()
}

func (w *work) openNamespace() error {
	return w.namespace.run(func() (err error) {
		w.inside, err = openStack()
		return err
	})
}

// makeNamespace mounts the namespace only when it is complete.
func (w *work) makeNamespace() error {
	path := string(w.namespace)
	err := w.step("make the file of the tunnel's namespace", func() error {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		return os.WriteFile(path, nil, 0o600)
	})
	if err != nil {
		return err
	}
	err = w.step("make the tunnel's namespace", func() error {
		return inNewNamespace(func() error {
			if err := errors.Join(stopForwarding(), raiseLoopback()); err != nil {
				return err
			}
			return unix.Mount(threadNamespace, path, "", unix.MS_BIND, "")
		})
	})
	if err != nil {
		return err
	}
	return w.openNamespace()
}

// stopForwarding undoes what a new namespace inherits from a host with an engine.
func stopForwarding() error {
	for _, file := range []string{"/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv6/conf/all/forwarding"} {
		value, err := os.ReadFile(file)
		if err == nil && !bytes.HasPrefix(value, []byte("0")) {
			err = os.WriteFile(file, []byte("0"), 0)
		}
		if ignore(err, fs.ErrNotExist) != nil {
			return err
		}
	}
	return nil
}

func raiseLoopback() error {
	return netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}})
}

func (w *work) removeNamespace() error {
	path := string(w.namespace)
	err := w.step("unmount "+path, func() error {
		return ignore(unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW), unix.EINVAL, unix.ENOENT)
	})
	if err != nil {
		return err
	}
	return w.step("remove the file of the tunnel's namespace", func() error { return ignore(os.Remove(path), fs.ErrNotExist) })
}
