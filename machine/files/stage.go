package files

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/internal/durable"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// dirStages is the directory of the stages in each directory of an [engine.Storage]. Only root may enter it: stages have
// secrets and setuid programs.
const dirStages = "ddocker-stages"

var stageName = regexp.MustCompile(`^[a-zA-Z0-9-]{1,200}$`)

// record is the state of a stage. It is written before the first directory is made, and removed after the last.
type record struct {
	stage   string
	Storage engine.Storage `json:"storage"`
	// Generation numbers the directories that count. An atomic pass writes the next one.
	Generation int      `json:"generation"`
	Volumes    []string `json:"volumes,omitempty"`
	LogDriver  string   `json:"logDriver,omitempty"`
	// Description is nil until a pass is complete. Whole is set while the files are as that pass has left them.
	Description  *Description  `json:"description,omitempty"`
	Whole        bool          `json:"whole,omitempty"`
	Installation *installation `json:"installation,omitempty"`
	// Bare says that the stage has no directories: see [Store.Note].
	Bare bool `json:"bare,omitempty"`
	// NoLayer says that the stage was assembled from a bare stage, so that a container keeps its new layer.
	NoLayer bool `json:"noLayer,omitempty"`
	// Linked names the parts that share files with restore points. It is not set in a restore point itself.
	Linked []string `json:"linked,omitempty"`
	// Count is what an atomic pass has left in the directories. It is nil if that is not known.
	Count *tree.Count `json:"count,omitempty"`
	// Damage is what [Store.CheckContent] has found. Checked adds up the shares of its slices, also those of earlier copies.
	Damage  string  `json:"damage,omitempty"`
	Checked float64 `json:"checked,omitempty"`
}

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

// homes returns the stage's directory on the file system of the layers, and that for all other parts.
func (r *record) homes() []string {
	return []string{filepath.Join(r.Storage.Layers, dirStages, r.stage), filepath.Join(r.Storage.Data, dirStages, r.stage)}
}

func (r *record) path(generation int, p part) string {
	home := r.homes()[1]
	if p.name == partLayer {
		home = r.homes()[0]
	}
	return filepath.Join(home, strconv.Itoa(generation), p.name)
}

func (r *record) index(generation int, p part) string { return r.path(generation, p) + ".index" }

func (s *Store) targetOf(r *record, generation int, p part, purpose disk.Purpose) tree.Target {
	dir := r.path(generation, p)
	return tree.Target{Dir: dir, Index: r.index(generation, p), CheckSpace: s.watchSpace(purpose, dir)}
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

// prune removes all from the stage's directories but the parts of its generation and their indexes.
func (r *record) prune(ctx context.Context) error {
	stays := map[string]bool{}
	for _, p := range partsOf(r.Volumes) {
		stays[r.path(r.Generation, p)], stays[r.index(r.Generation, p)] = true, true
	}
	for _, home := range r.homes() {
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

func (s *Store) recordPath(stage string) string { return filepath.Join(s.cfg.Dir, stage+".json") }

// errDamaged means that a record is not JSON.
var errDamaged = errors.New("its record is damaged")

// readRecord returns a stage's record. That of a stage that does not exist has generation 0.
func (s *Store) readRecord(stage string) (*record, error) {
	if !stageName.MatchString(stage) {
		return nil, fmt.Errorf("the name of a stage has letters, digits and dashes, unlike %q", stage)
	}
	r := &record{stage: stage}
	text, err := os.ReadFile(s.recordPath(stage))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("read stage %s on %s: %w: %w", stage, s.cfg.Name, errDamaged, err)
	}
	return r, nil
}

func (s *Store) writeRecord(r *record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := makeDir(s.cfg.Dir); err != nil {
		return err
	}
	return durable.Write(s.recordPath(r.stage), text)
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
// storage driver.
func (s *Store) Note(ctx context.Context, stage string, d Description) error {
	if err := s.Drop(ctx, stage); err != nil { // a pass may have broken off
		return err
	}
	return s.classify(s.writeRecord(&record{stage: stage, Description: &d, Bare: true}))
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

// recordOrphans gives the directories of stages a record if they have none, so that they can be dropped. They outlive the
// agent's data when a host leaves the cluster, or is reinstalled. It reports whether all have one now.
func (s *Store) recordOrphans() (all bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	storage, err := s.cfg.Disks.Storage(ctx)
	if _, never := errors.AsType[*engine.OutOfReachError](err); err != nil {
		return never
	}
	all = true
	for _, dir := range []string{storage.Layers, storage.Data} {
		entries, _ := os.ReadDir(filepath.Join(dir, dirStages)) // most hosts have none
		for _, e := range entries {
			stage, gone := strings.CutSuffix(e.Name(), ".gone")
			if !stageName.MatchString(stage) || exists(s.recordPath(stage)) {
				continue
			}
			if !gone && s.cfg.IsForeign != nil && s.cfg.IsForeign(stage) {
				all = false
				continue
			}
			done, err := s.turns.Lock(ctx, stage)
			if err != nil {
				return false
			}
			if !exists(s.recordPath(stage)) && s.writeRecord(&record{stage: stage, Storage: storage, Generation: 1}) != nil {
				all = false
			}
			done()
		}
	}
	return all
}

// Stages lists the stages, also incomplete ones and those whose records were lost, unless these are foreign.
func (s *Store) Stages() (stages []string, err error) {
	if !s.searched.Load() && s.recordOrphans() { // otherwise the next call tries again
		s.searched.Store(true)
	}
	entries, err := os.ReadDir(s.cfg.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if stage, ok := strings.CutSuffix(e.Name(), ".json"); ok && stageName.MatchString(stage) {
			stages = append(stages, stage)
		}
	}
	return stages, err
}

// Drop removes a stage, but nothing that is installed. It is no error if there is none. It needs no space on the disk.
func (s *Store) Drop(ctx context.Context, stage string) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readRecord(stage)
	if errors.Is(err, errDamaged) {
		r = &record{stage: stage}
		r.Storage, err = s.cfg.Disks.Storage(ctx)
	}
	if err != nil || r.Storage == (engine.Storage{}) && !r.Bare {
		return err
	}
	if err := r.removeHomes(ctx); err != nil {
		return err
	}
	halfWritten, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "."+stage+".json-*"))
	for _, path := range append(halfWritten, s.recordPath(stage)) {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return durable.Sync(s.cfg.Dir)
}

// removeHomes removes the stage's directories. Each gets another name first, so that what a crash leaves of it is not
// taken for the stage.
func (r *record) removeHomes(ctx context.Context) error {
	if r.Bare {
		return nil
	}
	for _, home := range r.homes() {
		gone := home + ".gone"
		if err := tree.Remove(ctx, gone); err != nil {
			return err
		}
		if !exists(home) {
			continue
		}
		if err := durable.Replace(gone, home); err != nil {
			return err
		}
		if err := tree.Remove(ctx, gone); err != nil {
			return err
		}
		if err := durable.Sync(filepath.Dir(home)); err != nil {
			return err
		}
	}
	return nil
}
