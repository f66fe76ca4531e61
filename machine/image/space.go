package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"ddocker/machine/disk"
)

// SpaceFactor is how many times its size a layer takes on a disk: an engine may keep the tar beside the files.
const SpaceFactor = 2

// A header of a tar begins a block, and has tarMagic at tarMagicAt.
const (
	tarBlock   = 512
	tarMagic   = "ustar"
	tarMagicAt = 257
)

// allowance is the disk space of one load.
type allowance struct {
	mover   *Mover
	id      string
	bytes   int64
	files   int64        // claimed so far
	dirs    []string     // each gets the whole image
	claim   *disk.Claim  // nil if space is not checked
	seen    atomic.Int64 // files so far
	refusal atomic.Pointer[NoSpaceError]
}

// CheckSpace returns a *NoSpaceError unless there is room for layers of that size of an image. It asks no other host.
func (m *Mover) CheckSpace(ctx context.Context, id string, size int64, purpose disk.Purpose) error {
	a := m.estimate(ctx, id, []Layer{{Size: size}})
	if len(a.dirs) == 0 {
		return nil
	}
	return explainLack(m.cfg.Room.Check(ctx, disk.Request{Purpose: purpose, Needs: a.onEachDisk(a.bytes, a.files)}))
}

// allow claims the space for the missing layers of an image, and may evict other images than keep for that. Unless it fails, the
// caller must release the allowance.
func (m *Mover) allow(ctx context.Context, id string, missing []Layer, purpose disk.Purpose, keep string) (a *allowance, err error) {
	a = m.estimate(ctx, id, missing)
	if len(a.dirs) > 0 {
		a.claim, err = m.cfg.Room.Reserve(ctx, disk.Request{Purpose: purpose, Needs: a.onEachDisk(a.bytes, a.files), Keep: keep})
	}
	return a, explainLack(err)
}

// allowMissing returns the layers of an image that the engine lacks, with their allowance.
func (m *Mover) allowMissing(ctx context.Context, im *Image, purpose disk.Purpose) (allowed []Layer, a *allowance, err error) {
	a = &allowance{mover: m, id: im.ID}
	for {
		// An image that was evicted for the allowance may have taken shared layers along.
		missing, err := m.cfg.Backend.Missing(ctx, im)
		if err == nil && len(missing) <= len(allowed) {
			return missing, a, nil
		}

		a.release()
		if err != nil {
			return nil, nil, fmt.Errorf("find the missing layers of image %s: %w", short(im.ID), err)
		}
		if a, err = m.allow(ctx, im.ID, missing, purpose, ""); err != nil {
			return nil, nil, err
		}
		allowed = missing
	}
}

// estimate returns an allowance without a claim.
func (m *Mover) estimate(ctx context.Context, id string, missing []Layer) *allowance {
	a := &allowance{mover: m, id: id}
	for _, l := range missing {
		a.bytes += SpaceFactor * l.Size
	}
	if m.cfg.Room != nil && a.bytes > 0 {
		a.dirs = m.cfg.Room.ImageDirs(ctx)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	a.files = max(1, m.refusedFiles[id])
	return a
}

func (a *allowance) onEachDisk(bytes, files int64) (needs []disk.Need) {
	for _, dir := range a.dirs {
		needs = append(needs, disk.Need{Dir: dir, Size: disk.Mark{Bytes: bytes, Files: files}})
	}
	return needs
}

// explainLack turns the room's refusal into a *NoSpaceError.
func explainLack(err error) error {
	if lack, isLack := errors.AsType[*disk.Lack](err); isLack {
		return &NoSpaceError{*lack}
	}
	return err
}

func (a *allowance) release() {
	if a.claim != nil {
		a.claim.Release()
	}
}

// feed loads the archive that pack writes. It returns the error that has caused the others.
func (a *allowance) feed(ctx context.Context, pack func(io.Writer) error) error {
	archive, w := newBufferedPipe()
	packed := make(chan error, 1)
	go func() {
		err := pack(w)
		w.CloseWithError(err)
		packed <- err
	}()

	err := a.load(ctx, archive)
	archive.Close()
	return firstCause(<-packed, err)
}

// load gives an archive to the engine.
func (a *allowance) load(ctx context.Context, archive io.Reader) error {
	return a.watch(ctx, archive, a.mover.cfg.Engine.Load)
}

// watch passes an archive or a layer on. No description of an image says how many files it has, so they are counted on the way.
// The tar breaks off when they are too many.
func (a *allowance) watch(ctx context.Context, tar io.Reader, take func(context.Context, io.Reader) error) error {
	if a.claim != nil {
		tar = &fileCounter{archive: tar, counted: func(more int64) error { return a.claimFiles(ctx, a.seen.Add(more)) }}
	}
	err := take(ctx, tar)
	if refusal := a.refusal.Load(); refusal != nil {
		return refusal
	}
	if err != nil && fullDisk(err) {
		return fmt.Errorf("%w (%w)", err, &NoSpaceError{disk.Lack{Need: a.bytes}})
	}
	return err
}

// claimFiles raises the claim to a number of inodes.
func (a *allowance) claimFiles(ctx context.Context, files int64) error {
	if files <= a.files {
		return nil
	}

	err := a.claim.Grow(ctx, a.onEachDisk(0, files-a.files)...)
	a.files = files
	lack, isLack := errors.AsType[*disk.Lack](err)
	if !isLack {
		return err
	}

	a.refusal.Store(&NoSpaceError{*lack})
	a.mover.mu.Lock()
	defer a.mover.mu.Unlock()
	a.mover.refusedFiles[a.id] = files
	return a.refusal.Load()
}

// fileCounter estimates the files in a tar of tars by the blocks that look like headers.
type fileCounter struct {
	archive io.Reader
	counted func(more int64) error
	next    int // where the next block to examine begins, relative to the next read
}

func (c *fileCounter) Read(p []byte) (int, error) {
	n, err := c.archive.Read(p)
	var files int64
	for ; c.next+tarMagicAt < n; c.next += tarBlock {
		if bytes.HasPrefix(p[c.next+tarMagicAt:n], []byte(tarMagic)) {
			files++
		}
	}
	c.next -= n
	if files > 0 {
		if err := c.counted(files); err != nil {
			return 0, err
		}
	}
	return n, err
}
