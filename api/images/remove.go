package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// removeTimeout bounds the removal of an image from one host.
const removeTimeout = 2 * time.Minute

// maxManifests is how many manifests of one image are removed from a host at a time. To an engine with
// containerd's store each is an image, and a request by the cluster's ID removes one.
const maxManifests = 8

// removeImage removes a name from an image on all hosts, or an image with all its names. Hosts that do
// not answer do the same when they are back.
func (a *Images) removeImage(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	force := wire.ParseBool(query.Get("force"))
	if query.Has("platforms") {
		return wire.Invalid("an image can only be removed from the cluster for all platforms at once: leave out --platform")
	}
	if freed, err := a.freeClaim(c.Context(), c.Ref, force); freed != "" || err != nil {
		return answerSteps(w, fleet.Steps{{Untagged: freed}}, err)
	}
	if members := a.findArchivedCode(c.Ref); len(members) > 0 {
		return a.answerForArchived(w, c.Ref, members[0], force)
	}

	found, err := a.findToRemove(c.Context(), c.Ref)
	if err != nil {
		return err
	}
	var done fleet.Steps
	name, _, local := ledger.CutHost(c.Ref)
	switch {
	case found.Name != "" && found.Node == "":
		err = a.unname(c, found.ID, []string{found.Name}, force, &done)
	case local:
		err = a.removeLocal(c, found, name, &done)
	case strings.Contains(c.Ref, "@"): // the cluster has no names with digests
		err = a.removeCopies(c, found, c.Ref, &done)
	default:
		err = a.removeByID(c, found, force, &done)
	}
	return answerSteps(w, done, err)
}

// answerForArchived answers as for an image that is in use, because archived code goes only with its members. It does not load
// the code, or "rmi $(ddocker images -q)" would load that of all jobs.
func (a *Images) answerForArchived(w http.ResponseWriter, ref string, member *ledger.Placement, force bool) error {
	if force {
		return answerSteps(w, fleet.Steps{{Untagged: member.Image}}, nil)
	}

	user := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.Phrase { return l.NameImageUser(member.ImageID) })
	if ledger.IsCodeName(ref) {
		return ledger.RefuseUsedName(ref, member.ImageID, user)
	}
	return refuseUsed(member.ImageID, user)
}

// findToRemove is FindPublished, but needs a quorum for a name that this replica does not know. The
// replica may be behind, and removing one host's copy would leave the name in the cluster.
func (a *Images) findToRemove(ctx context.Context, ref string) (ledger.FoundImage, error) {
	found, err := a.FindPublished(ctx, ref)
	byID := strings.HasPrefix(found.ID, "sha256:"+strings.TrimPrefix(ref, "sha256:"))
	if err != nil || found.Name != "" || byID || strings.Contains(ref, "@") {
		return found, err
	}
	err = a.Cfg.Log.Read(ctx)
	if known, refusal := a.imageInLedger(ref); refusal == nil {
		found = known
	}
	return found, err
}

// answerSteps answers with what was removed, or with the error.
func answerSteps(w http.ResponseWriter, done fleet.Steps, err error) error {
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, done)
	return nil
}

// unname removes names from an image, in the ledger and then on the hosts that answer. It proposes
// nothing without a quorum: a leader that is cut off would keep the command in its log, and might
// carry it out after the client got an error.
func (a *Images) unname(c *fleet.Call, id string, names []string, force bool, done *fleet.Steps) error {
	ctx := c.Context()
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	on := a.Holders(id)
	var index uint64
	for _, name := range names {
		var err error
		if index, err = a.removeName(c, ledger.Unname{Name: name, ID: id, Force: force}); err != nil {
			return err
		}
		done.Add(engine.RemovedImage{Untagged: name})
	}
	removed := a.Settle(ctx, on, index)
	for _, node := range on {
		done.Add(removed[node]...)
	}
	return nil
}

// removeByID removes an image with all its names. Like docker, it needs force if the image has more
// than one name or is in use.
func (a *Images) removeByID(c *fleet.Call, found ledger.FoundImage, force bool, done *fleet.Steps) error {
	var names []string
	var user ledger.Phrase
	a.Cfg.Log.View(func(l *ledger.Ledger) { names, user = l.ImageNames(found.ID), l.NameImageUser(found.ID) })
	used, id := user.Words != "", ledger.Short(found.ID)
	switch {
	case used && !force:
		return refuseUsed(found.ID, user)
	case len(names) > 1 && !force:
		return &ledger.Refusal{Code: ledger.Conflict, Message: "conflict: unable to delete " + id + " (must be forced) - image is referenced in multiple repositories"}
	}
	if len(names) > 0 {
		if err := a.unname(c, found.ID, names, force, done); err != nil || used {
			return err // an image in use stays, without names
		}
	}
	err := a.removeCopies(c, found, found.ID, done)
	if len(names) > 0 && !wire.IsEngineError(err) {
		return nil // the image was removed with its names, or will be when its hosts are back
	}
	return err
}

func refuseUsed(id string, user ledger.Phrase) error {
	return ledger.Refuse(ledger.Conflict, ledger.Sentencef("conflict: unable to delete %s (must be forced) - image is being used by %s", ledger.Short(id), user))
}

// removeCopies removes the image that ref means from every host that has it and answers.
func (a *Images) removeCopies(c *fleet.Call, found ledger.FoundImage, ref string, done *fleet.Steps) error {
	list, err := a.Copies(c.Context(), found, c.Ref)
	if err != nil {
		return err
	}
	err = ledger.NoImage(c.Ref) // unless at least one host still had it
	for _, one := range list {
		removed := a.removeFrom(c.Context(), one.Host, ref, c.URL.Query(), done)
		var refused *wire.StatusError
		switch {
		case removed == nil:
			err = nil
		case errors.As(removed, &refused) && refused.Status == http.StatusNotFound:
		default:
			return removed
		}
	}
	return err
}

// removeLocal removes the image that has the name on one host. If the cluster has the image too, this
// removes only the host's copy, and never the last copy that can be reached.
func (a *Images) removeLocal(c *fleet.Call, found ledger.FoundImage, name string, done *fleet.Steps) error {
	on := fleet.Host{ID: found.Node, Name: a.Hosts.Name(found.Node)}
	var holders []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if i := l.Image(found.Name); i != nil && i.ID == found.ID {
			holders = l.ImageHolders(found.ID)
		}
	})
	if holders == nil {
		return a.removeFrom(c.Context(), on, name, c.URL.Query(), done)
	}
	if !slices.ContainsFunc(holders, func(id string) bool {
		return id != on.ID && a.Hosts.Answers(id) && a.HasImage(c.Context(), id, found.ID)
	}) {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"conflict: host %s has the only copy of image %s that can be reached: to remove it from the cluster, use \"ddocker rmi %s\"", on.Name, found.Name, found.Name)}
	}
	return a.removeFrom(c.Context(), on, found.ID, c.URL.Query(), done)
}

// removeFrom removes an image from one host.
func (a *Images) removeFrom(ctx context.Context, on fleet.Host, ref string, query url.Values, done *fleet.Steps) error {
	if !a.Hosts.Answers(on.ID) {
		return fmt.Errorf("image %s is on host %s, which does not answer: see \"ddocker nodes\"", ref, a.Hosts.Name(on.ID))
	}
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	body, err := a.Hosts.Do(ctx, http.MethodDelete, on.ID, "/images/"+ref, query)
	var refused *wire.StatusError
	switch {
	case errors.As(err, &refused):
		return &wire.StatusError{Status: refused.Status, Message: fmt.Sprintf("host %s: %s", a.Hosts.Name(on.ID), refused.Message)}
	case err != nil:
		return fmt.Errorf("host %s does not answer: %w", a.Hosts.Name(on.ID), err)
	}
	var removed []engine.RemovedImage
	if err := json.Unmarshal(body, &removed); err != nil {
		return fmt.Errorf("host %s: read what was removed: %w", a.Hosts.Name(on.ID), err)
	}
	done.Add(removed...)
	for range maxManifests - 1 {
		if !wire.ImageID.MatchString(ref) {
			break
		}
		if _, err := a.Hosts.Do(ctx, http.MethodDelete, on.ID, "/images/"+ref, query); err != nil {
			break
		}
	}
	a.Settle(ctx, []string{on.ID}, 0) // so that the ledger knows at once
	return nil
}

// removeName takes a name out of the ledger, with a notice if it is another user's.
func (a *Images) removeName(c *fleet.Call, unname ledger.Unname) (index uint64, err error) {
	return a.Decide(c.Context(), ledger.Command{Unname: &unname, Impacts: plans.Impacts(c.Caller.Name, a.describeRemoval(unname.ID, unname.Name))})
}

func (a *Images) planRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	found, err := a.findToRemove(c.Context(), c.Ref)
	if err != nil {
		return plan, err
	}

	names := []string{found.Name}
	if found.Name == "" {
		names = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImageNames(found.ID) })
	}
	if len(names) == 0 {
		names = []string{ledger.Short(found.ID)}
	}
	for _, name := range names {
		plan.Add(a.describeRemoval(found.ID, name))
	}
	return plan, nil
}

func (a *Images) describeRemoval(id, name string) protocol.Effect {
	e := protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemImage, ID: name, Name: name}
	for _, node := range a.Holders(id) {
		e.Hosts = append(e.Hosts, a.Hosts.Name(node))
	}
	if image := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) }); image != nil {
		e.Owner = image.Owner
	}
	return e
}
