package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ddocker/machine/files/tree"
)

// Piece is the files of a volume in a whole stage of some node. Path is where the stage's container mounts that volume. It is
// empty for the stage of a volume.
type Piece struct{ Node, Stage, Path string }

func (p Piece) part() part {
	if p.Path == "" || p.Path == volumeRoot {
		return partsOf([]string{volumeRoot})[0]
	}
	return partsOf([]string{p.Path})[1]
}

// Pieces has pieces by the paths at which a container mounts them. The path of a volume by itself is [WholeVolume].
type Pieces map[string]Piece

// WholeVolume is the path of a volume in its own stage.
const WholeVolume = volumeRoot

// Assembly is a new stage made of restore points, which stay as they are.
type Assembly struct {
	Stage string
	// Container is the stage with the layer, the log and the description. It is empty for a volume by itself. Node has that
	// stage, and is this host by default.
	Container, Node string
	// Volumes are all that the new stage gets.
	Volumes Pieces
	// Report is as in [Pull].
	Report func(bytes int64)
}

// Assemble makes a stage, and returns when that is on the disk. It links this host's files, so call [Store.Separate] before the
// stage is installed. It leaves a stage alone that is complete or installed. It returns a [*DamageError] for a damaged point.
func (s *Store) Assemble(ctx context.Context, a Assembly) error {
	done, err := s.turns.Lock(ctx, a.Stage)
	if err != nil {
		return err
	}
	defer done()
	r, err := s.readRecord(a.Stage)
	if err != nil || r.Installation != nil || r.Bare || r.Whole && r.hasParts() {
		return err
	}
	in := &intake{Store: s, r: r, pulled: &Pulled{}, pass: Pull{Parts: Parts{slices.Sorted(maps.Keys(a.Volumes))}, Report: a.Report}}
	return s.classify(in.assemble(ctx, a))
}

func (in *intake) assemble(ctx context.Context, a Assembly) error {
	r, own := in.r, Piece{Node: cmp.Or(a.Node, in.cfg.Self), Stage: a.Container}
	if a.Container == "" {
		own = a.Volumes[WholeVolume]
	}
	point, err := in.findWhole(ctx, own.Node, own.Stage)
	if err != nil {
		return err
	}
	description := *point.Description
	if a.Container == "" { // the copy of a container has no facts about its volumes
		description = Description{Volume: cmp.Or(description.Volume, &VolumeFacts{})}
	}
	if point.Bare && len(a.Volumes) == 0 {
		return in.note(ctx, r, description)
	}

	release, err := in.reservePieces(ctx, a, point)
	if err != nil {
		return err
	}
	defer release()

	if err := in.checkPieces(ctx, own, a.Volumes); err != nil {
		return err
	}

	if _, err := in.beginPass(ctx, r, in.pass); err != nil {
		return err
	}
	r.LogDriver, r.NoLayer, r.Linked = point.LogDriver, point.Bare, nil
	for _, p := range partsOf(r.Volumes) {
		switch {
		case p.volume != "":
			err = in.takePart(ctx, p, a.Volumes[p.volume], a.Volumes[p.volume].part())
		case r.NoLayer:
			err = makeDir(r.path(r.Generation, p))
		default:
			err = in.takePart(ctx, p, own, p)
		}
		if err != nil {
			return fmt.Errorf("copy a restore point to %s: %w", in.cfg.Name, p.explain(err))
		}
	}
	return in.complete(ctx, r, description)
}

// checkPieces checks each stage of an assembly once.
func (s *Store) checkPieces(ctx context.Context, own Piece, volumes Pieces) error {
	nodes := map[string]string{own.Stage: own.Node}
	for _, piece := range volumes {
		nodes[piece.Stage] = piece.Node
	}

	for _, stage := range slices.Sorted(maps.Keys(nodes)) {
		if err := s.Check(ctx, nodes[stage], Excerpt{Stage: stage}); err != nil {
			return err
		}
	}
	return nil
}

// takePart makes a part equal to the lent part of a piece's stage. It fails if that stage is deleted or replaced meanwhile,
// because a walk skips the files that vanish.
func (in *intake) takePart(ctx context.Context, p part, piece Piece, lent part) error {
	before, err := in.findWhole(ctx, piece.Node, piece.Stage)
	if err == nil {
		err = checkRemap(in.r.Storage.Remap, before.Storage.Remap)
	}
	if err != nil {
		return err
	}
	to := in.targetOf(in.r, in.r.Generation, p, purposeOf(piece.Node == in.cfg.Self))
	to.Report = in.report
	switch {
	case piece.Node != in.cfg.Self:
		err = in.receivePiece(ctx, piece, lent, to, in.r.Storage.Remap)
	case in.r.homes.canLink(p, before.homes):
		in.r.Linked = append(in.r.Linked, p.name)
		err = linkTree(ctx, tree.Source{Dir: before.path(before.Generation, lent)}, to)
	default:
		err = tree.Copy(ctx, tree.Source{Dir: before.path(before.Generation, lent)}, to)
	}
	if err != nil {
		return err
	}

	_, err = in.findUnchanged(ctx, piece.Node, piece.Stage, before)
	return err
}

// findUnchanged is findWhole after a stage has been read. It fails unless the stage has the files that it had before.
func (s *Store) findUnchanged(ctx context.Context, node, stage string, before *record) (*record, error) {
	after, err := s.findWhole(ctx, node, stage)
	if err == nil && after.Generation != before.Generation {
		return nil, errors.New("the restore point was replaced while it was being read: try again")
	}
	return after, err
}

func (s *Store) receivePiece(ctx context.Context, piece Piece, lent part, to tree.Target, remap string) error {
	from, err := s.connect(ctx, piece.Node, question{Stage: piece.Stage, Part: lent.name, Parts: Parts{[]string{volumeRoot}}, Remap: remap})
	if err != nil {
		return err
	}
	defer from.Close()
	return tree.Receive(ctx, from, to)
}

// findWhole returns the record of a whole or bare stage on any node.
func (s *Store) findWhole(ctx context.Context, node, stage string) (*record, error) {
	if node != s.cfg.Self {
		r := &record{Description: &Description{}}
		return r, s.call(ctx, node, pathWhole, callTimeout, stage, r)
	}
	r, err := s.readWhole(stage)
	if errors.Is(err, ErrIncomplete) && r.Bare {
		return r, nil
	}
	return r, err
}

// readPart returns the record of a whole stage that has the part.
func (s *Store) readPart(stage string, p part) (*record, error) {
	r, err := s.readWhole(stage)
	if err != nil || !slices.ContainsFunc(partsOf(r.Volumes), func(has part) bool { return has.name == p.name }) {
		return nil, cmp.Or(err, s.incomplete(stage))
	}
	return r, nil
}
