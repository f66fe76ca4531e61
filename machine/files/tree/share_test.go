package tree

import (
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/machine/files/filestest/specimen"
)

// Each change keeps size and mtime, so only the comparison finds it.
func TestOnlyEqualFilesOfAnotherOriginStayShared(t *testing.T) {
	const size = 2 * chunkSize
	punch := func(offset int64) func(string) error {
		return func(path string) error {
			fd, err := unix.Open(path, unix.O_WRONLY, 0)
			return errors.Join(err, unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, blockSize), unix.Close(fd))
		}
	}
	for name, c := range map[string]struct {
		change func(path string) error
		shared int
	}{
		"nothing":           {func(string) error { return nil }, 2},
		"a byte":            {func(path string) error { return patch(path, []byte("new"), size-9) }, 0},
		"a hole":            {punch(blockSize), 0},
		"a hole at the end": {punch(size - blockSize), 0},
		"the mode":          {func(path string) error { return os.Chmod(path, 0o600) }, 0},
		"an attribute":      {func(path string) error { return unix.Setxattr(path, "user.x", []byte("y"), 0) }, 0},
		"a link becomes a copy": {func(path string) error {
			return errors.Join(os.Remove(path), os.WriteFile(path, noise(1, size), 0o644))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			p, then := newPair(t), time.Unix(1e9, 0)
			f, basis := p.at("f"), p.target.Dir
			must(t, os.Mkdir(p.at("d"), 0o755), os.WriteFile(f, noise(1, size), 0o644), os.Link(f, p.at("d/g")), os.Chtimes(f, then, then))
			p.pass(t)
			want, descriptors := withoutLinks(fingerprint(t, basis)), countDescriptors(t)
			next := Target{Dir: basis + "2", Index: basis + "2.index", Origin: "other", Basis: basis, BasisIndex: p.target.Index, Share: true}
			must(t, c.change(f), os.Chtimes(f, then, then), Copy(t.Context(), p.Source, next))
			if has, err := statAt(unix.AT_FDCWD, basis+"/f"); err != nil || int(has.links) != 2+c.shared {
				t.Errorf("the basis' file has %d names: %v", has.links, err)
			}
			if diff := specimen.Compare(want, withoutLinks(fingerprint(t, basis))); diff != "" {
				t.Error("the basis has changed: ", diff)
			}
			if countDescriptors(t) > descriptors {
				t.Error("descriptors are left open")
			}
			must(t, Remove(t.Context(), basis))
			checkTree(t, fingerprint(t, p.Dir), next.Dir)
		})
	}
}
