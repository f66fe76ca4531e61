package code

import (
	"archive/tar"
	"context"
	"io"
	"math"
	"path"
	"strings"
	"time"
)

const (
	// minWhole is the size below which a layer is as quickly sent whole.
	minWhole = 1 << 20
	// changesShare says that changes have at most this part of a layer's bytes and of its entries. They grow with each edit.
	changesShare = 8
	fewEntries   = 64 // are never too many
	// changesLater puts the invented times of changes after those of every whole layer, and still in the past.
	changesLater = 19 * 365 * 24 * time.Hour

	// These take the place of the time on the disk for entries that are older or newer than all others.
	alwaysOldest, alwaysNewest = math.MinInt64, math.MaxInt64
)

// entry describes a file, link or directory of a layer.
type entry struct {
	Name   string // as in the tar
	Sum    string // the SHA-256 of its type, mode, target and content
	OnDisk int64  // its time on the disk, in nanoseconds
	At     int64  // its time in the layer
	Bytes  int64  // of its content
	Stamp  stamp  // of the file as it was read
	Source uint32 // the checksum of a Python source

	offset, size int64 // in the tar, with the header; zero for a file that was not read
}

// Whole describes a layer that was sent earlier.
type Whole struct {
	Digest       string
	Size         int64
	HasRealTimes bool
	Entries      []entry
}

// PackChanges returns a layer that, on top of the whole one, gives the files of [Tree.Pack] with their times in the same order. It
// returns nil if the tree should be sent whole, as it does without a whole layer.
func (t *Tree) PackChanges(ctx context.Context, whole *Whole) (*Layer, error) {
	if whole == nil {
		return nil, nil
	}
	was := make(map[string]*entry, len(whole.Entries))
	for i := range whole.Entries {
		was[whole.Entries[i].Name] = &whole.Entries[i]
	}

	// Only the first draft shows which unchanged files need a new time, and so must be read, too.
	for range 2 {
		draft, err := t.packUnknown(ctx, was)
		if err != nil {
			return nil, err
		}
		defer draft.Close()

		resent, size, isRead := draft.planChanges(whole, was), int64(0), true
		for _, e := range resent {
			size += e.Bytes
			if e.size == 0 {
				was[e.Name].Stamp, isRead = stamp{}, false
			}
		}
		if resent == nil || size > whole.Size/changesShare || len(resent) > max(fewEntries, len(was)/changesShare) {
			break
		}
		if isRead {
			return draft.copyChanges(whole, resent)
		}
	}
	return nil, nil
}

// planChanges returns the entries of the changes with their times, or nil if changes cannot give the files of l. Was has the
// entries of the whole layer by their names.
func (l *Layer) planChanges(whole *Whole, was map[string]*entry) []entry {
	isChanged := func(e *entry) bool {
		old := was[e.Name]
		return old == nil || old.Sum != e.Sum || old.OnDisk != e.OnDisk
	}

	// Whatever is as new as a changed file needs a new time with it, to keep its place in the order.
	now, remaining, since, isNewer := l.entries, 0, int64(alwaysNewest), false
	for i := range now {
		if was[now[i].Name] != nil {
			remaining++
		}
		if isChanged(&now[i]) && now[i].OnDisk != alwaysOldest {
			since, isNewer = min(since, now[i].OnDisk), true
		}
	}

	// A file that was removed or is ignored now must not stay in the image, not even hidden.
	if remaining < len(was) || whole.HasRealTimes != l.hasRealTimes {
		return nil
	}

	root := now[0].Name
	isSent, times := map[string]bool{root: true}, make([]int64, len(now))
	newestKept, oldestNew := int64(math.MinInt64), int64(math.MaxInt64)
	for i := range now {
		switch e := &now[i]; {
		case isNewer && e.OnDisk >= since:
			times[i] = e.At
			if !whole.HasRealTimes {
				times[i] += int64(changesLater)
			}
			oldestNew = min(oldestNew, times[i])
		case isChanged(e):
			times[i] = was[root].At
		default:
			times[i] = was[e.Name].At
			newestKept = max(newestKept, times[i])
			continue
		}

		// An engine would give its own mode and time to a directory that the layer only implies.
		for name := now[i].Name; !isSent[name]; name = path.Dir(strings.TrimSuffix(name, "/")) + "/" {
			isSent[name] = true
		}
	}
	if oldestNew <= newestKept {
		return nil
	}

	var resent []entry
	for i, e := range now {
		if isSent[e.Name] {
			e.At = times[i]
			resent = append(resent, e)
		}
	}
	return resent
}

// copyChanges returns a layer of some entries, which stands for the same files as l.
func (l *Layer) copyChanges(whole *Whole, entries []entry) (*Layer, error) {
	p, err := startLayer()
	if err != nil {
		return nil, err
	}
	if err := p.finish(p.copyEntries(l, entries)); err != nil {
		p.Close()
		return nil, err
	}
	p.Whole, p.Identity, p.Content = whole.Digest, l.Identity, l.Content
	p.Files, p.Bytes, p.Warnings = l.Files, l.Bytes, l.Warnings
	return p.Layer, nil
}

// copyEntries appends entries of another layer, with the times that they have in the list.
func (p *packer) copyEntries(from *Layer, entries []entry) error {
	for _, e := range entries {
		in := tar.NewReader(io.NewSectionReader(from, e.offset, e.size))
		was, err := in.Next()
		if err != nil {
			return explainTemporary(err)
		}

		h := newHeader(was.Typeflag, "", was.Mode, time.Unix(0, e.At))
		h.Name, h.Linkname, h.Size = was.Name, was.Linkname, was.Size
		if err := p.writeEntry(h, in); err != nil {
			return explainTemporary(err)
		}
	}
	return nil
}
