package dataset

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"ddocker/protocol/filestream"
)

// WriteKnown lists the files that a sender need not send: see [filestream.Send]. They are those of an interrupted try, and
// at other paths those of the latest version on this host.
func (d *Draft) WriteKnown(ctx context.Context, w io.Writer) error {
	out := filestream.NewWriter(w)
	shareable := filestream.NewCursor(d.listShareable(ctx))
	defer shareable.Close()
	keepAlive := writerFunc(func([]byte) error { return out.KeepAlive() })
	err := filestream.Walk(ctx, d.files.dir, func(e filestream.Entry, _ fs.FileInfo) error {
		if e.Size == 0 {
			return nil
		}
		var hasher filestream.Hasher
		if err := d.files.read(ctx, io.MultiWriter(&hasher, keepAlive), e.Path, 0, e.Size); err != nil {
			return err
		}
		e.Hash, e.Offset = hasher.Hash(), d.countResumable(e)
		for ; shareable.IsBefore(e.Path); shareable.Advance() {
			out.Add(shareable.Entry)
		}
		if shareable.Entry.Path == e.Path {
			shareable.Advance()
		}
		return out.Add(e)
	})
	for ; err == nil && shareable.Entry.Path != ""; shareable.Advance() {
		out.Add(shareable.Entry)
		err = out.KeepAlive()
	}
	if err != nil {
		return err
	}
	return out.Close()
}

// listShareable reads the files only if the basis is damaged. Otherwise Receive does so, while the sender reads its own.
func (d *Draft) listShareable(ctx context.Context) filestream.Entries {
	return func(yield func(filestream.Entry, error) bool) {
		if len(d.bases) == 0 {
			return
		}
		from, depth := d.bases[0], readSuspects
		if from.IsDamaged {
			depth = readAll
		}
		for e, err := range from.entries(ctx) {
			if err == nil && e.Size > 0 && from.checkFile(ctx, e, depth) == nil && !yield(e, nil) {
				return
			}
		}
	}
}

// Receive makes the draft equal to the directory that [filestream.Send] has read. It fails with [ErrDamaged] if a known file
// is not as it was listed. The next list then leaves that file out.
func (d *Draft) Receive(ctx context.Context, stream io.Reader) (err error) {
	d.hasLeftovers = d.hasLeftovers || d.state != incomplete
	d.content, err = d.writeManifest(func(add func(filestream.Entry) error) error {
		return d.receiveEntries(ctx, filestream.NewReader(stream), add)
	})
	if err == nil {
		err = d.checkReceivedLinks(ctx)
	}

	d.state = received
	if err == nil && d.OmitsCredentials {
		err = d.removeReceivedCredentials(ctx)
	}
	if err != nil {
		d.state, d.hasLeftovers = incomplete, true
	}
	return d.note(err)
}

// removeReceivedCredentials is for senders that have not left them out themselves. The manifest is then made anew.
func (d *Draft) removeReceivedCredentials(ctx context.Context) error {
	found, err := filestream.FindCredentials(ctx, d.files.dir, "")
	if err != nil {
		return err
	}

	for _, at := range found {
		if err := d.files.remove(at); err != nil {
			return err
		}
		d.Omitted.Add(at)
		d.state = unpacked
	}
	return nil
}

func (d *Draft) receiveEntries(ctx context.Context, in *filestream.Reader, add func(filestream.Entry) error) error {
	lastDir := ""
	for e, err := range in.Headers() {
		switch parent, _ := path.Split(e.Path); {
		case err != nil:
		case !strings.HasPrefix(lastDir, parent):
			err = filestream.Invalidf("the list of files has %q without its directory", e.Path)
		case e.IsFile():
			e.Hash, err = d.receiveFile(ctx, in, e)
		default:
			err = d.put(ctx, e)
		}
		if err == nil {
			err = add(e)
		}
		if err != nil {
			return err
		}
		if e.Kind == filestream.Directory {
			lastDir = e.Path + "/"
		}
	}
	return nil
}

func (d *Draft) receiveFile(ctx context.Context, in *filestream.Reader, e filestream.Entry) (_ filestream.Hash, err error) {
	var hasher filestream.Hasher
	switch e.Offset {
	case 0:
	case e.Size:
		return d.receiveKnown(ctx, in, e)
	case d.countResumable(e):
		err = d.files.read(ctx, &hasher, e.Path, 0, e.Offset)
	default:
		err = d.refuseUnknown(e)
	}
	if err == nil {
		err = d.write(ctx, d.files, e, in, &hasher)
	}
	if err == nil {
		e.Hash, err = in.ReadHash()
	}
	if err != nil {
		return e.Hash, err
	}
	if e.Hash != hasher.Hash() {
		return e.Hash, d.refuseUnknown(e)
	}
	return e.Hash, d.settle(ctx, e)
}

func (d *Draft) receiveKnown(ctx context.Context, in *filestream.Reader, e filestream.Entry) (_ filestream.Hash, err error) {
	if e.Hash, err = in.ReadHash(); err != nil {
		return e.Hash, err
	}
	if has, err := d.reuse(ctx, e); has || err != nil {
		return e.Hash, err
	}
	return e.Hash, d.refuseUnknown(e)
}

func (d *Draft) refuseUnknown(e filestream.Entry) error {
	return fmt.Errorf("%q on host %s: %w or gone: run the command again to send that file", e.Path, d.store.cfg.Name, ErrDamaged)
}

// checkReceivedLinks removes the leftovers first, because a link that stays inside only through one of them must not pass.
func (d *Draft) checkReceivedLinks(ctx context.Context) error {
	c := Copy{Version: Version{Content: d.content}, at: d.at}
	if d.hasLeftovers {
		if err := c.removeExtras(ctx, d.files); err != nil {
			return err
		}
		d.hasLeftovers = false
	}
	return c.visit(ctx, d.files.checkLink)
}

// checkLink refuses an entry that is a link out of the tree.
func (t *tree) checkLink(e filestream.Entry) (err error) {
	if e.Kind == filestream.Link {
		_, err = filestream.Resolve(e.Path, t.readLink)
	}
	return err
}
