package images

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	named "github.com/distribution/reference"
	"github.com/docker/docker/pkg/jsonmessage"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
)

// An engine tags what it pulls, and its node publishes every tag that has no claim, without an owner and
// so for all users. However a pull ends, its claim is therefore released only if the engine does not have
// the name.

// lateTag is how long after a pull was cancelled the engine may still tag its image.
const lateTag = time.Second

// engineImageOf returns the engine's own ID of the image that has the name on this node, or "" if none has.
func (a *Images) engineImageOf(ctx context.Context, name string) (string, error) {
	own, _, _, err := a.Cfg.Engine.ImageLayers(ctx, name)
	if engine.IsNotFound(err) {
		return "", nil
	}
	return own, err
}

// endPull settles the claim of a pull and returns the pull's result. Before is the engine's image that had
// the name before, and pulled the error of the request to the engine.
func (a *Images) endPull(c *fleet.Call, claim ledger.Claim, before string, pulled error) error {
	ctx, cancel := publishing(c.Context())
	defer cancel()
	now, err := a.engineImageOf(ctx, claim.Name)
	if err == nil && now == before && pulled != nil && !fromEngine(pulled) && clock.Sleep(ctx, lateTag) {
		now, err = a.engineImageOf(ctx, claim.Name)
	}
	if err == nil && (now == "" || now == before && pulled != nil) {
		a.giveUp(ctx, claim)
		return cmp.Or(pulled, error(ledger.NoImage(claim.Name)))
	}
	if err == nil {
		err = a.Cfg.Images.NameImage(ctx, claim.Claim, ledger.Image{ID: now, Name: claim.Name, Owner: claim.Owner, Registry: true})
	}
	switch {
	case err == nil:
		a.notePublic(ctx, c, claim.Name, a.Cfg.ClusterImage(ctx, now))
	case ledger.RefusalIn(err) != nil && a.untagHere(ctx, claim.Name, now) == nil:
		a.giveUp(ctx, claim)
	default:
		a.Cfg.Images.DoubtClaim(claim.Claim)
		if errors.Is(err, context.DeadlineExceeded) {
			return pulled // the claim keeps the name until the node has recorded it
		}
	}
	return cmp.Or(pulled, err)
}

// untagHere removes a pulled name that the cluster has refused from this node's engine. Own is the engine's ID of
// the pulled image: the name stays if a build has given it to another one since.
func (a *Images) untagHere(ctx context.Context, name, own string) error {
	if now, err := a.engineImageOf(ctx, name); err != nil || now != own {
		return err
	}
	if _, err := a.Cfg.Engine.RemoveImage(ctx, name, false); !engine.IsNotFound(err) {
		return err
	}
	return nil
}

// pullAll lets this node's engine pull all tags of a repository. Their names are not known before, so it claims
// each free one when the engine begins with it. The engine does not wait for that: until the end, the node
// publishes no new name of the repository. The cluster gets names that it has already like those of built images.
func (a *Images) pullAll(w http.ResponseWriter, c *fleet.Call, repo named.Named) error {
	owner := a.Who(c).Name
	err := a.awaitEngine(c.Context(), a.Cfg.Self)
	if err == nil {
		err = a.openBuild(c.Context(), owner)
	}
	if err != nil {
		return err
	}
	defer a.closeBuild(c.Context(), owner)
	defer a.Cfg.Images.WithholdNames(named.FamiliarName(repo))()
	out := &wire.Messages{W: w}
	before, _, err := a.namesHere(c.Context())
	if err == nil {
		err = a.pullTags(c, repo, out)
		err = cmp.Or(err, a.claimMissed(c, repo, before, err))
	}
	if err != nil {
		out.Fail(err)
	}
	return nil
}

// pullTags passes on a pull of all tags, and claims those that the engine announces.
func (a *Images) pullTags(c *fleet.Call, repo named.Named, out *wire.Messages) error {
	var open *ledger.Claim // of the tag that the engine is pulling
	var failed []error
	end := func(pulled error) {
		if open != nil {
			pulled, open = a.endPull(c, *open, "", pulled), nil
		}
		failed = append(failed, pulled)
	}
	end(a.relay(c, c.URL.Query(), http.NoBody, out, func(m jsonmessage.JSONMessage) bool {
		if ref, err := named.WithTag(repo, m.ID); err == nil && strings.HasPrefix(m.Status, "Pulling from ") {
			claim, _, err := a.claim(c, ledger.Claim{Name: named.FamiliarString(ref), Node: a.Cfg.Self})
			if end(nil); err == nil {
				open = &claim
			}
		}
		return false
	}))
	return cmp.Or(failed...)
}

// claimMissed gives the caller the new tags of the repository that have got no claim: it has failed, or the pull
// has broken off before their announcement was read. Before has the engine's names before the pull, and pulled
// is its error.
func (a *Images) claimMissed(c *fleet.Call, repo named.Named, before map[string]string, pulled error) error {
	ctx, cancel := publishing(c.Context())
	defer cancel()
	if pulled != nil && !fromEngine(pulled) {
		clock.Sleep(ctx, lateTag)
	}
	if pulled != nil { // an engine has no event for the tags that it got before the failure
		a.Cfg.Engine.DoubtImages()
	}
	now, _, failed := a.namesHere(ctx)
	detached := *c
	detached.Request = c.WithContext(ctx)
	for name, id := range now {
		known := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Image(name) != nil })
		if known || id == before[name] || name[:strings.LastIndexByte(name, ':')] != named.FamiliarName(repo) {
			continue
		}
		claim, _, err := a.claim(&detached, ledger.Claim{Name: name, Node: a.Cfg.Self})
		if err == nil {
			err = a.endPull(&detached, claim, "", nil)
		}
		failed = cmp.Or(failed, ledger.ExceptRefusal(err))
	}
	return failed
}

// maxClaimedBases is how many bases of one build are claimed.
const maxClaimedBases = 16

// claimBases claims the names of the bases that a node's classic builder is about to pull, so that they are
// not published for all users while the build runs. Targets are the names of the build itself. The caller
// must call end after the build. BuildKit gives its bases no names.
func (a *Images) claimBases(c *fleet.Call, node string, bases, targets []string) (end func()) {
	var claims []ledger.Claim
	find := func(name string) *ledger.Image {
		return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	}
	if c.URL.Query().Get("version") == "2" {
		bases = nil
	}
	for _, ref := range bases {
		name, ok := ledger.ImageName(ref)
		if !ok || slices.Contains(targets, name) || find(name) != nil || len(claims) == maxClaimedBases {
			continue
		}
		_, err := a.imageOn(c.Context(), node, name)
		if refusal, ok := errors.AsType[*wire.StatusError](err); !ok || refusal.Status != http.StatusNotFound {
			continue
		}
		if claim, _, err := a.claim(c, ledger.Claim{Name: name, Node: node}); err == nil {
			claims = append(claims, claim)
		}
	}
	if node != a.Cfg.Self {
		return func() { a.endClaimsOn(c.Context(), node, claims) }
	}
	return func() {
		for _, claim := range claims {
			if i := find(claim.Name); i == nil || i.Claim == claim.Claim {
				_ = a.endPull(c, claim, "", c.Context().Err()) // the builder has reported a base that it did not get
			} else if i.ID != "" && i.Owner == claim.Owner { // the node has fulfilled the claim during the build
				a.notePublic(context.WithoutCancel(c.Context()), c, claim.Name, i.ID)
			}
		}
	}
}

// endClaimsOn lets another node fulfil those of the claims whose names its engine has, and releases the others.
// A node that does not answer does both later.
func (a *Images) endClaimsOn(ctx context.Context, node string, claims []ledger.Claim) {
	if len(claims) == 0 {
		return
	}
	detached := context.WithoutCancel(ctx)
	if ctx.Err() != nil {
		clock.Sleep(detached, lateTag)
	}
	if a.SettleOn(detached, node) {
		for _, claim := range claims {
			a.giveUp(ctx, claim) // has no effect on a fulfilled one
		}
	}
}

// pullDigest lets this node's engine pull an image by its digest.
func (a *Images) pullDigest(w http.ResponseWriter, c *fleet.Call, ref named.Canonical) error {
	out, digested := &wire.Messages{W: w}, named.FamiliarString(ref)
	err := a.awaitEngine(c.Context(), a.Cfg.Self)
	if err == nil {
		err = a.relay(c, c.URL.Query(), http.NoBody, out, nil)
	}
	if err == nil {
		err = a.record(c.Context(), a.Cfg.Self, digested, ledger.RecordImage{User: c.Caller.Name, Public: a.needsNoLogin(c.Context(), c, digested)})
	}
	if err != nil {
		out.Fail(err)
	}
	return nil
}
