package tree

import (
	"bytes"
	"fmt"

	"golang.org/x/sys/unix"
)

const selinuxLabel = "security.selinux"

// CopyLabel gives all files of a tree the SELinux label of another directory, unless the tree's root has it already.
func CopyLabel(from, to string) error {
	label := ReadLabel(from)
	if label == nil || bytes.Equal(label, ReadLabel(to)) {
		return nil
	}
	return SetLabel(to, label)
}

// SetLabel gives all files of a tree an SELinux label, the root last.
func SetLabel(to string, label []byte) error {
	err := walkAll(to, func(w *walker, e *entry) error {
		top := w.stack[len(w.stack)-1]
		switch {
		case !e.is(unix.S_IFDIR):
			return w.explain(e.name, unix.Lsetxattr(pathOf(top.fd)+"/"+e.name, selinuxLabel, label, 0))
		case top.fd == none, len(w.stack) == 1:
			return nil
		}
		return w.explain("", unix.Fsetxattr(top.fd, selinuxLabel, label, 0))
	})
	if err == nil { // the root is last, so that an interrupted call is repeated
		err = unix.Setxattr(to, selinuxLabel, label, 0)
	}
	if err != nil {
		return fmt.Errorf("set the SELinux label of %s: %w", to, err)
	}
	return nil
}

// ReadLabel returns the SELinux label of a directory, or nil on a host without SELinux.
func ReadLabel(dir string) []byte {
	label := make([]byte, maxValue)
	n, err := unix.Getxattr(dir, selinuxLabel, label)
	if err != nil {
		return nil
	}
	return label[:n]
}
