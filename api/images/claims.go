package images

import (
	"context"
	"errors"
	"fmt"
	"time"

	named "github.com/distribution/reference"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/trust/identity"
)

// claim reserves a name for an image that a node is about to make, and returns the claim's index in
// the log. If the name is taken, the error is a *ledger.Refusal.
func (a *Images) claim(c *fleet.Call, claim ledger.Claim) (_ ledger.Claim, index uint64, err error) {
	claim.Claim, claim.Owner = identity.NewID(), a.Who(c).Name
	index, err = a.Decide(c.Context(), ledger.Command{Claim: &claim})
	var refusal *ledger.Refusal
	if err != nil && !errors.As(err, &refusal) {
		a.giveUp(c.Context(), claim) // the claim may have been decided all the same
	}
	return claim, index, a.explainTaken(c, claim.Name, err)
}

// giveName gives the name to an existing image. Was is the image that has the name now and loses
// it, or "". It must belong to the caller or to nobody.
func (a *Images) giveName(c *fleet.Call, name, id, was string) error {
	_, err := a.Decide(c.Context(), ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: name, ID: id, Owner: a.Who(c).Name}, Was: was}})
	return err
}

// imageToReplace returns the owner's image that has the name now, and loses it if the owner gives
// the name to another image. It returns "" if there is none.
func (a *Images) imageToReplace(name, owner string) string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.ReplacedImage(name, owner) })
}

// claimed returns the image with the name if it is still being made, or nil.
func (a *Images) claimed(name string) (i *ledger.Image) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if i = l.Image(name); i != nil && i.ID != "" {
			i = nil
		}
	})
	return i
}

// explainTaken returns err. If err says that a name is taken by an image that a dead host was
// making, it returns a refusal that also says how to free the name. Of an image that the caller may
// not see it tells nothing else.
func (a *Images) explainTaken(c *fleet.Call, name string, err error) error {
	var refusal *ledger.Refusal
	if errors.As(err, &refusal) && refusal.Code == ledger.Conflict && !a.seesImage(c, name) {
		return takenByStranger(name)
	}
	if i := a.claimed(name); i != nil && a.Gone(i.Node) && errors.As(err, &refusal) && refusal.Code == ledger.Conflict {
		return a.abandoned(i)
	}

	i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	if errors.As(err, &refusal) && refusal.Code == ledger.Conflict && i != nil && i.ID != "" && i.Owner != "" {
		return a.ExplainConflict(c, refusal, i.Owner)
	}
	return err
}

// takenByStranger returns the refusal of a name whose image the caller may not see.
func takenByStranger(name string) error {
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("the name of image %s is taken by a user whose images you cannot see: ask an admin to free the name", name)}
}

// abandoned returns the refusal of a name whose image was being made on a host that does not answer.
func (a *Images) abandoned(i *ledger.Image) *ledger.Refusal {
	remedy := ""
	if a.Gone(i.Node) {
		remedy = fmt.Sprintf(`, choose another name, or free the name with "ddocker rmi -f %s"`, i.Name)
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`image %s was being made on host %s, which does not answer: see "ddocker nodes"%s`, i.Name, a.Hosts.Name(i.Node), remedy)}
}

// freeClaim releases the claim on a name if the host that was making the image is dead and force is
// set. Otherwise it returns a refusal. It returns the released name, or "" and no error if no image
// with that name is being made.
func (a *Images) freeClaim(ctx context.Context, ref string, force bool) (freed string, err error) {
	name, ok := ledger.ImageName(ref)
	if !ok || a.claimed(name) == nil {
		return "", nil
	}
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return "", err
	}
	i := a.claimed(name)
	switch {
	case i == nil:
		return "", nil
	case !a.Gone(i.Node):
		return "", &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"image %s is being made on host %s: wait until it is done", name, a.Hosts.Name(i.Node))}
	case !force:
		return "", a.abandoned(i)
	}
	_, err = a.Decide(ctx, ledger.Command{Unclaim: &ledger.Unclaim{Claim: i.Claim}})
	return name, err
}

// fulfil gives the claimed name to an image of this engine. If made is an error, the image could not
// be made, and fulfil releases the claim.
func (a *Images) fulfil(ctx context.Context, claim ledger.Claim, i ledger.Image, made error) error {
	ctx, cancel := publishing(ctx)
	defer cancel()
	if made == nil {
		i.Name, i.Owner = claim.Name, claim.Owner
		made = a.Cfg.Images.NameImage(ctx, claim.Claim, i)
	}
	if made != nil {
		a.giveUp(ctx, claim)
	}
	return made
}

// giveUp releases a claim, if there is one. If that fails, the claim's node does it later.
func (a *Images) giveUp(ctx context.Context, claim ledger.Claim) {
	if claim.Claim == "" {
		return
	}
	ctx, cancel := publishing(ctx)
	defer cancel()
	_, _, err := a.Cfg.Log.Propose(ctx, ledger.Command{Unclaim: &ledger.Unclaim{Claim: claim.Claim}})
	if err := ledger.ExceptRefusal(err); err != nil {
		a.Log.Warn("cannot release the claim on an image name yet", "name", claim.Name, "err", err)
	}
}

// claimPatience is how long a pull waits for a claim on its name. A commit is soon done, unless its
// host never got the request. A pull or import may take long, and its node releases the claim at
// the end.
func claimPatience(i *ledger.Image) time.Duration {
	if i.Commit {
		return 2 * time.Minute
	}
	return time.Hour
}

// awaitClaim waits until the image with the name is made or its claim is released. It returns a
// refusal if the claim's host is dead or the claim lasts too long.
func (a *Images) awaitClaim(ctx context.Context, ref named.NamedTagged, out *wire.Messages) error {
	name := named.FamiliarString(ref)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var claim string
	var since time.Time
	for first := true; ; first = false {
		i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
		if i != nil && i.Claim != claim {
			claim, since = i.Claim, time.Now()
		}
		switch {
		case i == nil || i.ID != "":
			return nil
		case a.awaitEngine(ctx, i.Node) != nil:
			return a.abandoned(i)
		case time.Since(since) >= claimPatience(i):
			return a.claimStays(i)
		case first:
			out.Status(ref.Tag(), "Waiting for host %s, which is making the image", a.Hosts.Name(i.Node))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// claimStays returns the refusal of a pull that has waited too long for a claim.
func (a *Images) claimStays(i *ledger.Image) error {
	who := ledger.NameUser(i.Owner)
	if i.Owner == "" {
		who = ledger.Phrase{Words: "another user"}
	}
	return ledger.Refuse(ledger.Conflict, ledger.Sentencef("image %s is still being made by %s on host %s after %s: try again later",
		i.Name, who, a.Hosts.Name(i.Node), claimPatience(i)))
}
