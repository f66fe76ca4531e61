package containers

import (
	"context"
	"errors"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/trust/identity"
)

const (
	// slowest is the speed, in bytes a second, below which a create stops waiting for its image.
	slowest = 1 << 20
	// PullFirstSize is the size, in bytes, from which a client is told to pull the image first, which
	// shows it the progress. Less than that arrives soon enough within the create.
	PullFirstSize = 16 << 20
)

// chooseImage finds out which image the create names. If the ledger does not know it, place lets
// the hosts look for it.
func (a *Containers) chooseImage(c *fleet.Call, o *Order) error {
	found, err := a.images.FindInLedger(c.Context(), o.Reserve.Image)
	var refusal *ledger.Refusal
	if errors.As(err, &refusal) && refusal.Code != ledger.Unknown {
		return err
	}
	if id := a.byWholeID(c.Context(), o.Reserve.Image, refusal); id != "" {
		found, err, o.Reserve.Image = ledger.FoundImage{ID: id}, nil, id
		o.body = wire.EditString(o.body, "Image", func(string) string { return id }) // other engines do not know the builder's ID
	}
	o.Reserve.ImageID = found.ID
	if _, _, local := ledger.CutHost(o.Reserve.Image); images.ClientPulls(c.Request) && !local && (err != nil || found.Name != "") {
		o.retry = images.RetryKey(c.URL.Query().Get("name"), o.body)
	}
	return nil
}

// byWholeID returns the cluster's ID of an image that the ledger refused as unknown, or "" if
// there is none. It looks only for whole IDs: a builder may report an engine's own ID, and the
// ledger may not have the ID of an image that was made a moment ago.
func (a *Containers) byWholeID(ctx context.Context, ref string, unknown *ledger.Refusal) string {
	if unknown == nil || !wire.ImageID.MatchString("sha256:"+strings.TrimPrefix(ref, "sha256:")) {
		return ""
	}
	found, err := a.images.FindOnHosts(ctx, ref, unknown)
	if err != nil {
		return ""
	}
	if len(a.Holders(found.ID)) == 0 {
		a.images.SettleOn(ctx, found.Node)
		if a.Cfg.Log.Read(ctx) != nil || len(a.Holders(found.ID)) == 0 {
			return ""
		}
	}
	return found.ID
}

// place reserves a place. A create that comes again after its client has pulled the image goes to
// the host that got the image, if it fits there.
func (a *Containers) place(ctx context.Context, o *Order) (*ledger.Placement, uint64, error) {
	a.images.AwaitSource(ctx, o.Reserve.ImageID)
	node, again := a.images.PullHints.Take(o.retry)
	if node != "" && o.Reserve.Request.Host == "" {
		there := o.Reserve
		there.Placement, there.Wait = identity.NewID(), false
		there.Request.Host, there.Request.HostReason = a.Hosts.Name(node), "its image was pulled there"
		if p, index, err := a.Cfg.Node.Place(ctx, there); err == nil {
			return p, index, nil
		}
	}
	o.Reserve.Placement = identity.NewID()
	p, index, err := a.reserve(ctx, o)
	var refusal *ledger.Refusal
	switch {
	case o.retry == "" || again:
		return p, index, err
	case errors.As(err, &refusal) && refusal.Code == ledger.Unknown:
		a.images.PullHints.Put(o.retry, "", images.RetryHintLife)
	case err == nil && !a.pulledLately(o.Reserve.Image) && a.toBring(p) >= PullFirstSize:
		return nil, 0, a.sendToPull(ctx, o, p)
	}
	return p, index, err
}

// pulledLately reports whether a client has pulled the image through this node lately. A client
// that pulls before it creates would give up if it was then told that there is no such image.
func (a *Containers) pulledLately(ref string) (lately bool) {
	if name, ok := ledger.ImageName(ref); ok {
		_, lately = a.images.PullHints.Get(images.PulledKey(name))
	}
	return lately
}

// sendToPull releases the placement and answers that there is no such image. The client then pulls
// the image, which brings it to the placement's host, and sends the create again.
func (a *Containers) sendToPull(ctx context.Context, o *Order, p *ledger.Placement) error {
	if err := a.Cfg.Node.Abandon(ctx, p.ID); err != nil {
		a.Log.Warn("placement not released yet", "placement", p.ID, "err", err)
	}
	if name, ok := ledger.ImageName(o.Reserve.Image); ok {
		a.images.PullHints.Put(images.PullKey(name), p.Node, images.PullHintLife)
	}
	a.images.PullHints.Put(o.retry, p.Node, images.RetryHintLife)
	return ledger.NoImage(o.Reserve.Image)
}

// toBring returns how many bytes of the placement's image its host lacks. If the image's layers
// are not known, that is its whole size, the largest that any host reports.
func (a *Containers) toBring(p *ledger.Placement) (bytes int64) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(p.Node); n == nil || n.HasImage(p.ImageID) {
			return
		}
		for _, name := range l.ImageNames(p.ImageID) {
			if len(l.Image(name).Layers) > 0 {
				bytes = l.Missing(p.ImageID)(p.Node)
				return
			}
		}
		for _, id := range l.ImageHolders(p.ImageID) {
			bytes = max(bytes, l.Node(id).Holding(p.ImageID).Size)
		}
	})
	return bytes
}

// FetchTime returns how long the placement's image may take to arrive at its host.
func (a *Containers) FetchTime(p *ledger.Placement) time.Duration {
	return time.Duration(a.toBring(p)/slowest) * time.Second
}

// awaitsCopy returns the value of [protocol.HeaderAwaitsCopy] for a placement.
func (a *Containers) awaitsCopy(placement string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		p := l.Placement(placement)
		return p.Waits() && l.FitsAfterCopy(p) && l.Gate().Blocker(p) == ledger.QueueBlockerNone
	})
}
