package dataset

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"ddocker/protocol/filestream"
)

// maxBases is how many earlier arrivals a version looks at for files to share.
const maxBases = 3

func chooseBases(latestFirst []Copy) []Copy { return latestFirst[:min(len(latestFirst), maxBases)] }

// basis is another version of the same dataset.
type basis struct {
	Copy
	*tree
	listed *finder
}

// addBasis does nothing if the copy is being removed.
func (b *builder) addBasis(ctx context.Context, c Copy) {
	if t, err := openTree(c.at.files()); err == nil {
		b.bases = append(b.bases, basis{c, t, &finder{entries: c.entries(context.WithoutCancel(ctx))}})
	}
}

// match is a file of a basis whose manifest gives it the content of a wanted entry.
type match struct {
	basis
	entry filestream.Entry
	// mayLink is false if the two need different times.
	mayLink bool
}

func haveSameContent(a, b filestream.Entry) bool {
	return a.Kind == b.Kind && a.Size == b.Size && a.Hash == b.Hash
}

// listMatches reads no content. Those that can be linked come first.
func (b *builder) listMatches(e filestream.Entry) []match {
	var linkable, others []match
	for _, from := range b.bases {
		switch theirs := from.listed.find(e.Path); {
		case !haveSameContent(e, theirs):
		case from.mayShareTime(theirs, e):
			linkable = append(linkable, match{from, theirs, true})
		default:
			others = append(others, match{from, theirs, false})
		}
	}
	return append(linkable, others...)
}

// mayLink reports whether a file will probably take no space, because a basis has it.
func (b *builder) mayLink(e filestream.Entry) bool {
	return slices.ContainsFunc(b.listMatches(e), func(m match) bool { return m.mayLink })
}

// isWhole reads the file of a match, so that damage does not spread.
func (b *builder) isWhole(ctx context.Context, m match) bool {
	return b.store.noteDamage(m.Copy, m.checkFile(ctx, m.entry, readAll)) == nil
}

// reuse reports whether this host has a file already, and puts it in its place.
func (b *builder) reuse(ctx context.Context, e filestream.Entry) (bool, error) {
	if b.hasLeftovers {
		if err := b.reuseLeftover(ctx, e); !isDamage(err) {
			return err == nil, err
		}
	}

	for _, m := range b.listMatches(e) {
		if !b.isWhole(ctx, m) {
			continue
		}

		err := error(unix.EPERM)
		if m.shareTime(m.entry, e) {
			err = b.files.link(e.Path, m.tree, e.Path)
		}
		if isAny(err, unix.EMLINK, unix.EXDEV, unix.EPERM) {
			err = b.duplicate(ctx, e, m.tree, e.Path)
		}
		if !errors.Is(err, unix.ENOENT) { // otherwise the basis is being removed
			return err == nil, err
		}
	}
	return false, ctx.Err()
}

// reuseLeftover checks the file that an earlier try has left in an entry's place.
func (b *builder) reuseLeftover(ctx context.Context, e filestream.Entry) error {
	info, err := b.files.stat(e.Path)
	if err != nil {
		return err
	}

	// The check would correct the mode and the time, which another version needs as they are.
	if isShared := info.Nlink > 1 && !b.isRepair; isShared {
		if info.Mode != modeOf(e) || info.Size != e.Size {
			return differs(e.Path)
		}
		if !b.files.hasTime(e, info) {
			err = b.duplicate(ctx, e, b.files, e.Path)
		}
	}
	if err != nil {
		return err
	}
	return b.files.checkFile(ctx, e, readAll)
}

// duplicate copies a file that cannot be linked.
func (b *builder) duplicate(ctx context.Context, e filestream.Entry, from *tree, original string) error {
	content, err := from.open(original, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer content.Close()

	// Containers that run during a repair must not see half a file.
	var hasher filestream.Hasher
	aside := e
	aside.Path, aside.Offset = incoming, 0
	if err := b.write(ctx, b.scratch, aside, content, &hasher); err != nil {
		return err
	}

	e.Hash = hasher.Hash()
	if err := b.scratch.setTime(incoming, timeOf(e)); err != nil {
		return err
	}
	return b.files.moveIn(e.Path, b.scratch, incoming)
}

// settle finishes a file that has just been written. If a basis has the same file, a hard link takes its place.
func (b *builder) settle(ctx context.Context, e filestream.Entry) error {
	for _, m := range b.listMatches(e) {
		isShareable := m.mayLink && b.isWhole(ctx, m) && m.shareTime(m.entry, e)
		if isShareable && b.scratch.link(incoming, m.tree, e.Path) == nil {
			return b.files.moveIn(e.Path, b.scratch, incoming)
		}
	}
	return b.files.setTime(e.Path, timeOf(e))
}
