package files

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"ddocker/machine/files/tree"
)

// RepairStages moves records from the agent's directory into their stages, describes the restore points whose records an older
// release has lost, and finishes interrupted drops. What fails, as on a full disk, stays as it is until the next call.
func (s *Store) RepairStages(ctx context.Context) error {
	at := s.findPlaces(placesLife)
	names, err := s.listEntries(at)
	for _, name := range names {
		stage, isDropped := strings.CutSuffix(name, suffixDropped)
		if !stageName.MatchString(stage) || ctx.Err() != nil {
			continue
		}
		done, _ := s.turns.Try(stage)
		if done == nil { // a pass may take hours
			continue
		}

		if isDropped {
			for _, dir := range listStageDirs(at.storage) {
				err = errors.Join(err, tree.Remove(ctx, filepath.Join(dir, name)))
			}
		} else if at.isSaved { // otherwise only the old record finds the stage while the engine is down
			err = errors.Join(err, s.repairRecord(ctx, at, stage))
		}
		done()
	}
	return err
}

func (s *Store) repairRecord(ctx context.Context, at *places, stage string) error {
	isInside := exists(filepath.Join(findHomes(at.storage, stage).main, fileRecord))
	if isInside && !exists(s.outerRecordPath(stage)) {
		return nil
	}

	r, err := s.readRecord(stage)
	if err != nil || !r.belongsInside() {
		return err
	}
	if r.isBlank() {
		return s.recoverRecord(ctx, r)
	}
	return s.writeInside(r)
}

// recoverRecord gives a stage a record if it is the complete backup of a volume. Each of its files then has a checksum, because
// those are written after the last pass. The backup of a container cannot be used without the lost description.
func (s *Store) recoverRecord(ctx context.Context, r *record) error {
	generations := listGenerations(r.homes.main)
	if _, isHopeless := s.unrecoverable.Load(r.stage); isHopeless || len(generations) != 1 {
		return nil
	}
	r.Generation, r.Volumes = generations[0], []string{volumeRoot}
	if !r.hasParts() {
		return nil
	}

	p := partsOf(r.Volumes)[0]
	isComplete, err := tree.HasChecksums(ctx, r.path(r.Generation, p), r.index(r.Generation, p))
	if err != nil {
		return err
	}
	if !isComplete {
		s.unrecoverable.Store(r.stage, true)
		return nil
	}

	size, err := r.count(ctx, r.Generation, r.Volumes)
	if err != nil {
		return err
	}
	r.Whole, r.Count, r.Description = true, &size.Count, &Description{Volume: &VolumeFacts{}}
	s.cfg.Logger.Info("found the backup of a volume whose record was lost", "stage", r.stage)
	return s.writeRecord(r)
}

// listGenerations returns those in one directory of a stage.
func listGenerations(home string) (generations []int) {
	entries, _ := os.ReadDir(home) // it may be missing
	for _, e := range entries {
		if generation, err := strconv.Atoi(e.Name()); err == nil {
			generations = append(generations, generation)
		}
	}
	return generations
}
