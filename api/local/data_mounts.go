package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"

	"ddocker/api/admission"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// dataLinks has the datasets of a container, by their paths in it.
type dataLinks = map[string]engine.DataLink

// mountDataset takes the place of the type "bind" in [mounts], so that the rules for the host's paths skip a dataset.
const mountDataset = "dataset"

// takeDataLinks marks and returns the datasets among the mounts of an inspection. P may be nil. The body of a create must not
// pass through here: only a holder may add such a bind.
func (l *Local) takeDataLinks(ctx context.Context, p *ledger.Placement, has *mounts) (dataLinks, error) {
	links := dataLinks{}
	for i, m := range has.Mounts {
		link, ok := engine.ParseDataLink(m.Source)
		if !ok || m.Type != admission.MountBind {
			continue
		}
		dir, err := l.Cfg.DatasetStore.LinkDir(ctx)
		if err != nil {
			return nil, err
		}
		// The engine's directory may have moved since the create. No user knows a placement's ID before then.
		isOwn := p != nil && link.Placement == p.ID
		if boundIn := filepath.Dir(m.Source); boundIn != dir {
			link.FormerDir = boundIn
		}
		if isOwn || link.FormerDir == "" {
			links[m.Destination], has.Mounts[i].Type = link, mountDataset
		}
	}
	return links, nil
}

// checkDataReadable refuses a copy that reaches a dataset which the container's owner may not read any more. She can still
// copy the container's other files.
func (t *tree) checkDataReadable(asked, method string, links dataLinks) error {
	targets := ledger.See(t.Cfg.Log, func(l *ledger.Ledger) []string {
		return l.UnreadableData(withBoundData(l.PlacementOf(t.container), links))
	})
	if asked == "" || len(targets) == 0 {
		return nil
	}

	defer clear(t.crossed)
	at, err := t.resolve(asked, true)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, target := range targets {
		mountedAt, err := t.resolve(target, true) // the image may have a link there
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		isInDownload := method == wire.Get && request.BelowAny(mountedAt, []string{at})
		if isInDownload || request.BelowAny(at, []string{mountedAt}) {
			return wire.Forbidden(`%s has files of the dataset at %s, which the container's owner may not read any more: `+
				`copy other paths with "ddocker cp", or ask the dataset's owner to share it`, asked, target)
		}
	}
	return nil
}

// withBoundData returns a copy of a placement, which may be nil, that also mounts what its container binds. After an update,
// those are the old versions until the next start.
func withBoundData(p *ledger.Placement, links dataLinks) *ledger.Placement {
	if p == nil {
		return nil
	}

	bound := *p
	bound.Data = slices.Clone(p.Data)
	for target, link := range links {
		bound.Data = append(bound.Data, ledger.DataMount{ID: link.Version, Target: target})
	}
	return &bound
}

// checkOutsideData refuses a path that leads into one of the empty directories that stand for datasets. The engine would answer
// that there are no such files.
func (t *tree) checkOutsideData(asked string, empty []string, links dataLinks) error {
	if asked == "" || len(empty) == 0 {
		return nil
	}
	defer clear(t.crossed)
	at, err := t.resolve(asked, true)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		at = asked // the copy itself reports the error, unless the path is a link that need not be followed
	}
	for _, target := range empty {
		if !request.BelowAny(at, []string{target}) {
			continue
		}
		why, kind := "a dataset that has been removed", protocol.KindConflict
		if d := ledger.See(t.Cfg.Log, func(l *ledger.Ledger) *ledger.Dataset { return l.Dataset(links[target].Version) }); d != nil {
			whole := protocol.DatasetRef{Owner: d.Owner, Name: d.Name, Version: d.Number}
			if links[target].IsScratch() {
				why = fmt.Sprintf(`the scratch mount of dataset %s, which exists only while the container runs: read the dataset with "ddocker dataset cp %s:PATH ."`, d.Ref(), whole)
				kind = protocol.KindNoFiles
			} else {
				why = fmt.Sprintf(`the read-only dataset %s, which is not on host %s: read it with "ddocker dataset cp %s:PATH ."`, d.Ref(), t.Cfg.Name, whole)
			}
		}
		return &wire.StatusError{Status: http.StatusConflict, Kind: kind, Message: asked + " belongs to " + why}
	}
	return nil
}
