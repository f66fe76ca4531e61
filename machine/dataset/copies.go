package dataset

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"ddocker/machine/disk"
	"ddocker/protocol/filestream"
)

// Copy is a whole version on this host.
type Copy struct {
	Version
	Arrived  time.Time `json:"arrived"`
	Verified time.Time `json:"-"`
	// IsDamaged is the result of the latest check. A copy that has lost its record is damaged, and has only an ID.
	IsDamaged bool `json:"-"`

	at slot
}

func (s *Store) readCopy(at slot) (Copy, error) {
	text, err := os.ReadFile(at.record())
	if err != nil && !isDamage(err) {
		return Copy{}, err
	}
	if err != nil && !exists(string(at)) {
		s.catalog.forget(at)
		return Copy{}, fmt.Errorf("%w on host %s", ErrMissing, s.cfg.Name)
	}
	c := Copy{Verified: at.touched(), at: at}
	_, unlinked := os.Readlink(at.whole())
	c.IsDamaged = json.Unmarshal(text, &c) != nil || unlinked != nil
	c.ID = at.key()
	if at == at.beside(dirVersions, c.ID) {
		s.catalog.put(c)
	}
	return c, nil
}

// findCopy returns this host's copy of a version, damaged or not.
func (s *Store) findCopy(ctx context.Context, v Version) (Copy, error) {
	at, err := s.locate(ctx, dirVersions, v.ID)
	if err != nil {
		return Copy{}, err
	}
	c, err := s.readCopy(at)
	c.IsDamaged = c.IsDamaged || c.Content != v.Content
	c.Version = v
	return c, err
}

// listByName returns the copies of each dataset, the latest arrival first.
func (s *Store) listByName(ctx context.Context) (map[string][]Copy, error) {
	copies, err := s.Recall(ctx)
	slices.SortFunc(copies, byLatestArrival)
	byName := map[string][]Copy{}
	for _, c := range copies {
		if c.Name != "" {
			byName[c.Name] = append(byName[c.Name], c)
		}
	}
	return byName, err
}

// Usage returns the bytes that each dataset takes on this host, by name. Shared files count once.
func (s *Store) Usage(ctx context.Context) (map[string]int64, error) {
	byName, err := s.listByName(ctx)
	usage := map[string]int64{}
	for name, copies := range byName {
		for i, c := range copies {
			usage[name] += c.Content.Bytes - countShared(ctx, c, chooseBases(copies[i+1:])).Bytes
		}
	}
	return usage, cmp.Or(err, ctx.Err())
}

// countShared returns the files that a copy has in common with its bases, as far as the manifests can be read.
func countShared(ctx context.Context, c Copy, bases []Copy) (shared disk.Mark) {
	if len(bases) == 0 {
		return shared
	}
	var cursors []*filestream.Cursor
	for _, basis := range bases {
		cursor := filestream.NewCursor(basis.entries(ctx))
		defer cursor.Close()
		cursors = append(cursors, cursor)
	}
	for e := range c.entries(ctx) {
		shares := func(basis *filestream.Cursor) bool {
			theirs := basis.Find(e.Path)
			agreeOnTime := theirs.Modified == e.Modified || lacksTime(theirs) || lacksTime(e)
			return haveSameContent(e, theirs) && agreeOnTime
		}
		if e.IsFile() && slices.ContainsFunc(cursors, shares) {
			shared = shared.Plus(disk.Mark{Bytes: e.Size, Files: 1})
		}
	}
	return shared
}

// Remove deletes a copy, whole or not. It is no error if there is none. It waits for a Fetch or Verify of the version.
func (s *Store) Remove(ctx context.Context, id string) error {
	at, err := s.locate(ctx, dirVersions, id)
	if err != nil {
		return err
	}
	unlock, err := s.writing.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	return s.removeCopy(at)
}

func (s *Store) removeCopy(at slot) error {
	partial := at.beside(dirPartial, at.key())
	if err := partial.remove(); err != nil || !exists(string(at)) {
		return err
	}
	c, _ := s.readCopy(at)
	defer s.catalog.forget(at)
	defer s.watches.drop(c.Name)
	// The copy disappears at once, unless the disk is too full even for a rename.
	os.Mkdir(string(at.beside(dirPartial, "")), dirMode)
	os.Rename(string(at), string(partial))
	return cmp.Or(at.remove(), partial.remove())
}

// Sweep deletes the drafts and partial copies that have been idle for the given time.
func (s *Store) Sweep(ctx context.Context, idle time.Duration) (failure error) {
	for _, area := range []string{dirDrafts, dirPartial} {
		slots, err := s.listSlots(ctx, area)
		failure = cmp.Or(failure, err)
		for _, at := range slots {
			if time.Since(at.touched()) < idle {
				continue
			}
			if unlock, busy := s.writing.Try(at.key()); busy == nil {
				failure = cmp.Or(failure, at.remove())
				unlock()
			}
		}
	}
	return failure
}
