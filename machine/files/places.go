package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ddocker/internal/durable"
	"ddocker/machine/engine"
)

// dirStages is the directory of the stages among the engine's layers, and in its data directory. Only root may enter it: stages
// have secrets and setuid programs.
const dirStages = "ddocker-stages"

const (
	// placesLife is how long the engine's answer about its directories is used for reading stages.
	placesLife = 10 * time.Second
	// placesTimeout is how long a reader waits for that answer, before it takes the last known directories.
	placesTimeout = 2 * time.Second
)

// places says in which directories stages are looked for.
type places struct {
	// storage is zero if the engine's files have always been out of reach.
	storage engine.Storage
	// err is set if the engine does not answer, and never has.
	err     error
	askedAt time.Time
	// isSaved says that the next agent knows the directories without the engine.
	isSaved bool
}

// findPlaces returns the engine's present directories, or the last known ones. It asks the engine unless the last try is more
// recent than maxAge.
func (s *Store) findPlaces(maxAge time.Duration) *places {
	if last := s.places.Load(); last == nil || time.Since(last.askedAt) >= maxAge {
		ctx, cancel := context.WithTimeout(context.Background(), placesTimeout)
		defer cancel()
		_, _ = s.askStorage(ctx) // the places have the error if it matters
	}
	return s.places.Load()
}

// askStorage asks the engine for its directories, and notes the outcome for [Store.findPlaces].
func (s *Store) askStorage(ctx context.Context) (engine.Storage, error) {
	storage, err := s.cfg.Disks.Storage(ctx)

	s.placesMu.Lock()
	defer s.placesMu.Unlock()
	path := s.cfg.Dir + ".json"
	now := places{askedAt: time.Now()}
	if last := s.places.Load(); last != nil {
		now.storage, now.isSaved = last.storage, last.isSaved
	} else if text, err := os.ReadFile(path); err == nil {
		now.isSaved = json.Unmarshal(text, &now.storage) == nil
	}

	_, isOutOfReach := errors.AsType[*engine.OutOfReachError](err)
	isOutdated := storage != now.storage || !now.isSaved
	if err == nil && isOutdated {
		text, _ := json.Marshal(storage) // strings cannot fail
		now.storage, now.isSaved = storage, durable.Write(path, text) == nil
	} else if err != nil && !isOutOfReach && now.storage.Data == "" {
		now.err = fmt.Errorf("find Docker's directories on %s: %w", s.cfg.Name, err)
	}

	s.places.Store(&now)
	return storage, err
}

// ArchiveDir returns the present [engine.Storage.ArchiveDir], or the last known one. It may not exist yet.
func (s *Store) ArchiveDir(ctx context.Context) (string, error) {
	_, err := s.askStorage(ctx)
	if known := s.places.Load().storage; known.Layers != "" {
		return known.ArchiveDir(), nil
	}
	return "", s.classify(err)
}

// stageDirs are the directories that may have parts of stages.
type stageDirs struct {
	layers, data, volumes string
	// formerLayers keeps the layers of earlier stages when an engine changes to containerd's store.
	formerLayers string
}

func stageDirsOf(storage engine.Storage) stageDirs {
	return stageDirs{
		layers:       filepath.Join(storage.Layers, dirStages),
		data:         filepath.Join(storage.Data, dirStages),
		volumes:      filepath.Join(storage.Volumes, engine.StagesVolume),
		formerLayers: filepath.Join(storage.Data, "overlay2", dirStages),
	}
}

// listStageDirs returns all [stageDirs], those that may have a record last. Two of them may be the same.
func listStageDirs(storage engine.Storage) []string {
	if storage.Data == "" {
		return nil
	}
	d := stageDirsOf(storage)
	return []string{d.formerLayers, d.layers, d.data, d.volumes}
}

// homes are the directories of one stage. Main has its record and its volumes.
type homes struct{ layer, log, main string }

// findHomes returns where a stage is. The directories of one that is missing are those on the engine's main disks.
func findHomes(storage engine.Storage, stage string) homes {
	if storage.Data == "" {
		return homes{}
	}

	d := stageDirsOf(storage)
	h := homes{layer: filepath.Join(d.layers, stage), log: filepath.Join(d.data, stage), main: filepath.Join(d.data, stage)}
	if former := filepath.Join(d.formerLayers, stage); exists(former) {
		h.layer = former
	}
	if apart := filepath.Join(d.volumes, stage); exists(apart) {
		h.main = apart
	}
	return h
}

// of returns the directory that has a part.
func (h homes) of(p part) string {
	switch p.name {
	case partLayer:
		return h.layer
	case partLog:
		return h.log
	}
	return h.main
}

func (h homes) all() []string {
	if h.log == h.main {
		return []string{h.layer, h.main}
	}
	return []string{h.layer, h.log, h.main}
}

// canLink reports whether a part is in the same directory of stages as that kind of part of another stage.
func (h homes) canLink(p part, other homes) bool {
	return filepath.Dir(h.of(p)) == filepath.Dir(other.of(p))
}

// planHomes returns where a stage is, or where it is to be made: with volumes, on the file system of the engine's volumes.
func (s *Store) planHomes(storage engine.Storage, stage string, volumes []string) (homes, error) {
	h := findHomes(storage, stage)
	if len(volumes) == 0 || exists(h.main) {
		return h, nil
	}

	ofData, errData := s.cfg.Disks.Space(storage.Data)
	ofVolumes, errVolumes := s.cfg.Disks.Space(storage.Volumes)
	if ofData.Device != ofVolumes.Device {
		h.main = filepath.Join(stageDirsOf(storage).volumes, stage)
	}
	return h, errors.Join(errData, errVolumes)
}

// makeMain makes the directory for a stage's record.
func (h homes) makeMain() error {
	parent := filepath.Dir(h.main)
	if err := makeDir(parent); err != nil {
		return err
	}

	// After a restart the engine takes that directory for a volume. It neither removes nor prunes a volume whose data is outside
	// its own directory, and a container that mounts this one sees no stage. makeDir syncs the link.
	if filepath.Base(parent) == engine.StagesVolume {
		if err := os.Symlink(os.DevNull, filepath.Join(parent, "_data")); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return makeDir(h.main)
}

// syncStorage returns when all that was written to the engine's file systems is on the disk.
func (s *Store) syncStorage(ctx context.Context, storage engine.Storage) (err error) {
	for _, dir := range []string{storage.Layers, storage.Data, storage.Volumes} {
		err = errors.Join(err, s.cfg.Disks.Sync(ctx, dir))
	}
	return err
}
