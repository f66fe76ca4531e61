package dataset

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	filetree "ddocker/machine/files/tree"
)

// Relabel lets containers read a version under SELinux, as Docker's option "z" does: all files get a container's mount label, with
// the level s0 that containers share. Docker has no such option in Mounts, and would go through all files at each start.
// The mount label is empty if the engine does not use SELinux. A missing copy is no error.
func (s *Store) Relabel(ctx context.Context, id, mountLabel string) error {
	if mountLabel == "" {
		return nil
	}
	fields := strings.Split(mountLabel, ":") // user:role:type:level
	if len(fields) < 3 {
		return fmt.Errorf("invalid SELinux label %q", mountLabel)
	}
	shared := []byte(strings.Join(fields[:3], ":") + ":s0")

	at, err := s.locate(ctx, dirVersions, id)
	if err != nil || !exists(at.files()) {
		return err
	}
	if present := bytes.TrimRight(filetree.ReadLabel(at.files()), "\x00"); bytes.Equal(present, shared) {
		return nil
	}

	err = filetree.SetLabel(at.files(), shared)
	if errors.Is(err, unix.ENOTSUP) { // the label comes from the file system's mount; Docker goes on, too
		return nil
	}
	return err
}

// renewLabel extends the label of a relabelled copy to the files that a repair has moved or linked into it.
func (at slot) renewLabel() error {
	label := filetree.ReadLabel(at.files())
	if label == nil || bytes.Equal(label, filetree.ReadLabel(string(at))) {
		return nil
	}
	return filetree.SetLabel(at.files(), label)
}
