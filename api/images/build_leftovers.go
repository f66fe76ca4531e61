package images

import (
	"context"
	"encoding/json"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The ledger knows the owners of names only, but builds leave images without names: the stages, the last step before a failure,
// and the image whose name a later build has taken. The node notes whose builds have made them, so that this user can remove them.

// noteBuilt notes the engine's new images as made by the open builds. Before and now have the engine's own IDs. If several users
// are building, nobody can tell whose an image is.
func (a *Images) noteBuilt(ctx context.Context, owners []string, before, now map[string][]string) {
	if len(owners) != 1 {
		return
	}

	built := local.BuiltImages{}
	for own := range now {
		if _, isOld := before[own]; isOld {
			continue
		}
		if id := a.Cfg.ClusterImage(ctx, own); a.mayBeBuiltBy(ctx, owners[0], id) {
			built[id] = local.BuiltImage{User: owners[0], EngineID: own}
		}
	}
	if len(built) == 0 {
		return
	}

	err := a.Local.NoteBuilt(built, func(id string, i local.BuiltImage) bool {
		_, isHere := now[i.EngineID]
		return !isHere && len(a.Holders(id)) == 0
	})
	if err != nil {
		a.Log.Warn("cannot note whose build has made images", "err", err)
	}
}

// recordResult makes the caller an owner of the image that a build on the node has reported. That is certain also beside another
// user's build. The result of a Dockerfile with only a FROM is its base, which keeps its owners.
func (a *Images) recordResult(ctx context.Context, c *fleet.Call, node, reported string) error {
	id, err := a.imageOn(ctx, node, reported)
	if wire.IsEngineError(err) { // it was only pushed, or went to the client
		return nil
	}
	if err != nil {
		return err
	}

	isRead := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.ImageContents(id, c.Caller.Name).IsReadBy(c.Caller.Name, ledger.Member)
	})
	if isRead {
		return nil
	}
	return a.recordImage(ctx, node, reported, c.Caller.Name)
}

// noteBuilders notes who has builds open. Call it before BuildKit adds to its cache, and when a build has ended.
func (a *Images) noteBuilders() {
	err := a.Local.NoteBuilders(func() []string {
		a.Builds.mu.Lock()
		defer a.Builds.mu.Unlock()
		return slices.Compact(slices.Sorted(slices.Values(a.Builds.Owners)))
	})
	if err != nil {
		a.Log.Warn("cannot note who is building", "err", err)
	}
}

// beginLoad keeps the images of a load or an import from counting as a build's, until end is called.
func (b *Builds) beginLoad() (end func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.loads++

	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.loads, b.hasLoaded = b.loads-1, true
	}
}

// mayBeBuiltBy rules out what else arrives during a build: a pull, a copy from another host, and what another user makes.
func (a *Images) mayBeBuiltBy(ctx context.Context, user, id string) bool {
	isOthers := func(owner string) bool { return owner != "" && owner != user }
	hasOtherSource := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.ImageNames(id), func(name string) bool {
			i := l.Image(name)
			return i.Registry || i.Node != a.Cfg.Self || isOthers(i.Owner)
		})
	})
	if hasOtherSource {
		return false
	}

	facts, err := a.readFacts(ctx, a.Cfg.Self, id) // a commit has the labels of its container
	return err == nil && !isOthers(facts.Config.Labels[protocol.LabelOwner])
}

// findBuilders returns the users whose builds have made images, by ID. It asks all hosts, because copies outlive the original.
func (a *Images) findBuilders(ctx context.Context) map[string]string {
	_ = a.publishBuilt(ctx, fleet.Patience) // a client learns of a failure before its build is closed

	users := map[string]string{}
	for _, built := range a.askBuilt(ctx) {
		for id, i := range built.Images {
			users[id] = i.User
		}
	}
	return users
}

// askBuilt returns the hosts' notes by their IDs. What builds have left on a silent host has no owner.
func (a *Images) askBuilt(ctx context.Context) map[string]local.Built {
	all := map[string]local.Built{}
	for _, one := range a.Hosts.Each(ctx, local.PathBuilt, nil) {
		var built local.Built
		if one.Err == nil && json.Unmarshal(one.Body, &built) == nil {
			all[one.ID] = built
		}
	}
	return all
}

// listBuilders returns the owners of an image without a name: the user whose build has made it, or nobody.
func (a *Images) listBuilders(ctx context.Context, ref string) []string {
	found, err := a.FindImage(ctx, ref)
	if err != nil {
		return nil
	}

	if user := a.findBuilders(ctx)[found.ID]; user != "" {
		return []string{user}
	}
	return nil
}

// withoutStepContainers makes the classic builder remove the container of each step, also of one that fails. Such a container has
// no owner, so it is kept only for an administrator.
func (a *Images) withoutStepContainers(c *fleet.Call) *fleet.Call {
	if a.Who(c).Admin() {
		return c
	}

	query := c.URL.Query()
	query.Set("forcerm", "1")
	return c.WithQuery(query)
}
