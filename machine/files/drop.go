package files

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// DropReason says why a stage is deleted.
type DropReason string

// These are the only reasons.
const (
	DropExpired    DropReason = "expired"    // the time for which the point was to be kept has run out
	DropRemoved    DropReason = "removed"    // a person has removed that backup
	DropMoved      DropReason = "moved"      // the point is on another host now
	DropUnrecorded DropReason = "unrecorded" // its pass never became a point
	DropScratch    DropReason = "scratch"    // the stage of a move, a transfer or a restore, or a bare copy
)

// suffixDropped ends the name of a stage's directory while it is being removed.
const suffixDropped = ".gone"

// Drop deletes a stage, but nothing that is installed. No other function deletes one. It is no error if there is none, and it needs
// no space on the disk. With [DropScratch] it returns [ErrOccupied] for a stage that has a label.
func (s *Store) Drop(ctx context.Context, stage string, why DropReason) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()

	r, err := s.readRecord(stage)
	if errors.Is(err, errDamaged) {
		r = &record{stage: stage}
		r.Storage, err = s.askStorage(ctx)
		if _, hasNoFiles := errors.AsType[*engine.OutOfReachError](err); hasNoFiles {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	return s.drop(ctx, r, why)
}

// drop is Drop during the stage's turn.
func (s *Store) drop(ctx context.Context, r *record, why DropReason) error {
	if why == DropScratch && r.Label != "" {
		return s.occupied(r.stage)
	}

	var homes []string // the record goes last, so that a crash leaves what justifies the next try
	for _, dir := range listStageDirs(r.Storage) {
		homes = append(homes, filepath.Join(dir, r.stage))
	}
	if slices.ContainsFunc(homes, exists) || exists(s.outerRecordPath(r.stage)) {
		s.cfg.Logger.Info("deleting a copy of files", "stage", r.stage, "reason", why)
	}

	for _, home := range homes {
		if err := removeHome(ctx, home); err != nil {
			return err
		}
	}
	return s.removeOuterRecord(r.stage)
}

// removeHome renames a directory before it removes it, so that what a crash leaves is not taken for the stage.
func removeHome(ctx context.Context, home string) error {
	gone := home + suffixDropped
	if err := tree.Remove(ctx, gone); err != nil || !exists(home) {
		return err
	}

	if err := durable.Replace(gone, home); err != nil {
		return err
	}
	if err := tree.Remove(ctx, gone); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(home))
}

// checkVacant returns [ErrOccupied] if writing to a stage could destroy a restore point. An atomic pass may renew a copy without
// a label, which it keeps until the new one is complete.
func (s *Store) checkVacant(r *record, isAtomic bool) error {
	isUnknown := r.Generation == 0 && r.hasGenerations()
	isBackup := r.Whole && r.Count != nil
	if r.Label != "" || isUnknown || isBackup && !isAtomic {
		return s.occupied(r.stage)
	}
	return nil
}

func (r *record) hasGenerations() bool {
	return slices.ContainsFunc(r.homes.all(), func(home string) bool { return len(listGenerations(home)) > 0 })
}

func (s *Store) occupied(stage string) error {
	return fmt.Errorf("stage %s on %s: %w", stage, s.cfg.Name, ErrOccupied)
}
