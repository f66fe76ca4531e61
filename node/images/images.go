package images

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru"

	"ddocker/consensus/ledger"
	"ddocker/internal/keyed"
	"ddocker/machine/image"
	"ddocker/node/host"
)

// Images are the images of this host's engine, which follow those of the cluster.
type Images struct {
	*host.Host
	// Named has an entry when an image has got a name, and may need a second copy.
	Named chan struct{}
	// fetches are the copies that come here.
	fetches fetches
	archive codeArchive
	// reading has the containers whose files are read without their engine.
	reading keyed.Locks
	// hasNoOldLeases belongs to RepairLoads.
	hasNoOldLeases bool
	// Naming is held while the images are listed and the list is acted on. If Telling is needed
	// too, Naming is taken first.
	Naming host.Mutex
	// namesakes are the images of which warnOfNamesakes has warned, IDs by name. Naming guards them.
	namesakes map[string]string
	// removed are the latest removals by SettleNames. Naming guards them.
	removed []removal
	// last is the stock of the latest list, or nil if that did not end. Naming guards it.
	last *Stock
	// builds counts the running builds, and additions the pulls and loads so far.
	builds, additions atomic.Int64

	// Host.Mu guards the fields below.
	listed     listed
	committing map[string]*host.Call     // running commits by claim
	pulling    map[string]bool           // the claims of running pulls
	claims     map[string]claimFirstSeen // claims of this node by ID; nil before the first look
	Fetching   map[string]errand         // by placement: reservations made by this node whose hosts lacked the image
	identities map[string]identity       // of this engine's images, by the engine's IDs
	evicting   map[string]chan struct{}  // running evictions by image, closed at their end
	withheld   []string                  // repositories: see WithholdNames
}

// New returns Images that have not been listed yet.
func New(h *host.Host) *Images {
	return &Images{
		Host: h, Named: make(chan struct{}, 1), Naming: make(host.Mutex, 1), pulling: map[string]bool{},
		archive:    codeArchive{changing: make(host.Mutex, 1), unused: map[string]bool{}},
		committing: map[string]*host.Call{}, Fetching: map[string]errand{}, identities: map[string]identity{}, evicting: map[string]chan struct{}{},
	}
}

// noteNamed fills [Images.Named]. It never blocks.
func (n *Images) noteNamed() {
	select {
	case n.Named <- struct{}{}:
	default:
	}
}

// Tagged returns the IDs of the images by their names. Digests are not names.
func Tagged(images []ledger.Holding) map[string]string {
	ids := map[string]string{}
	for _, h := range images {
		for _, name := range h.Names {
			if isName(name) {
				ids[name] = h.ID
			}
		}
	}
	return ids
}

// parsedNames has the results of isName. Each change of an image checks all names several times, and parsing is slow.
var parsedNames, _ = lru.New(20_000)

func isName(text string) bool {
	if result, isKnown := parsedNames.Get(text); isKnown {
		return result.(bool)
	}

	name, ok := ledger.ImageName(text)
	result := ok && name == text
	parsedNames.Add(text, result)
	return result
}

// tellImages reports this engine's images to the cluster, if the ledger has others. It is called
// with Naming held.
func (n *Images) tellImages(ctx context.Context, s *Stock) error {
	return n.AmendObservation(ctx, func(o *ledger.Observe) { o.Images, o.Seen = s.Images, s.Index })
}

// Refresh lists this engine's images and reports them to the cluster.
func (n *Images) Refresh(ctx context.Context) error {
	s, err := n.TakeNaming(ctx)
	if err != nil {
		return err
	}
	defer n.Naming.Release()
	return n.tellImages(ctx, s)
}

// clusterImage returns the cluster's ID and the engine's ID of an image that this engine has. The
// given ID may be either.
func (n *Images) clusterImage(ctx context.Context, id string) (cluster, own string, err error) {
	if cluster, err = n.Cfg.Library.ConfigID(ctx, id); errors.Is(err, image.ErrNotFound) {
		cluster, err = id, nil
	}
	if err == nil {
		own, err = n.Cfg.Library.EngineID(ctx, cluster)
	}
	if errors.Is(err, image.ErrNotFound) {
		return "", "", &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf("No such image on host %s: %s", n.Cfg.Name, id)}
	}
	if err != nil {
		return "", "", fmt.Errorf("look for image %s on %s: %w", id, n.Cfg.Name, err)
	}
	return cluster, own, nil
}

// layers returns the layers of an image, or nil if they cannot be read. The ledger does without
// them then.
func (n *Images) layers(ctx context.Context, id string) []ledger.Layer {
	list, err := n.Cfg.Library.Outline(ctx, id)
	if err != nil {
		n.Log.Debug("could not read the layers of an image", "image", id, "err", err)
		return nil
	}
	layers := make([]ledger.Layer, len(list))
	for i, l := range list {
		layers[i] = ledger.Layer{Chain: l.Chain, Size: l.Size}
	}
	return layers
}
