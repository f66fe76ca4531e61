package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// A stage has its record in its own directory, so that the two cannot be separated. The agent's directory has only the records of
// bare stages, those for which the stage's disk had no room, and those of older releases. A record there is the one that counts.

const fileRecord = "record.json"

// errDamaged means that a record is not JSON.
var errDamaged = errors.New("its record is damaged")

// record is the state of a stage. It is written before the first file, and removed with the last.
type record struct {
	stage string
	homes homes
	// isOld says that the stored record names directories, isElsewhere that those count and may not be the engine's.
	isOld, isElsewhere bool

	// Storage has the directories in which the stage was found. Only its Remap is stored.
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
	// Label is that of [Store.SetLabel], which replaces Draft: see [Pull.Draft].
	Label string `json:"label,omitempty"`
	Draft string `json:"draft,omitempty"`
}

func (s *Store) outerRecordPath(stage string) string { return filepath.Join(s.cfg.Dir, stage+".json") }

// readRecord returns a stage's record. That of a stage without one has generation 0.
func (s *Store) readRecord(stage string) (*record, error) {
	if !stageName.MatchString(stage) {
		return nil, fmt.Errorf("the name of a stage has letters, digits and dashes, unlike %q", stage)
	}

	// The outer record is read first, because it is removed after the inner one is written.
	r, err := s.decodeRecord(stage, s.outerRecordPath(stage))
	if err != nil || r.Bare {
		return r, err
	}
	at := s.findPlaces(placesLife)
	if r.Storage.Data != "" {
		r.placeOld(at.storage)
	} else if at.err != nil {
		return nil, at.err
	} else {
		r.place(at.storage)
	}
	if !r.isBlank() || r.homes.main == "" {
		return r, nil
	}

	inner, err := s.decodeRecord(stage, filepath.Join(r.homes.main, fileRecord))
	if err != nil {
		return nil, err
	}
	if inner.Generation == 0 {
		return r, nil
	}
	inner.place(r.Storage)
	return inner, nil
}

// isBlank reports whether a record is missing, or is like those that older releases gave to directories without one.
func (r *record) isBlank() bool {
	isMissing := r.Generation == 0 && !r.Bare
	isMadeUp := r.isOld && r.Description == nil && len(r.Volumes) == 0
	return isMissing || isMadeUp
}

func (s *Store) decodeRecord(stage, path string) (*record, error) {
	r := &record{stage: stage}
	text, err := os.ReadFile(path)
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

// place gives a stored record its paths in an engine's directories.
func (r *record) place(storage engine.Storage) {
	if r.Generation > 0 { // the files keep their owners
		storage.Remap = r.Storage.Remap
	}
	r.Storage, r.homes = storage, findHomes(storage, r.stage)
	r.Installation = r.Installation.moved(storedRoots, storage)
}

// placeOld is place for a record that names its directories, as those of older releases do. These count while the engine's are
// unknown, or have less of the stage.
func (r *record) placeOld(present engine.Storage) {
	r.isOld = true
	r.Storage.Volumes = filepath.Join(r.Storage.Data, "volumes")
	r.Installation = r.Installation.moved(r.Storage, storedRoots)
	stayed, moved := *r, *r
	stayed.place(r.Storage)
	moved.place(present)

	hasLess := !exists(moved.homes.main) || stayed.hasParts() && !moved.hasParts()
	if present.Data == "" || hasLess && exists(stayed.homes.main) {
		*r = stayed
		r.isElsewhere = true
	} else {
		*r = moved
	}
}

// storedRoots stands for the engine's directories in the paths of a stored installation.
var storedRoots = engine.Storage{Layers: "LAYERS", Data: "DATA"}

// moved returns the installation, which may be nil, with its paths below other directories.
func (in *installation) moved(from, to engine.Storage) *installation {
	if in == nil || to.Data == "" {
		return in
	}
	move := func(path string) string {
		if rest, ok := strings.CutPrefix(path, from.Layers+"/"); ok {
			return filepath.Join(to.Layers, rest)
		}
		if rest, ok := strings.CutPrefix(path, from.Data+"/"); ok {
			return filepath.Join(to.Data, rest)
		}
		return path
	}

	now := &installation{Container: in.Container, Swaps: slices.Clone(in.Swaps)}
	for i, w := range in.Swaps {
		now.Swaps[i].Staged, now.Swaps[i].Target = move(w.Staged), move(w.Target)
	}
	for _, path := range in.Logs {
		now.Logs = append(now.Logs, move(path))
	}
	return now
}

// encode returns the record as it is stored.
func (r record) encode() ([]byte, error) {
	if !r.isElsewhere {
		r.Installation = r.Installation.moved(r.Storage, storedRoots)
		r.Storage = engine.Storage{Remap: r.Storage.Remap}
	}
	return json.Marshal(r)
}

// writeRecord returns when a record is on the disk.
func (s *Store) writeRecord(r *record) error {
	if r.belongsInside() {
		// A failed installation must be undone on a full disk, too.
		if err := s.writeInside(r); !errors.Is(s.classify(err), ErrNoSpace) {
			return err
		}
	}

	text, err := r.encode()
	if err != nil {
		return err
	}
	if err := makeDir(s.cfg.Dir); err != nil {
		return err
	}
	return durable.Write(s.outerRecordPath(r.stage), text)
}

func (r *record) belongsInside() bool { return !r.Bare && !r.isElsewhere && exists(r.homes.main) }

func (s *Store) writeInside(r *record) error {
	text, err := r.encode()
	if err != nil {
		return err
	}
	if err := durable.Write(filepath.Join(r.homes.main, fileRecord), text); err != nil {
		return err
	}
	return s.removeOuterRecord(r.stage)
}

func (s *Store) removeOuterRecord(stage string) error {
	if err := os.Remove(s.outerRecordPath(stage)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.Sync(s.cfg.Dir)
}

// SetLabel stores a JSON document with a complete stage, or removes it if it is empty, and returns when that is on the disk. A stage
// with a label is a restore point: no pass writes to it, and it is not dropped as scratch. Copies of the stage have no label.
func (s *Store) SetLabel(ctx context.Context, stage string, label []byte) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()

	r, err := s.readRecord(stage)
	if err != nil || r.Label == string(label) {
		return err
	}
	if r.Description == nil {
		return s.incomplete(stage)
	}

	r.Label, r.Draft = string(label), ""
	return s.classify(s.writeRecord(r))
}
