package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// Commit makes an image of a container of this node. The name, owner, claim and index of i are those
// of a claim. Without one the image gets no name. Version, query and body are the request for the
// engine; a name in the query is ignored.
//
// When it returns status 201, the image is here
// and, if there is a claim, has its name in the cluster. The ID in the reply is the cluster's. If
// the engine refuses, the claim is given up. The work continues if ctx ends, and a later call with
// the same claim gets its outcome.
//
// The engine tags the image when it makes it. So after a crash, the image of a claim was made if
// its tag is here, and was not made if it is missing: see PlanNames.
func (n *Images) Commit(ctx context.Context, i ledger.Image, version, query string, body []byte) (status int, reply []byte, err error) {
	commit := func() (int, []byte, error) { return n.commit(i, version, query, body) }
	return n.Share(ctx, n.committing, i.Claim, commit, nil)
}

func (n *Images) commit(c ledger.Image, version, query string, body []byte) (status int, reply []byte, err error) {
	asked, err := url.ParseQuery(query)
	if err != nil {
		n.unclaim(c.Claim)
		return 0, nil, &ledger.Refusal{Code: ledger.Invalid, Message: "read the request to commit: " + err.Error()}
	}
	made, plan, err := n.prepareCommit(asked, body, false)
	if err != nil {
		n.unclaim(c.Claim)
		return 0, nil, err
	}
	if err := n.checkClaim(c); err != nil {
		return 0, nil, err
	}
	if err := n.nameFreeHere(n.Life, c.Name); err != nil {
		n.unclaim(c.Claim)
		return 0, nil, err
	}
	// A crash before this leaves a claim without a tag: see openClaims.
	n.Cfg.Crash.At(crash.CommitBegun)
	status, reply, err = n.makeImage(made, plan, version, nameIn(asked, c), "")
	if err == nil && status >= host.StatusFailed && engine.LacksSpace(string(reply)) {
		status, reply, err = n.failCommit(errors.New(`its disk is too full for the image: see "ddocker system df --by item", or "ddocker move" the container`))
	}
	switch {
	case err != nil:
		n.doubt(c.Claim)
		return 0, nil, fmt.Errorf("commit on %s: its Docker Engine did not answer, see \"ddocker images\" for the outcome: %w", n.Cfg.Name, err)
	case status == host.StatusCreated:
		n.Cfg.Crash.At(crash.CommitMade)
		return n.committed(c, reply)
	case status >= host.StatusFailed && n.mayHave(c.Name):
		n.doubt(c.Claim)
		n.Kick()
		return status, reply, nil
	}
	n.Cfg.Crash.At(crash.CommitRefused)
	n.unclaim(c.Claim)
	n.Cfg.Crash.At(crash.CommitUnclaimed)
	return status, reply, nil
}

// nameIn returns the query of a commit with the claimed name in it and no other.
func nameIn(query url.Values, c ledger.Image) url.Values {
	query.Del("repo")
	query.Del("tag")
	if c.Claim != "" {
		query.Set("repo", Repository(c.Name))
		query.Set("tag", strings.TrimPrefix(c.Name, Repository(c.Name)+":"))
	}
	return query
}

// checkClaim checks that the name is still reserved for the commit.
func (n *Images) checkClaim(c ledger.Image) error {
	if c.Claim == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	if err := n.Cfg.Log.Wait(ctx, c.Index); err != nil {
		return fmt.Errorf("wait for the claim of image %s: %w", c.Name, err)
	}
	i := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(c.Name) })
	if i == nil || i.Claim != c.Claim {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"the name %s is no longer reserved for this request: see \"ddocker images\" for the image that has it", c.Name)}
	}
	return nil
}

// nameFreeHere refuses a name that means another image to this engine than those with the IDs. A
// user may have given it with plain docker, and the cluster may not know it yet. A name that must
// be removed here counts as free.
func (n *Images) nameFreeHere(ctx context.Context, name string, ids ...string) error {
	if name == "" {
		return nil
	}
	own, _, _, err := n.Cfg.Engine.ImageLayers(ctx, name)
	if engine.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for image %s on host %s: %w", name, n.Cfg.Name, err)
	}
	means, err := n.Identify(ctx, own)
	if err != nil {
		means = own
	}
	free := slices.Contains(ids, means)
	n.Cfg.Log.View(func(l *ledger.Ledger) { free = free || l.Removing(n.Cfg.ID, name, means) })
	if free {
		return nil
	}
	n.Kick() // the reconciliation publishes it
	return ledger.Refuse(ledger.Conflict, ledger.Sentencef(
		"image %s already exists on host %s, as %s: choose another name, or see \"ddocker images\"", name, n.Cfg.Name, ledger.NameUnowned(ledger.Short(means), ledger.AnotherImage)))
}

// mayHave reports whether the engine has the name, or does not say.
func (n *Images) mayHave(name string) bool {
	if name == "" {
		return false
	}
	_, _, _, err := n.Cfg.Engine.ImageLayers(n.Life, name)
	return !engine.IsNotFound(err)
}

// committed records the new image in the ledger before the client hears of it. Without a quorum,
// the claim keeps the name reserved, and Reconcile names the image later. If the claim was given up
// in the meantime, committed removes the image. No client has heard of it yet.
func (n *Images) committed(c ledger.Image, reply []byte) (int, []byte, error) {
	var made struct{ ID string }
	if err := json.Unmarshal(reply, &made); err != nil {
		n.doubt(c.Claim)
		return 0, nil, fmt.Errorf("commit on %s: read the engine's reply: %w", n.Cfg.Name, err)
	}
	id, _, err := n.clusterImage(n.Life, made.ID)
	if err == nil {
		err = n.record(c, id)
	}
	if refusal, ok := errors.AsType[*ledger.Refusal](err); ok {
		n.undo(c.Name, made.ID, id)
		return 0, nil, refusal
	}
	if err != nil {
		n.Log.Warn("image created but not recorded in the cluster yet", "name", c.Name, "image", ledger.Short(made.ID), "err", err)
		n.doubt(c.Claim)
		n.Kick()
	}
	n.replacePartial(n.Life, made.ID, c.Name)
	if id == "" {
		id = made.ID
	}
	reply, err = json.Marshal(map[string]string{"Id": id})
	return host.StatusCreated, reply, err
}

// record records a committed image in the ledger.
func (n *Images) record(c ledger.Image, id string) error {
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	if c.Claim == "" {
		return n.Refresh(ctx)
	}
	i := ledger.Image{Name: c.Name, ID: id, Owner: c.Owner, Node: n.Cfg.ID, Layers: n.layers(ctx, id)}
	if _, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i, Claim: c.Claim}}); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.CommitNamed)
	n.noteNamed()
	return nil
}

// undo removes an image that was made but could not be named. Own is the engine's ID, id the
// cluster's.
func (n *Images) undo(name, own, id string) {
	var err error
	if name == "" {
		_, err = n.drop(n.Life, own, id)
	} else {
		_, err = n.untag(n.Life, name, id, false)
	}
	if err != nil && !engine.IsNotFound(err) {
		n.Log.Warn("could not remove an image that got no name", "name", name, "image", ledger.Short(own), "err", err)
	}
}

// unclaim gives up a claim. If that fails, Reconcile does it later.
func (n *Images) unclaim(claim string) {
	if claim == "" {
		return
	}
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Unclaim: &ledger.Unclaim{Claim: claim}})
	if ledger.ExceptRefusal(err) != nil {
		n.Log.Warn("reserved name of an image not released yet", "claim", claim, "err", err)
		n.doubt(claim)
	}
}

// MoveName records in the cluster a name that this engine has already given to an image, as builds
// and pulls do. If another image has the name, and belongs to the same owner or to nobody, it loses
// it. Otherwise a *ledger.Refusal says whose it is. Of i, only Name, ID (the engine's or the
// cluster's), Owner and Registry are used.
func (n *Images) MoveName(ctx context.Context, i ledger.Image) error {
	if err := n.moveName(ctx, i); err != nil {
		return err
	}
	if i.Registry {
		n.replacePartial(ctx, i.ID, i.Name)
	} else {
		n.completeName(ctx, i.Name)
	}
	return nil
}

func (n *Images) moveName(ctx context.Context, i ledger.Image) error {
	_, err := n.outline(ctx, &i)
	if err != nil {
		return err
	}
	if err := n.Naming.Acquire(ctx); err != nil {
		return err
	}
	defer n.Naming.Release()
	if err := n.nameFreeHere(ctx, i.Name, i.ID); err != nil {
		return err // it was built again in the meantime
	}
	was := ""
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if old := l.Image(i.Name); old != nil {
			was = old.ID
		}
	})
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i, Was: was}})
	if err != nil {
		return fmt.Errorf("name image %s: %w", i.Name, err)
	}
	n.noteNamed()
	return n.Cfg.Log.Wait(ctx, index)
}

// outline completes i for the ledger: it sets the cluster's ID, the node and the layers. The image
// must be on this engine. outline returns the engine's ID.
func (n *Images) outline(ctx context.Context, i *ledger.Image) (own string, err error) {
	n.additions.Add(1) // the engine's event may still be on its way
	if i.ID, own, err = n.clusterImage(ctx, i.ID); err == nil {
		i.Node, i.Layers = n.Cfg.ID, n.layers(ctx, i.ID)
	}
	return own, err
}

// NameImage gives an image of this engine a name in the cluster. It uses the same fields of i as
// MoveName. If claim is empty, the name is taken from the image that had it, provided that it is
// the owner's.
//
// The ledger gets the name first. If the agent crashes before the engine has it too, Reconcile adds
// it there. A *ledger.Refusal says who has the name, or that there is no such image.
func (n *Images) NameImage(ctx context.Context, claim string, i ledger.Image) error {
	if err := n.nameImage(ctx, claim, i); err != nil {
		return err
	}
	if i.Registry {
		n.replacePartial(ctx, i.ID, i.Name)
	}
	return nil
}

func (n *Images) nameImage(ctx context.Context, claim string, i ledger.Image) error {
	id := i.ID
	own, err := n.outline(ctx, &i)
	if err == nil && !i.Registry {
		own, err = n.requireWhole(ctx, own, i)
	}
	if err != nil {
		return err
	}
	// Naming is held until the engine has the name. Otherwise a removal in the meantime would have
	// no effect here, and the name would be published again.
	if err := n.Naming.Acquire(ctx); err != nil {
		return err
	}
	defer n.Naming.Release()
	was := ""
	if claim == "" {
		if err := n.Cfg.Log.Read(ctx); err != nil {
			return err
		}
		n.Cfg.Log.View(func(l *ledger.Ledger) { was = l.ReplacedImage(i.Name, i.Owner) })
	}
	if err := n.nameFreeHere(ctx, i.Name, i.ID, was); err != nil {
		return err
	}
	if was == i.ID {
		was = "" // naming it again would change its owner
	}
	_, _, err = n.Cfg.Log.Propose(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i, Claim: claim, Was: was}})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return refusal
	}
	if err != nil {
		return fmt.Errorf("name image %s: %w", i.Name, err)
	}
	n.noteNamed()
	switch err := n.Cfg.Engine.TagImage(ctx, own, i.Name); {
	case engine.IsNotFound(err):
		n.Kick()
		return &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf("No such image on host %s: %s", n.Cfg.Name, id)}
	case err != nil:
		n.Log.Warn("image has its name in the cluster, but not yet on this host", "name", i.Name, "err", err)
		n.Kick()
	}
	return nil
}
