package files

import (
	"cmp"
	"os"
	"path/filepath"
	"time"
)

// StageFacts is what a stage says about itself.
type StageFacts struct {
	// Dir has its record. It is empty for a bare stage.
	Dir string
	// Label is that of [Store.SetLabel], or with IsDraft that of [Pull.Draft].
	Label   []byte
	IsDraft bool
	// IsScratch says that the stage is known not to be a restore point: it is bare, unfinished or installed, or has no files.
	IsScratch bool

	// The rest is set only if the stage is complete. Made is about when its pass was made.
	Description *Description
	Made        time.Time
	Bytes       int64
}

// Examine reads a stage's record, and none of its files.
func (s *Store) Examine(stage string) (StageFacts, error) {
	r, err := s.readRecord(stage)
	if err != nil {
		return StageFacts{}, err
	}

	facts := StageFacts{Dir: r.homes.main, Label: []byte(cmp.Or(r.Label, r.Draft)), IsDraft: r.Label == ""}
	if r.isBlank() {
		facts.IsScratch = !r.hasGenerations()
		return facts, nil
	}

	facts.IsScratch = r.Bare || r.Description == nil || r.Installation != nil
	if facts.IsScratch || !r.Whole || !r.hasParts() {
		return facts, nil
	}

	generation, err := os.Stat(filepath.Dir(r.path(r.Generation, partsOf(r.Volumes)[0])))
	if err != nil {
		return facts, err
	}
	facts.Description, facts.Made = r.Description, generation.ModTime()
	if r.Count != nil {
		facts.Bytes = r.Count.Length
	}
	return facts, nil
}
