package images

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/image"
)

// Stock is what this host's engine has of images. IDs are the cluster's; some engines have their
// own.
type Stock struct {
	Index  uint64           // log index that this replica had before the list was read
	Images []ledger.Holding // by ID
	Files  []engine.Image   // those of [engine.LabelFiles] without a name
	// Cluster has the cluster's IDs by the engine's, engine the engine's by the cluster's.
	Cluster, engine map[string]string
	fresh           []string       // engine's IDs of images that are not identified yet
	partial         []engine.Image // partial images that have names
	at              time.Time      // when the list began
}

// ID returns the cluster's ID of an image, given the engine's.
func (s *Stock) ID(engine string) string {
	if id, ok := s.Cluster[engine]; ok {
		return id
	}
	return engine
}

// TakeNaming acquires Naming and lists the engine's images. Unless it fails, the caller must
// release Naming. Partial images with names are completed first.
func (n *Images) TakeNaming(ctx context.Context) (*Stock, error) {
	s, err := n.takeIdentified(ctx)
	if err != nil || len(s.partial) == 0 {
		return s, err
	}
	n.Naming.Release()
	n.completeStock(ctx, s)
	return n.takeIdentified(ctx)
}

// takeIdentified acquires Naming and lists the engine's images. Identifying a new image through the engine's API
// may take minutes, so Naming is released for that, at the cost of a second list.
func (n *Images) takeIdentified(ctx context.Context) (*Stock, error) {
	for last := false; ; last = true {
		if err := n.Naming.Acquire(ctx); err != nil {
			return nil, err
		}
		s, err := n.list(ctx, last || n.Cfg.Library.IsDirect())
		if err == nil && len(s.fresh) == 0 {
			return s, nil
		}
		n.Naming.Release()
		if err != nil {
			return nil, err
		}
		for _, own := range s.fresh {
			n.Identify(ctx, own) // the next list uses the outcome, even a failure
		}
	}
}

// takeStock lists the engine's images. It is called with Naming held.
func (n *Images) takeStock(ctx context.Context) (*Stock, error) { return n.list(ctx, true) }

// list lists the engine's images. If look is set, it identifies new ones; otherwise it returns
// early if there are any, with their IDs in fresh. For images that the engine cannot identify now,
// it uses what the cluster knows, so that their names are not lost.
func (n *Images) list(ctx context.Context, look bool) (*Stock, error) {
	s := &Stock{Cluster: map[string]string{}, engine: map[string]string{}, at: time.Now()}
	n.last = nil
	var known []ledger.Holding
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		s.Index = l.Index()
		if m := l.Node(n.Cfg.ID); m != nil {
			known = m.Observed.Images
		}
	})
	remember := n.beginList()
	list, err := n.Cfg.Engine.Images(ctx)
	if err != nil {
		return nil, err
	}
	var silent []engine.Image
	for _, i := range list {
		if i.FilesOf != "" && !slices.ContainsFunc(i.Refs, isName) {
			s.Files = append(s.Files, i)
		}
		if _, known := n.identity(i.ID); !known && !look {
			s.fresh = append(s.fresh, i.ID)
			continue
		}
		id, failed := n.Identify(ctx, i.ID)
		switch {
		case failed == nil:
			s.add(id, i)
			if slices.ContainsFunc(i.Refs, isName) && n.needsCompleting(ctx, i.ID) {
				s.partial = append(s.partial, i)
			}
		case !errors.Is(failed, image.ErrNotFound): // otherwise it was removed since
			n.Log.Debug("engine does not tell what an image is", "image", ledger.Short(i.ID), "err", failed)
			silent, err = append(silent, i), failed
		}
	}
	if len(s.fresh) > 0 {
		return s, ctx.Err()
	}
	remember(s.Images)
	s.recall(silent, known)
	if n.IsBuilding() {
		n.keepReplaced(s, known)
	}
	if len(s.Images) == 0 && err != nil {
		return nil, fmt.Errorf("identify the images of the Docker Engine: %w", err)
	}
	for i := range s.Images {
		slices.Sort(s.Images[i].Names)
		s.Images[i].Names = slices.Compact(s.Images[i].Names)
	}
	n.forgetIdentities(list)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	n.last = s
	return s, nil
}

// add adds an image to the stock. Two images of the engine may be one for the cluster.
func (s *Stock) add(id string, i engine.Image) {
	s.Cluster[i.ID] = id
	if s.engine[id] == "" || slices.ContainsFunc(i.Refs, isName) {
		s.engine[id] = i.ID
	}
	at, found := slices.BinarySearchFunc(s.Images, id, byID)
	if !found {
		s.Images = slices.Insert(s.Images, at, ledger.Holding{ID: id, Size: i.Size})
	}
	s.Images[at].Names = append(s.Images[at].Names, i.Refs...)
}

// addHidden adds an image that the engine does not list, because it has no name and others were made
// from it. It reports whether the engine has the image. It is called with Naming held.
func (n *Images) addHidden(ctx context.Context, s *Stock, id string) bool {
	own, err := n.Cfg.Library.EngineID(ctx, id)
	if err != nil {
		return false
	}
	_, _, size, err := n.Cfg.Engine.ImageLayers(ctx, own)
	if err != nil {
		return false
	}
	s.add(id, engine.Image{ID: own, Size: size})
	return true
}

// recall adds what the cluster knows of images that the engine cannot identify now. It finds them
// by a name that they have. For an image without a name, it adds all that the cluster knows without
// one. Nothing is done with these images, because the engine's IDs of them are not known.
func (s *Stock) recall(silent []engine.Image, known []ledger.Holding) {
	for _, i := range silent {
		for _, h := range known {
			same := slices.ContainsFunc(i.Refs, func(ref string) bool { return slices.Contains(h.Names, ref) })
			at, found := slices.BinarySearchFunc(s.Images, h.ID, byID)
			if !found && (same || len(i.Refs) == 0 && len(h.Names) == 0) {
				s.Images = slices.Insert(s.Images, at, ledger.Holding{ID: h.ID, Names: slices.Clone(h.Names), Size: h.Size})
			}
		}
	}
}

// keepReplaced adds the images that have vanished because a build took their names, as happens in containerd's store.
// The cluster would drop such a name with its owner, before the build has recorded what the name means now.
func (n *Images) keepReplaced(s *Stock, known []ledger.Holding) {
	here := Tagged(s.Images)
	isHere := func(name string) bool { return here[name] != "" }

	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range known {
			at, found := slices.BinarySearchFunc(s.Images, h.ID, byID)
			if !found && slices.ContainsFunc(l.ImageNames(h.ID), isHere) {
				s.Images = slices.Insert(s.Images, at, ledger.Holding{ID: h.ID, Size: h.Size})
			}
		}
	})
}

func byID(h ledger.Holding, id string) int { return strings.Compare(h.ID, id) }
