package dataset

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"

	"ddocker/machine/disk"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

type draftState int

const (
	incomplete draftState = iota
	received              // a whole stream, with its manifest
	unpacked              // whole archives, without a manifest
)

// Draft is a version that is being made, either by one Receive or from archives. It is for one goroutine.
// Its errors match [filestream.ErrInvalid] if the files themselves are at fault.
type Draft struct {
	// OmitsCredentials is for the caller to set, and applies to the next stream or archives. Omitted has what they have lost.
	OmitsCredentials bool
	Omitted          protocol.Omitted
	// LeftOut has the other members of archives that a dataset cannot have: see [filestream.Admit].
	LeftOut protocol.Omitted
	// Records is for the caller to set before the first file. They say what has made the files.
	Records [][]byte

	*builder
	name      string
	state     draftState
	content   protocol.DatasetContent
	isUseless bool   // for another try
	unlock    func() // nil once it is closed
}

func (s *Store) locateDraft(ctx context.Context, name, key string) (slot, error) {
	return s.locate(ctx, dirDrafts, fmt.Sprintf("%.16x", sha256.Sum256([]byte(name+"\x00"+key))))
}

// HasDraft reports whether an upload is under way, or has left files.
func (s *Store) HasDraft(ctx context.Context, name, key string) bool {
	at, err := s.locateDraft(ctx, name, key)
	return err == nil && !at.touched().IsZero()
}

// OpenDraft returns the draft of a dataset with what an interrupted try with the same key has left, or [ErrBusy].
func (s *Store) OpenDraft(ctx context.Context, name, key string) (*Draft, error) {
	at, err := s.locateDraft(ctx, name, key)
	if err != nil {
		return nil, err
	}
	unlock, busy := s.writing.Try(at.key())
	if busy != nil {
		return nil, ErrBusy
	}
	b, err := s.openBuilder(ctx, at, name, disk.ForOptional)
	if err != nil {
		unlock()
		return nil, err
	}
	return &Draft{builder: b, name: name, unlock: unlock}, nil
}

// CheckSpace returns [ErrNoSpace] unless a new version of this size may fit, beside the files that it can share. It counts spare
// copies as free, and evicts none.
func (d *Draft) CheckSpace(ctx context.Context, size disk.Mark) error {
	request, err := d.request(ctx, size)
	if err != nil {
		return err
	}
	return d.note(d.store.cfg.Room.Check(ctx, request))
}

// MakeRoom is like [Draft.CheckSpace], but evicts spare copies: now, and later if the version shares less than it might. Without
// this call, a draft takes only free space.
func (d *Draft) MakeRoom(ctx context.Context, size disk.Mark) error {
	request, err := d.request(ctx, size)
	if err != nil {
		return err
	}

	claim, err := d.store.cfg.Room.Reserve(ctx, request)
	if err == nil {
		claim.Release() // a slow or silent client must not hold space
		d.claim = claim
	}
	return d.note(err)
}

// request asks for the least that a version of this size still needs.
func (d *Draft) request(ctx context.Context, size disk.Mark) (disk.Request, error) {
	request := disk.Request{Purpose: disk.ForFiles}
	if len(d.bases) > 0 {
		request.Keep = d.bases[0].ID
		size.Bytes -= d.bases[0].Content.Bytes
		size.Files -= d.bases[0].Content.Files
	}

	err := filestream.Walk(ctx, d.files.dir, func(e filestream.Entry, _ fs.FileInfo) error {
		size.Bytes -= e.Size
		size.Files--
		return nil
	})

	// Every version has a manifest.
	request.Needs = []disk.Need{{Dir: string(d.at), Size: disk.Mark{Bytes: max(size.Bytes, 1), Files: max(size.Files, 0)}}}
	return request, err
}

// note remembers whether the latest step has failed in a way that another try cannot continue.
func (d *Draft) note(err error) error {
	err = d.store.explainFull(err)
	d.isUseless = isAny(err, ErrNoSpace, filestream.ErrInvalid)
	return err
}

// Commit makes the draft a durable version. It replaces a copy with the same ID and other content.
func (d *Draft) Commit(ctx context.Context, id string) (Version, error) {
	if err := d.note(d.commit(ctx, id)); err != nil {
		return Version{}, err
	}
	return Version{id, d.name, d.content}, nil
}

func (d *Draft) commit(ctx context.Context, id string) error {
	s := d.store
	final, err := s.locate(ctx, dirVersions, id)
	if err := cmp.Or(err, d.finishList(ctx)); err != nil {
		return err
	}
	unlock, err := s.writing.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	d.state = incomplete
	c := Copy{Version: Version{id, d.name, d.content}, at: d.at}
	if s.Check(ctx, c.Version) == nil {
		return errors.Join(d.at.remove(), s.cfg.Disks.Sync(ctx, final.root()))
	}
	if err := d.tidy(ctx, c); err != nil {
		return err
	}
	if err := s.removeCopy(final); err != nil {
		return err
	}
	return s.publish(ctx, c)
}

// finishList gives a filled draft its manifest, and refuses a draft without files.
func (d *Draft) finishList(ctx context.Context) error {
	if d.state == unpacked {
		if err := d.listUnpacked(ctx); err != nil {
			return err
		}
	}

	switch {
	case d.state == incomplete:
		return errors.New("the files of the dataset have not all arrived")
	case d.content.Files > 0:
		return nil
	case d.Omitted.Count > 0:
		return filestream.RefuseCredentials(d.Omitted.Paths[0])
	case d.LeftOut.Count > 0:
		return filestream.Invalidf("there are no files, but only what a dataset cannot have: %s", d.LeftOut)
	}
	return filestream.Invalidf("there are no files, and a dataset cannot be empty")
}

// Discard deletes the draft's files. The draft can then be filled again.
func (d *Draft) Discard(ctx context.Context) error {
	d.state, d.hasLeftovers = incomplete, false
	d.Omitted, d.LeftOut = protocol.Omitted{}, protocol.Omitted{}
	if !exists(d.files.dir) {
		return nil
	}
	return filestream.Walk(context.WithoutCancel(ctx), d.files.dir, func(e filestream.Entry, _ fs.FileInfo) error {
		if err := d.files.remove(e.Path); err != nil {
			return err
		}
		return fs.SkipDir
	})
}

// Close releases the draft. The files of an upload stay for the next try, unless they were refused or the disk was too small.
func (d *Draft) Close() {
	if d.unlock == nil {
		return
	}
	d.close()
	if d.isUseless || !d.hasLeftovers && d.state != received {
		d.at.remove() // or else Sweep does
	}
	d.unlock()
	d.unlock = nil
}
