package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/internal/durable"
	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

var stageName = regexp.MustCompile(`^[a-zA-Z0-9-]{1,200}$`)

// part is one tree of a stage.
type part struct {
	name   string
	volume string // the path at which the container mounts it, if it is a volume
}

const (
	partLayer = "layer"
	partLog   = "log" // also what the names of its files begin with
)

// partsOf returns the parts in the order in which they travel.
func partsOf(volumes []string) []part {
	if isWholeVolume(volumes) {
		return []part{{"volume", volumeRoot}}
	}
	parts := []part{{name: partLayer}}
	for _, at := range slices.Compact(slices.Sorted(slices.Values(volumes))) {
		hash := sha256.Sum256([]byte(at))
		parts = append(parts, part{fmt.Sprintf("volume-%x", hash[:16]), at})
	}
	return append(parts, part{name: partLog})
}

func (r *record) path(generation int, p part) string {
	return filepath.Join(r.homes.of(p), strconv.Itoa(generation), p.name)
}

func (r *record) index(generation int, p part) string { return r.path(generation, p) + ".index" }

func (s *Store) targetOf(r *record, generation int, p part, purpose disk.Purpose) tree.Target {
	dir := r.path(generation, p)
	return tree.Target{Dir: dir, Index: r.index(generation, p), CheckSpace: s.watchSpace(r.stage, purpose, dir)}
}

// hasParts reports whether the directories are there. They go when the engine's data is wiped.
func (r *record) hasParts() bool {
	return r.Bare || !slices.ContainsFunc(partsOf(r.Volumes), func(p part) bool { return !exists(r.path(r.Generation, p)) })
}

// exists reports false only for a file that is known to be missing.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// prune removes all from the stage's directories but its record, the parts of its generation and their indexes.
func (r *record) prune(ctx context.Context) error {
	stays := map[string]bool{filepath.Join(r.homes.main, fileRecord): true}
	for _, p := range partsOf(r.Volumes) {
		stays[r.path(r.Generation, p)], stays[r.index(r.Generation, p)] = true, true
	}
	for _, home := range r.homes.all() {
		current := filepath.Join(home, strconv.Itoa(r.Generation))
		stays[current] = true
		for _, dir := range []string{home, current} {
			entries, err := os.ReadDir(dir)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			for _, e := range entries {
				if path := filepath.Join(dir, e.Name()); !stays[path] {
					if err := tree.Remove(ctx, path); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

// makeDir makes a directory durably, unless it exists.
func makeDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(dir))
}

// Note makes a stage that has only the description of a container, and returns when that is on the disk. It works with every
// storage driver. It returns [ErrOccupied] if the stage has a restore point.
func (s *Store) Note(ctx context.Context, stage string, d Description) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()

	r, err := s.readRecord(stage)
	if errors.Is(err, errDamaged) {
		return s.occupied(stage)
	} else if err != nil {
		return err
	}
	return s.classify(s.note(ctx, r, d))
}

func (s *Store) note(ctx context.Context, r *record, d Description) error {
	if err := s.checkVacant(r, false); err != nil {
		return err
	}
	if !r.Bare { // a pass may have broken off
		if err := s.drop(ctx, r, DropScratch); err != nil {
			return err
		}
	}
	return s.writeRecord(&record{stage: r.stage, Description: &d, Bare: true})
}

// Staged returns the container's description at the end of the stage's last complete pass, or [ErrIncomplete].
func (s *Store) Staged(stage string) (Description, error) {
	r, err := s.readRecord(stage)
	if err != nil {
		return Description{}, err
	}
	// An atomic pass may have replaced the generation since the record was read.
	for r.Description != nil && r.Installation == nil && !r.hasParts() {
		missing := r.Generation
		if r, err = s.readRecord(stage); err != nil {
			return Description{}, err
		} else if r.Generation == missing {
			return Description{}, s.incomplete(stage)
		}
	}
	if r.Description == nil {
		return Description{}, s.incomplete(stage)
	}
	return *r.Description, nil
}

// StagedOn is [Store.Staged] on any node.
func (s *Store) StagedOn(ctx context.Context, node, stage string) (d Description, err error) {
	if node == s.cfg.Self {
		return s.Staged(stage)
	}
	err = s.call(ctx, node, pathStaged, callTimeout, stage, &d)
	return d, err
}

func (s *Store) incomplete(stage string) error {
	return fmt.Errorf("stage %s on %s: %w", stage, s.cfg.Name, ErrIncomplete)
}

// Stages lists the stages in order, also incomplete ones and those without a record. While the engine does not answer, it looks in
// the last known directories.
func (s *Store) Stages() ([]string, error) {
	names, err := s.listEntries(s.findPlaces(0))
	return slices.DeleteFunc(names, func(name string) bool { return !stageName.MatchString(name) }), err
}

// listEntries returns the names in all directories of stages and of records, each once.
func (s *Store) listEntries(at *places) (names []string, err error) {
	for _, dir := range append([]string{s.cfg.Dir}, listStageDirs(at.storage)...) {
		entries, unread := os.ReadDir(dir)
		if !errors.Is(unread, fs.ErrNotExist) {
			err = errors.Join(err, unread)
		}
		for _, e := range entries {
			names = append(names, strings.TrimSuffix(e.Name(), ".json"))
		}
	}

	slices.Sort(names)
	return slices.Compact(names), errors.Join(at.err, err)
}
