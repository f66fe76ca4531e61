package dataset

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
	"ddocker/protocol/filestream"
)

// incoming is a file of a slot that is renamed to its place when it is whole.
const incoming = "incoming"

// builder writes the files of a draft, a partial copy or a damaged copy.
type builder struct {
	budget
	files, scratch *tree
	bases          []basis
	hasLeftovers   bool // of an earlier try, or of the damaged copy
	isRepair       bool
}

func (s *Store) openBuilder(ctx context.Context, at slot, name string, purpose disk.Purpose) (*builder, error) {
	versions, err := s.recallNamed(ctx, at.root(), name)
	if err != nil {
		return nil, err
	}
	if err := s.makeSlot(ctx, at); err != nil {
		return nil, s.explainFull(err)
	}
	b := &builder{budget: budget{store: s, at: at, claim: s.cfg.Room.Claim(purpose)}, isRepair: at == at.beside(dirVersions, at.key())}
	if b.files, err = openTree(at.files()); err != nil {
		return nil, err
	}
	if b.scratch, err = openTree(string(at)); err != nil {
		b.files.close()
		return nil, err
	}
	_, err = b.files.root.Readdirnames(1)
	b.hasLeftovers = err != io.EOF
	for _, c := range chooseBases(slices.DeleteFunc(versions, func(c Copy) bool { return c.at == at })) {
		b.addBasis(ctx, c)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.building[at] = name
	return b, nil
}

func (b *builder) close() {
	b.store.mu.Lock()
	delete(b.store.building, b.at)
	b.store.mu.Unlock()

	b.claim.Release()
	b.at.touch()
	b.scratch.remove(incoming)
	b.files.close()
	b.scratch.close()
	for _, basis := range b.bases {
		basis.close()
		basis.listed.close()
	}
}

// put makes a directory or a symbolic link.
func (b *builder) put(ctx context.Context, e filestream.Entry) error {
	return cmp.Or(b.files.put(e), b.spend(ctx, blockSize, 1))
}

// countResumable returns the size of what may be the beginning of a file.
func (b *builder) countResumable(e filestream.Entry) int64 {
	info, err := b.files.stat(e.Path)
	if err != nil || info.Mode != modeOf(e) || info.Nlink > 1 || info.Size > e.Size {
		return 0
	}
	return info.Size
}

// write stores a file from its offset on, and passes each piece to stored afterwards.
func (b *builder) write(ctx context.Context, to *tree, e filestream.Entry, content io.Reader, stored io.Writer) (err error) {
	var file *os.File
	if e.Offset == 0 {
		file, err = to.create(e)
	} else {
		file, err = to.open(e.Path, unix.O_WRONLY)
	}
	if err != nil {
		return err
	}
	spend := writerFunc(func(p []byte) error { return b.spend(ctx, int64(len(p)), 0) })
	err = to.copy(ctx, io.MultiWriter(io.NewOffsetWriter(file, e.Offset), stored, spend), content, e.Size-e.Offset)
	return cmp.Or(err, file.Close(), b.spend(ctx, padding(e.Size), 1))
}

// tidy follows the last entry of the manifest.
func (b *builder) tidy(ctx context.Context, c Copy) error {
	if b.hasLeftovers {
		if err := c.removeExtras(ctx, b.files); err != nil {
			return err
		}
	}
	return cmp.Or(c.restoreDirectories(ctx, b.files), b.scratch.remove(incoming), b.awaitSync())
}

// publish makes the checked files of any slot a durable version. The caller has locked the version's ID.
func (s *Store) publish(ctx context.Context, c Copy) error {
	if old, _ := s.readCopy(c.at); old.Content != c.Content || c.at.key() != c.ID {
		c.Arrived = time.Now().UTC()
		record, err := json.Marshal(c)
		if err := cmp.Or(err, os.WriteFile(c.at.record(), record, 0o600)); err != nil {
			return err
		}
	}
	if err := cmp.Or(c.at.renewLabel(), c.at.touch(), s.cfg.Disks.Sync(ctx, c.at.root())); err != nil {
		return err
	}
	err := cmp.Or(os.RemoveAll(c.at.whole()), os.Symlink(".", c.at.whole()))
	if final := c.at.beside(dirVersions, c.ID); err == nil && c.at != final {
		err = os.Rename(string(c.at), string(final))
	}
	if err != nil {
		return err
	}
	s.watches.drop(c.Name)
	return cmp.Or(s.cfg.Disks.Sync(ctx, c.at.root()), s.Check(ctx, c.Version)) // the check spares the first start its cost
}
