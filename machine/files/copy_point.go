package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"reflect"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// CopyPoint copies a whole stage of another node, with a draft for its label, to the stage of that name here, and returns when that is on
// the disk. Files that equal those of the stage basis, which may be "", become links to them. The copy has the source's count and
// checksums, so damage stays damage. It may be repeated, and returns [ErrOccupied] if this host has another point of that name.
func (s *Store) CopyPoint(ctx context.Context, node, stage, basis string, draft []byte) error {
	done, err := s.turns.Lock(ctx, stage)
	if err != nil {
		return err
	}
	defer done()

	if err := s.copyPoint(ctx, node, stage, basis, draft); err != nil {
		return fmt.Errorf("copy a restore point to %s: %w", s.cfg.Name, s.classify(err))
	}
	return nil
}

func (s *Store) copyPoint(ctx context.Context, node, stage, basis string, draft []byte) error {
	point, err := s.findWhole(ctx, node, stage)
	if err != nil {
		return err
	}
	r, err := s.readRecord(stage)
	if err != nil || r.isCopyOf(point) {
		return err
	}
	if point.Bare {
		return s.note(ctx, r, *point.Description)
	}

	var size Size
	if err := s.call(ctx, node, pathPointSize, measureTimeout, stage, &size); err != nil {
		return err
	}
	backup := Pull{Stage: stage, Parts: Parts{point.Volumes}, Basis: basis, Atomic: true}
	release, err := s.Reserve(ctx, []Pull{backup}, []Size{size})
	if err != nil {
		return err
	}
	defer release()

	if _, err := s.beginPass(ctx, r, Pull{Parts: backup.Parts, Draft: draft}); err != nil {
		return err
	}
	for _, p := range partsOf(r.Volumes) {
		// Without the index of the basis every file is compared, so damage to the basis does not spread.
		to := s.targetOf(r, r.Generation, p, disk.ForFiles)
		to.Share = true
		if lender, lent := s.findBasis(backup, p); lender != nil {
			to.Basis = lender.path(lender.Generation, lent)
		}

		if err := s.receivePiece(ctx, Piece{Node: node, Stage: stage}, p, to, r.Storage.Remap); err != nil {
			return p.explain(err)
		}
		if err := s.fetchIndex(ctx, node, indexQuestion{stage, p.name}, to.Index); err != nil {
			return p.explain(err)
		}
	}

	if point, err = s.findUnchanged(ctx, node, stage, point); err != nil {
		return err
	}
	r.LogDriver, r.NoLayer, r.Count, r.Damage = point.LogDriver, point.NoLayer, point.Count, point.Damage
	return s.complete(ctx, r, *point.Description)
}

// isCopyOf reports whether a stage can stand in for a point.
func (r *record) isCopyOf(point *record) bool {
	isComplete := r.Bare || r.Whole && r.Installation == nil && r.hasParts()
	isWorse := r.Damage != "" && point.Damage == ""
	return isComplete && !isWorse && reflect.DeepEqual(r.Count, point.Count) && reflect.DeepEqual(r.Description, point.Description)
}

// measurePoint returns the size of a whole stage, with the files that it shares.
func (s *Store) measurePoint(ctx context.Context, stage string) (Size, error) {
	r, err := s.readWhole(stage)
	if err != nil {
		return Size{}, err
	}

	size := Size{Remap: &r.Storage.Remap}
	for _, p := range partsOf(r.Volumes) {
		has, err := tree.Measure(ctx, tree.Source{Dir: r.path(r.Generation, p), Shared: true})
		if err != nil {
			return Size{}, err
		}
		size.add(p, has.Bytes, has.Files)
	}
	return size, nil
}

// indexQuestion names the index of a part.
type indexQuestion struct {
	Stage string `json:"stage"`
	Part  string `json:"part"`
}

// fetchIndex copies an index from another node. Its checksums hold here too, and its stamps match no file.
func (s *Store) fetchIndex(ctx context.Context, node string, q indexQuestion, path string) error {
	from, err := s.download(ctx, node, pathIndex, q)
	if err != nil {
		return err
	}
	defer from.Close()

	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}

func (s *Store) openIndex(_ context.Context, q indexQuestion) (io.ReadCloser, error) {
	p := part{name: q.Part}
	r, err := s.readPart(q.Stage, p)
	if err != nil {
		return nil, err
	}

	index, err := os.Open(r.index(r.Generation, p))
	if errors.Is(err, fs.ErrNotExist) { // a part without files has none
		return http.NoBody, nil
	}
	return index, err
}
