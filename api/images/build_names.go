package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// An engine gives a name to whoever builds it, and may then delete the image that had it. So a build starts only when all its
// names are its user's in the ledger: those that were free are claimed until it ends.

// watchEvery keeps a busy log from making a build search its node's images all the time.
const watchEvery = 50 * time.Millisecond

// exportedTags returns the names that an exporter of BuildKit gives on the engine. It removes the one attribute that would give
// others.
func exportedTags(kind string, attributes map[string]string) []string {
	if goesToClient := slices.Contains([]string{"local", "tar", "oci", "docker"}, kind); goesToClient {
		return nil
	}

	delete(attributes, "dangling-name-prefix")
	return strings.Split(attributes["name"], ",")
}

// readTags returns the names that a request to /build asks for, and the call with the outputs as they were read.
func readTags(c *fleet.Call) (_ *fleet.Call, tags []string, err error) {
	query := c.URL.Query()
	tags = query["t"]
	if query.Get("outputs") == "" {
		return c, tags, nil
	}

	var outputs []struct {
		Type  string
		Attrs map[string]string
	}
	if err := json.Unmarshal([]byte(query.Get("outputs")), &outputs); err != nil {
		return nil, nil, wire.Invalid("invalid outputs specified: %s", err)
	}
	for _, output := range outputs {
		tags = slices.Concat(tags, exportedTags(output.Type, output.Attrs))
	}
	query.Set("outputs", string(wire.Raw(outputs)))
	return c.WithQuery(query), tags, nil
}

// buildNames returns the names that the build should give, in the ledger's form. It refuses names that the caller may not use.
func (a *Images) buildNames(c *fleet.Call, tags []string) (names []string, err error) {
	for _, tag := range tags {
		if tag == "" {
			continue
		}
		name, err := imageName(tag, "")
		if err != nil {
			return nil, wire.Invalid("%s", err)
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}

	// A name that this replica still has for the caller may be a colleague's by now.
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := a.checkBuildName(c, name); err != nil {
			return nil, err
		}
	}
	return names, nil
}

func (a *Images) checkBuildName(c *fleet.Call, name string) error {
	old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	switch {
	case old == nil || a.isClaimedHere(c, name):
		return nil
	case old.ID == "":
		return a.explainTaken(c, name, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			"image %s is being made on host %s: wait until it is done, or choose another name", name, a.Hosts.Name(old.Node))})
	case old.Owner != "" && old.Owner != a.Who(c).Name:
		return ledger.Refuse(ledger.Conflict, ledger.Sentencef(
			"image %s belongs to %s: choose another name, or ask %s to run \"docker rmi %s\"", name, ledger.NameUser(old.Owner), ledger.NameUser(old.Owner), name))
	}
	return a.nameFree(c, name)
}

// isClaimedHere reports whether the caller is making an image of that name on this node already. Compose builds the same name
// at once for all services that share it.
func (a *Images) isClaimedHere(c *fleet.Call, name string) bool {
	i := a.claimed(name)
	return i != nil && i.Owner == a.Who(c).Name && i.Node == a.Cfg.Self
}

// beginBuild opens a build on this node's engine, and claims its free names. The first call of end gives the cluster what was
// built, and closes the build. Its argument is the image that the builder has reported, or "" after a failure.
func (a *Images) beginBuild(c *fleet.Call, names []string, hasCache bool) (end func(built string) error, err error) {
	owner := a.Who(c).Name
	if err := a.openBuild(c.Context(), owner); err != nil {
		return nil, err
	}
	if hasCache {
		a.noteBuilders()
	}

	claims, release, err := a.holdNames(c, names)
	if err != nil {
		names = nil
	}

	watching, stopWatching := context.WithCancel(c.Context())
	var watcher sync.WaitGroup
	if len(names) > len(claims) {
		before := a.findTagged(names)
		watcher.Go(func() { a.publishEarly(watching, names, owner, before) })
	}

	isEnded := false
	end = func(built string) (err error) {
		if isEnded {
			return nil
		}
		isEnded = true
		stopWatching()
		watcher.Wait()
		defer a.closeBuild(c.Context(), owner)
		defer release()

		ctx, cancel := publishing(c.Context())
		defer cancel()
		err = a.publishTags(ctx, names, owner, built != "")
		if err == nil && built != "" && len(names) == 0 {
			err = a.recordResult(ctx, c, a.Cfg.Self, built)
		}
		for _, claim := range claims {
			if ledger.ExceptRefusal(err) != nil {
				a.Cfg.Images.DoubtClaim(claim.Claim) // without the claim, the name would be published for all users
			} else if i := a.claimed(claim.Name); i != nil && i.Claim == claim.Claim {
				a.giveUp(ctx, claim)
			}
		}
		return err
	}

	if err != nil {
		return nil, errors.Join(err, end(""))
	}
	return end, nil
}

// holdNames claims those of the names that are free. Until release is called, the node does not publish them by itself. After an
// error, the claims so far are returned too.
func (a *Images) holdNames(c *fleet.Call, names []string) (claims []ledger.Claim, release func(), err error) {
	var releases []func()
	release = func() {
		for _, one := range releases {
			one()
		}
	}

	for _, name := range names {
		// With containerd's store, the ledger loses even a name that was taken when the engine deletes its earlier image.
		releases = append(releases, a.Cfg.Images.WithholdNames(name[:strings.LastIndexByte(name, ':')]))

		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Image(name) == nil }) {
			claim, index, err := a.claim(c, ledger.Claim{Name: name, Node: a.Cfg.Self})
			if err == nil {
				claims, releases = append(claims, claim), append(releases, a.Cfg.Images.HoldClaim(claim.Claim))
				err = a.Cfg.Log.Wait(c.Context(), index)
			} else if ledger.RefusalIn(err) != nil && a.Cfg.Log.Read(c.Context()) == nil && a.isClaimedHere(c, name) {
				err = nil
			}
			if err != nil {
				return claims, release, err
			}
		}
		if err := a.checkBuildName(c, name); err != nil {
			return claims, release, err
		}
	}
	return claims, release, nil
}

// findTagged returns the images for which this node has last reported the names.
func (a *Images) findTagged(names []string) map[string]string {
	tagged := map[string]string{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(a.Cfg.Self); n != nil {
			for _, h := range n.Observed.Images {
				for _, name := range h.Names {
					if slices.Contains(names, name) {
						tagged[name] = h.ID
					}
				}
			}
		}
	})
	return tagged
}

// publishEarly publishes a name without a claim as soon as the node reports it for a new image, until ctx ends. A push can delay
// the build's end for long, and over the name of a public pull, the image counts as the host's own until then.
func (a *Images) publishEarly(ctx context.Context, names []string, owner string, before map[string]string) {
	for {
		changed := a.Cfg.Log.Changed()
		for name, id := range a.findTagged(names) {
			if id != before[name] && a.claimed(name) == nil && a.publishTags(ctx, []string{name}, owner, true) == nil {
				before[name] = id
			}
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		clock.Sleep(ctx, watchEvery)
	}
}

// publishTags gives the cluster the names that a build was asked to give. A build may also fail after the engine has given them,
// as in a push. Then those count that mean no other image.
func (a *Images) publishTags(ctx context.Context, names []string, owner string, isBuilt bool) error {
	var failed []error
	for _, name := range names {
		if means, _ := a.imageInLedger(name); !isBuilt && means.ID != "" {
			continue
		}

		id, err := a.imageOn(ctx, a.Cfg.Self, name)
		if refused, ok := errors.AsType[*wire.StatusError](err); ok && refused.Status == http.StatusNotFound {
			continue
		}
		if err == nil {
			err = a.publishName(ctx, name, id, owner)
		}
		if ledger.ExceptRefusal(err) != nil {
			return fmt.Errorf(`the build on host %s has ended, but the cluster could not record the name %s: see "ddocker nodes", and build again: %w`, a.Cfg.Name, name, err)
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}
