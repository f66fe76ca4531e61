package dataset

import (
	"cmp"
	"context"
	"os"
	"slices"

	"ddocker/protocol/filestream"
)

// Extend adds to a filled draft all files of an earlier version on this host, except at the paths that the draft has. The
// draft also gets that version's records.
func (d *Draft) Extend(ctx context.Context, earlier Version) error {
	err := d.extend(ctx, earlier)
	d.state = received
	if err != nil {
		d.state, d.hasLeftovers = incomplete, true
	}
	return d.note(err)
}

func (d *Draft) extend(ctx context.Context, earlier Version) error {
	if err := d.finishList(ctx); err != nil {
		return err
	}
	base, err := d.store.findCopy(ctx, earlier)
	if err != nil {
		return err
	}
	if d.Records, err = d.store.Records(ctx, d.store.cfg.Self, earlier); err != nil {
		return err
	}
	if !slices.ContainsFunc(d.bases, func(b basis) bool { return b.at == base.at }) {
		d.addBasis(ctx, base)
	}

	// The open file outlives its name, which the merged manifest gets.
	own, err := os.Open(d.at.manifest())
	if err != nil {
		return err
	}
	defer own.Close()
	if err := os.Remove(own.Name()); err != nil {
		return err
	}
	added := filestream.NewCursor(filestream.ReadList(own))
	defer added.Close()

	d.content, err = d.writeManifest(func(add func(filestream.Entry) error) error { return d.merge(ctx, base, added, add) })
	if err != nil {
		return err
	}
	return d.checkReceivedLinks(ctx) // a link of one part may lead through a link of the other
}

// merge passes the entries of both lists to add, and puts those of the base in their places.
func (d *Draft) merge(ctx context.Context, base Copy, added *filestream.Cursor, add func(filestream.Entry) error) error {
	err := base.visit(ctx, func(e filestream.Entry) error {
		for ; added.IsBefore(e.Path); added.Advance() {
			if err := add(added.Entry); err != nil {
				return err
			}
		}
		if added.Entry.Path != e.Path {
			return cmp.Or(added.Err, d.inherit(ctx, e), add(e))
		}

		if (e.Kind == filestream.Directory) != (added.Entry.Kind == filestream.Directory) {
			return filestream.Invalidf("%q is a directory only in the dataset or only in the added files: rename it in the source", e.Path)
		}
		return nil
	})

	for ; err == nil && added.Entry.Path != ""; added.Advance() {
		err = add(added.Entry)
	}
	return cmp.Or(err, added.Err)
}

func (d *Draft) inherit(ctx context.Context, e filestream.Entry) error {
	if !e.IsFile() {
		return d.put(ctx, e)
	}
	if has, err := d.reuse(ctx, e); has || err != nil {
		return err
	}
	return d.refuseUnknown(e)
}
