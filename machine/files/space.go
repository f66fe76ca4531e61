package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ddocker/machine/disk"
	"ddocker/machine/files/tree"
)

// CheckSpace returns an error unless this host can install files, and has space for a new stage of that size. It counts spare
// copies of images and datasets as free, and evicts none.
func (s *Store) CheckSpace(ctx context.Context, size Size) error {
	request, err := s.request(ctx, size)
	if err != nil {
		return err
	}
	return s.explainLack(s.cfg.Room.Check(ctx, request))
}

// CheckSpaceOn is [Store.CheckSpace] on any node.
func (s *Store) CheckSpaceOn(ctx context.Context, node string, size Size) error {
	if node == s.cfg.Self {
		return s.CheckSpace(ctx, size)
	}
	return s.call(ctx, node, pathSpace, callTimeout, size, &struct{}{})
}

// Reserve claims the space for one or more passes from one node, with a size for each, and evicts spare copies if that makes them fit.
// What the passes can link, or have received before, needs no space. They draw on the claim until release is called.
func (s *Store) Reserve(ctx context.Context, passes []Pull, sizes []Size) (release func(), err error) {
	whole, err := s.request(ctx, sumOf(sizes))
	if err != nil {
		return nil, err
	}
	hasPlenty := s.cfg.Room.CheckFree(whole) == nil

	var stages []string
	sizes = slices.Clone(sizes)
	for i, pass := range passes {
		stages = append(stages, pass.Stage)
		for _, p := range partsOf(pass.volumes()) {
			r, lent := s.findBasis(pass, p)
			if r != nil && pass.Atomic && hasPlenty {
				// A later backup links most files. That is not worth a walk while even a whole copy would fit.
				sizes[i] = Size{IsLocal: sizes[i].IsLocal}
				break
			}

			if r == nil || !pass.sharesFiles() {
				r, _ = s.readRecord(pass.Stage) // an earlier pass may have left files
				lent = p
			}
			has := r.measure(ctx, lent)
			sizes[i].add(p, -has.Bytes, -has.Files)
		}
	}
	return s.reserve(ctx, passes[0].purpose(sizes[0].IsLocal), sumOf(sizes), stages...)
}

// reserveCopy claims the space for a second copy of some parts of a stage.
func (s *Store) reserveCopy(ctx context.Context, r *record, parts []part) (release func(), err error) {
	var size Size
	for _, p := range parts {
		has := r.measure(ctx, p)
		size.add(p, has.Bytes, has.Files)
	}

	// A restore may close its host, but not while spare copies could keep the host open.
	release, err = s.reserve(ctx, disk.ForFiles, size, r.stage)
	if errors.Is(err, ErrNoSpace) {
		return s.reserve(ctx, disk.ForLocal, size, r.stage)
	}
	return release, err
}

// reservePieces claims the space for the restore points that an assembly fetches whole from other hosts. Point is the container's.
func (s *Store) reservePieces(ctx context.Context, a Assembly, point *record) (release func(), err error) {
	var whole []Piece
	isReplaced := func(at string) bool { return a.Volumes[at].Stage != a.Container }
	if a.Container != "" && !slices.ContainsFunc(point.Volumes, isReplaced) {
		whole = append(whole, Piece{Node: cmp.Or(a.Node, s.cfg.Self), Stage: a.Container})
	}
	for _, piece := range a.Volumes {
		if piece.part().volume == volumeRoot {
			whole = append(whole, piece)
		}
	}

	var sizes []Size
	for _, piece := range whole {
		var size Size
		// If the host does not tell the size, its files are still watched as they arrive.
		if piece.Node != s.cfg.Self && s.call(ctx, piece.Node, pathPointSize, measureTimeout, piece.Stage, &size) == nil {
			sizes = append(sizes, size)
		}
	}
	if len(sizes) == 0 {
		return func() {}, nil
	}
	return s.Reserve(ctx, []Pull{{Stage: a.Stage, Parts: Parts{slices.Collect(maps.Keys(a.Volumes))}}}, []Size{sumOf(sizes)})
}

func (s *Store) reserve(ctx context.Context, purpose disk.Purpose, size Size, stages ...string) (release func(), err error) {
	request, err := s.request(ctx, size)
	if err != nil {
		return nil, err
	}
	request.Purpose = purpose
	claim, err := s.cfg.Room.Reserve(ctx, request)
	if err != nil {
		return nil, s.explainLack(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stage := range stages {
		s.claims[stage] = claim
	}

	return func() {
		claim.Release()
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.DeleteFunc(s.claims, func(_ string, other *disk.Claim) bool { return other == claim })
	}, nil
}

// request divides a size among the directories that get the bytes. It fails if this host cannot install the files.
func (s *Store) request(ctx context.Context, size Size) (disk.Request, error) {
	storage, err := s.cfg.Disks.Storage(ctx)
	if err == nil && size.Remap != nil {
		err = checkRemap(storage.Remap, *size.Remap)
	}
	if err != nil {
		return disk.Request{}, s.classify(err)
	}

	request := disk.Request{Purpose: purposeOf(size.IsLocal)}
	add := func(dir string, bytes, files int64) {
		if bytes > 0 || files > 0 {
			request.Needs = append(request.Needs, needOf(dir, max(bytes, 0), max(files, 0)))
		}
	}
	add(storage.Layers, size.Layer-size.Log, size.LayerFiles)
	add(storage.Data, size.Log+size.Datasets, 0)
	add(storage.Volumes, size.Volumes-size.Datasets, size.Files-size.LayerFiles)

	if len(request.Needs) == 0 { // a short disk takes no empty volume either
		request.Needs = []disk.Need{{Dir: storage.Volumes}}
	}
	return request, nil
}

func needOf(dir string, bytes, files int64) disk.Need {
	return disk.Need{Dir: dir, Size: disk.Mark{Bytes: bytes + files*tree.FileSpace, Files: files}}
}

// measure returns what a part of a stage has. The record may be nil.
func (r *record) measure(ctx context.Context, p part) disk.Mark {
	if r == nil || r.Generation == 0 || r.Installation != nil {
		return disk.Mark{}
	}
	has, _ := tree.Measure(ctx, tree.Source{Dir: r.path(r.Generation, p), Shared: true}) // a part may be missing
	return disk.Mark{Bytes: has.Bytes, Files: max(has.Files, 0)}
}

// sumOf adds sizes from one node. Negative numbers count as 0.
func sumOf(sizes []Size) (sum Size) {
	for _, size := range sizes {
		sum.Layer += max(size.Layer, 0)
		sum.Log += max(size.Log, 0)
		sum.Volumes += max(size.Volumes, 0)
		sum.Files += max(size.Files, 0)
		sum.LayerFiles += max(size.LayerFiles, 0)
		sum.Remap, sum.IsLocal = cmp.Or(sum.Remap, size.Remap), size.IsLocal
	}
	return sum
}

func (s *Size) add(p part, bytes, files int64) {
	s.Files += files
	if p.volume != "" {
		s.Volumes += bytes
		return
	}

	s.Layer += bytes
	s.LayerFiles += files
	if p.name == partLog {
		s.Log += bytes
	}
}

func purposeOf(isLocal bool) disk.Purpose {
	if isLocal {
		return disk.ForLocal
	}
	return disk.ForFiles
}

func (p Pull) purpose(isLocal bool) disk.Purpose {
	if p.EvictsNothing {
		return disk.ForOptional
	}
	return purposeOf(isLocal)
}

// watchSpace returns a [tree.Target.CheckSpace] for a directory of a stage, or of no stage. The purpose counts while the stage has
// no claim.
func (s *Store) watchSpace(stage string, purpose disk.Purpose, dir string) func(ctx context.Context, bytes, files int64) error {
	unclaimed := s.cfg.Room.Claim(purpose)
	return func(ctx context.Context, bytes, files int64) error {
		s.mu.Lock()
		claim := cmp.Or(s.claims[stage], unclaimed)
		s.mu.Unlock()

		return s.explainLack(claim.Spend(ctx, dir, disk.Mark{Bytes: bytes, Files: files}))
	}
}

// explainLack turns the room's refusal into [ErrNoSpace].
func (s *Store) explainLack(err error) error {
	if _, isLack := errors.AsType[*disk.Lack](err); isLack {
		return fmt.Errorf("%s: %w: %w", s.cfg.Name, ErrNoSpace, err)
	}
	return err
}
