package image

import (
	"bytes"
	"context"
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
	claim   *disk.Claim // nil if space is not checked
	refusal atomic.Pointer[NoSpaceError]
}

// CheckSpace returns a *NoSpaceError unless there is room for layers of that size of an image. It asks no other host.
func (m *Mover) CheckSpace(ctx context.Context, id string, size int64, purpose disk.Purpose) error {
	a, err := m.allow(ctx, id, []Layer{{Size: size}}, purpose)
	if err == nil {
		a.release()
	}
	return err
}

// allow claims the space for the missing layers of an image. Unless it fails, the caller must release the allowance.
func (m *Mover) allow(ctx context.Context, id string, missing []Layer, purpose disk.Purpose) (*allowance, error) {
	a := &allowance{mover: m, id: id}
	for _, l := range missing {
		a.bytes += SpaceFactor * l.Size
	}
	if m.cfg.Room == nil || a.bytes == 0 {
		return a, nil
	}
	a.claim = m.cfg.Room.Claim(ctx, purpose)
	m.mu.Lock()
	files := max(1, m.refusedFiles[id])
	m.mu.Unlock()
	if lack := a.claim.GrowTo(disk.Mark{Bytes: a.bytes, Files: files}); lack != nil {
		a.release()
		return nil, &NoSpaceError{Need: a.bytes, Lack: *lack}
	}
	return a, nil
}

func (a *allowance) release() {
	if a.claim != nil {
		a.claim.Release()
	}
}

// load gives an archive to the engine. No description of an image says how many files it has, so they are counted on the way.
// The archive breaks off when they are too many, which is before the engine unpacks them.
func (a *allowance) load(ctx context.Context, archive io.Reader) error {
	if a.claim != nil {
		archive = &fileCounter{archive: archive, counted: a.claimFiles}
	}
	err := a.mover.cfg.Engine.Load(ctx, archive)
	if refusal := a.refusal.Load(); refusal != nil {
		return refusal
	}
	if err != nil && fullDisk(err) {
		return fmt.Errorf("%w (%w)", err, &NoSpaceError{Need: a.bytes})
	}
	return err
}

func (a *allowance) claimFiles(files int64) error {
	lack := a.claim.GrowTo(disk.Mark{Files: files})
	if lack == nil {
		return nil
	}
	a.refusal.Store(&NoSpaceError{Need: a.bytes, Lack: *lack})
	a.mover.mu.Lock()
	defer a.mover.mu.Unlock()
	a.mover.refusedFiles[a.id] = files
	return a.refusal.Load()
}

// fileCounter estimates the files in a tar of tars by the blocks that look like headers.
type fileCounter struct {
	archive io.Reader
	counted func(files int64) error
	next    int // where the next block to examine begins, relative to the next read
	files   int64
}

func (c *fileCounter) Read(p []byte) (int, error) {
	n, err := c.archive.Read(p)
	before := c.files
	for ; c.next+tarMagicAt < n; c.next += tarBlock {
		if bytes.HasPrefix(p[c.next+tarMagicAt:n], []byte(tarMagic)) {
			c.files++
		}
	}
	c.next -= n
	if c.files > before {
		if err := c.counted(c.files); err != nil {
			return 0, err
		}
	}
	return n, err
}
