package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/node/host"
)

// Bring makes sure that this engine has the image with this ID, and copies it from another host if
// it does not. If name is not empty, the image must get that name of the cluster. Report may be
// nil. It is called with the progress until Bring returns.
//
// If the name was removed in the meantime, Bring removes the image again and returns a
// *ledger.Refusal. Among the other errors are *image.NoSpaceError and *image.UnavailableError. What
// comes is always a copy, which may be removed when the disk is full. With [disk.ForCode] it comes from this host's archive.
func (n *Images) Bring(ctx context.Context, id, name string, purpose disk.Purpose, report func(image.Progress)) error {
	if purpose == disk.ForCode {
		return n.RestoreCode(ctx, id)
	}
	if err := n.catchUp(ctx, id); err != nil {
		return err
	}
	var missing int64
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		missing = l.Missing(id)(n.Cfg.ID)
		purpose = refinePurpose(l.Image(name), purpose, missing)
	})
	if purpose == disk.ForReplica || purpose == disk.ForUnused { // the source asks again and again, so a refusal must be cheap
		if err := n.Cfg.Images.CheckSpace(ctx, id, missing, purpose); err != nil {
			return fmt.Errorf("copy image %s to host %s: %w", name, n.Cfg.Name, err)
		}
	}
	fetch := n.fetches.begin(id, missing)
	err := n.Cfg.Images.Bring(ctx, image.Request{
		ID:      id,
		Purpose: purpose,
		Holders: func() []string { return n.holders(id) },
		Keep:    func(ctx context.Context) error { return n.keep(ctx, id, name) },
		Report: func(p image.Progress) {
			if n.fetches.advance(fetch, p); report != nil {
				report(p)
			}
		},
	})
	if failed, ok := errors.AsType[*image.UnavailableError](err); ok {
		err = &namedError{n.whoFailed(failed), failed}
	}
	n.fetches.end(ctx, fetch, err)
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*ledger.Refusal](err); ok {
		return refusal
	}
	return fmt.Errorf("copy image %s to host %s: %w", cmp.Or(name, ledger.Short(id)), n.Cfg.Name, err)
}

// refinePurpose returns the purpose by which this host judges a copy of which it lacks some bytes. The image may be nil.
func refinePurpose(i *ledger.Image, stated disk.Purpose, missing int64) disk.Purpose {
	if i != nil && stated == disk.ForImage && ledger.IsCodeName(i.Name) && missing <= codeSize(i) {
		return disk.ForCode
	}
	return stated
}

// catchUp reads the newest state of the ledger if no host is known to have the image: the node that
// asked for it may know more.
func (n *Images) catchUp(ctx context.Context, id string) error {
	known := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.ImageHolders(id)) > 0 })
	if known {
		return nil
	}
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return fmt.Errorf("read the cluster state: %w", err)
	}
	return nil
}

// namedError is an UnavailableError in which hosts have their names instead of IDs.
type namedError struct {
	words string
	cause *image.UnavailableError
}

func (e *namedError) Error() string { return e.words }
func (e *namedError) Unwrap() error { return e.cause }

// whoFailed returns which hosts could not give an image, and why.
func (n *Images) whoFailed(e *image.UnavailableError) (words string) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(e.Failures) == 0 {
			words = n.away(l, ledger.Short(e.ID), l.ImageHolders(e.ID)).Message
			return
		}
		var each []string
		for _, f := range e.Failures {
			each = append(each, fmt.Sprintf("host %s: %v", nodeName(l, f.Node), f.Err))
		}
		words = fmt.Sprintf(`no host could provide image %s: %s: see "ddocker nodes"`, ledger.Short(e.ID), strings.Join(each, "; "))
	})
	return words
}

// away returns the refusal for an image that only hosts have which do not answer.
func (n *Images) away(l *ledger.Ledger, image string, on []string) *ledger.Refusal {
	var names []string
	for _, node := range on {
		if node != n.Cfg.ID {
			names = append(names, nodeName(l, node))
		}
	}
	if len(names) == 0 {
		return &ledger.Refusal{Code: ledger.Unknown, Message: "No such image: " + image}
	}
	slices.Sort(names)
	answer := "does"
	if len(names) > 1 {
		answer = "do"
	}
	return &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf(
		"image %s is on host %s, which %s not answer: see \"ddocker nodes\"", image, strings.Join(names, ", "), answer)}
}

func nodeName(l *ledger.Ledger, id string) string {
	if m := l.Node(id); m != nil {
		return m.Name
	}
	return id
}

// holders returns the other live nodes that have the image, in random order: simultaneous callers
// should not all ask the same one.
func (n *Images) holders(id string) (on []string) {
	n.Cfg.Log.View(func(l *ledger.Ledger) { on = l.ImageHolders(id) })
	on = slices.DeleteFunc(on, func(node string) bool { return node == n.Cfg.ID || !n.Cfg.Peers.Alive(node) })
	rand.Shuffle(len(on), func(i, j int) { on[i], on[j] = on[j], on[i] })
	return on
}

// keep reports the image to the cluster, and then gives it the names that it has there. If name is
// not empty, it must be one of them. In this order, a node that removes a name sees that it must be
// removed here, too. A crash in between leaves an image without a name, which the Mover removes
// when the agent starts.
func (n *Images) keep(ctx context.Context, id, name string) error {
	have, err := n.TakeNaming(ctx)
	if err != nil {
		return err
	}
	defer n.Naming.Release()
	if ledger.FindHolding(have.Images, id) == nil && !n.addHidden(ctx, have, id) {
		return fmt.Errorf("image %s was removed from %s as soon as it had arrived: find out what removes images there", ledger.Short(id), n.Cfg.Name)
	}
	if err = n.tellImages(ctx, have); err == nil {
		n.Cfg.Crash.At(crash.ImagePublished)
		err = n.giveNames(ctx, have, id, name)
	}
	if err != nil {
		n.Kick() // the cluster may have been told of an image that is removed again
	}
	return err
}

// giveNames gives the image the names that it has in the cluster. If name is not empty, it must be
// one of them.
func (n *Images) giveNames(ctx context.Context, have *Stock, id, name string) error {
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return fmt.Errorf("read the cluster state: %w", err)
	}
	names := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImageNames(id) })
	if name != "" && !slices.Contains(names, name) {
		return &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf("No such image: %s (its name was removed in the meantime)", name)}
	}
	here := Tagged(have.Images)
	for _, name := range names {
		leaving := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.Removing(n.Cfg.ID, name, here[name]) })
		if here[name] != "" && !leaving {
			continue // another image has the name here, and keeps it
		}
		if err := n.tag(ctx, have.engine[id], id, name); err != nil {
			return err
		}
	}
	return nil
}

// Provide makes sure that the image of a placement is here. It returns the reference for the
// engine's create, or "" if the name that the user gave means the image here. If Provide fails, it
// releases the placement, because the engine was not asked for a container yet. A crash leaves a
// reservation without a container, which expires.
func (n *Images) Provide(p *ledger.Placement) (ref string, err error) {
	if p.ImageID == "" {
		return "", nil // only its name is known
	}
	n.Cfg.Images.Used(p.ImageID)
	n.awaitEviction(p.ImageID)
	means, err := n.Resolve(n.Life, p.Image)
	if err == nil && means != p.ImageID {
		if err := n.bringFor(p); err != nil {
			if image.IsNoSpace(err) {
				return "", n.ReleaseBusy(p.ID, "%v", err)
			}
			n.Release(p.ID)
			return "", err
		}
		n.Cfg.Images.Used(p.ImageID)
		means, err = n.Resolve(n.Life, p.Image)
	}
	switch {
	case err != nil:
		why := n.ReleaseBusy(p.ID, "%s is %s: %v", n.Cfg.Name, ledger.EngineSilent, err)
		n.closeSilent()
		return "", why
	case means == p.ImageID:
		return "", nil
	}
	own, err := n.Cfg.Library.EngineID(n.Life, p.ImageID)
	if err != nil {
		return p.ImageID, nil // the engine says what is wrong
	}
	return own, nil
}

// Prefetch brings the image of a queued container that is about to be dispatched here.
func (n *Images) Prefetch(p *ledger.Placement) error {
	if p.ImageID == "" {
		return nil
	}
	n.Cfg.Images.Used(p.ImageID)
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(n.Cfg.ID) != nil && l.Node(n.Cfg.ID).HasImage(p.ImageID) }) {
		return nil
	}
	return n.bringFor(p)
}

// An image for a container must arrive within BringAtLeast, and a second more for every slowestRate
// bytes that are missing.
const (
	BringAtLeast = 5 * time.Minute
	slowestRate  = 1 << 20
)

// bringFor brings the image of a placement, for as long as a client may wait for it.
func (n *Images) bringFor(p *ledger.Placement) error {
	missing := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) int64 { return l.Missing(p.ImageID)(n.Cfg.ID) })
	limit := BringAtLeast + time.Duration(missing/slowestRate)*time.Second
	ctx, cancel := context.WithTimeoutCause(n.Life, limit, fmt.Errorf("it did not arrive within %v", limit))
	defer cancel()
	return n.Bring(ctx, p.ImageID, n.clusterName(p), disk.ForImage, nil)
}

// closeSilent tells the cluster that the engine does not answer. Reconcile makes the host schedulable again.
func (n *Images) closeSilent() {
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	n.CloseToNew(ctx, ledger.EngineSilent)
	n.Kick()
}

// Resolve returns the cluster's ID of the image that a reference means to the engine. It returns ""
// if there is none, for every name@host, and for an image that the engine cannot identify.
func (n *Images) Resolve(ctx context.Context, ref string) (id string, err error) {
	if _, _, local := ledger.CutHost(ref); local {
		return "", nil
	}
	own, _, _, err := n.Cfg.Engine.ImageLayers(ctx, ref)
	if engine.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if id, err = n.Identify(ctx, own); err != nil && ctx.Err() == nil {
		n.Log.Debug("could not identify an image", "image", ledger.Short(own), "err", err)
		return "", nil
	}
	return id, err
}

// clusterName returns the name that the placement's image has in the cluster, if the user asked for
// it by that name.
func (n *Images) clusterName(p *ledger.Placement) string {
	var found ledger.FoundImage
	n.Cfg.Log.View(func(l *ledger.Ledger) { found, _ = l.FindImage(p.Image) })
	if found.ID != p.ImageID || found.Node != "" {
		return ""
	}
	return found.Name
}
