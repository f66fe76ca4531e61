package images

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/image"
)

// ClaimSlack is how much the clocks of a host and the leader may differ when an image's age is
// compared to that of a claim.
const ClaimSlack = time.Minute

// danglingImage is the part of a host's list that matters for a prune.
type danglingImage struct {
	ID            string
	RepoTags      []string
	Labels        map[string]string
	Created, Size int64
	SharedSize    int64 // -1 if unknown, as before engine 23
}

// pruneDangling removes the images without names from every host that answers. It returns an error
// only if an engine refuses.
func (a *Images) pruneDangling(ctx context.Context, which prunable, done *Pruned) error {
	ctx, cancel := context.WithTimeout(ctx, fleet.SettleTimeout)
	defer cancel()
	sizes := a.layerSizes()
	var mu sync.Mutex
	var failed error
	var pruning sync.WaitGroup
	for _, one := range a.Hosts.Each(ctx, "/_ping", nil) {
		if which.Excludes(one.Name) {
			continue
		}
		if one.Err != nil {
			mu.Lock()
			done.Ddocker.Away = append(done.Ddocker.Away, one.Name)
			mu.Unlock()
			continue
		}
		pruning.Go(func() {
			there, err := a.pruneHost(ctx, one.Host, which, sizes)
			mu.Lock()
			defer mu.Unlock()
			done.ImagesDeleted.Add(there.ImagesDeleted...)
			done.SpaceReclaimed += there.SpaceReclaimed
			switch {
			case wire.IsEngineError(err):
				failed = err
			case err != nil:
				done.Ddocker.Away = append(done.Ddocker.Away, one.Name)
			}
		})
	}
	pruning.Wait()
	return failed
}

// planDangling is the dry run of pruneDangling.
func (a *Images) planDangling(c *fleet.Call, which prunable) {
	for _, one := range a.Hosts.Each(c.Context(), "/images/json", url.Values{"filters": {which.labels.String()}}) {
		var list []danglingImage
		if !which.Read(one, &list) {
			continue
		}
		for _, i := range a.dangling(one.Host, list, which.Without) {
			a.chooseUnnamed(which, one.Host, i)
		}
	}
}

// pruneHost removes one host's images without names, one by one. The engine's own prune would also
// remove images that have a name only in the cluster. An image's parents appear in the list only
// after the image is gone, so it repeats until nothing is left.
func (a *Images) pruneHost(ctx context.Context, on fleet.Host, which prunable, sizes map[string]int64) (done Pruned, err error) {
	for {
		before := len(done.ImagesDeleted)
		if err := a.pruneLeaves(ctx, on, which, sizes, &done); err != nil || len(done.ImagesDeleted) == before {
			return done, err
		}
	}
}

// pruneLeaves removes the images without names that the host lists now.
func (a *Images) pruneLeaves(ctx context.Context, on fleet.Host, which prunable, sizes map[string]int64, done *Pruned) error {
	body, err := a.Hosts.Do(ctx, http.MethodGet, on.ID, "/images/json", url.Values{"filters": {which.labels.String()}, "shared-size": {"1"}})
	var list []danglingImage
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	if err != nil {
		return err
	}
	for _, i := range a.dangling(on, list, nil) {
		if !a.chooseUnnamed(which, on, i) {
			continue
		}
		space, err := a.pruneCopy(ctx, on, i, sizes, &done.ImagesDeleted)
		var refused *wire.StatusError
		switch {
		case errors.As(err, &refused) && refused.Status < http.StatusInternalServerError: // the image is in use, or already gone
		case err != nil:
			return err
		}
		done.SpaceReclaimed += space
	}
	return nil
}

// tagged reports whether the node's image has one of these names for good. A name that the cluster
// gave to another image may remain on the node until that image arrives.
func (a *Images) tagged(node, id string, names []string) (tagged bool) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		tagged = slices.ContainsFunc(names, func(t string) bool { return t != "<none>:<none>" && !l.Removing(node, t, id) })
	})
	return tagged
}

// dangling returns the images of a host's list that have no name, neither on the host nor in the
// cluster, and that no container needs. It keeps images that may be about to get the name of a claim.
func (a *Images) dangling(on fleet.Host, list []danglingImage, without map[string]bool) []danglingImage {
	keep := map[string]bool{}
	for _, i := range list {
		isWanted := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.ImageNames(i.ID)) > 0 || l.IsImageUsed(i.ID, without) })
		keep[i.ID] = keep[i.ID] || a.tagged(on.ID, i.ID, i.RepoTags) || isWanted || engine.IsTrialImage(i.Labels, i.RepoTags, i.Size)
	}
	claimed := int64(1<<63 - 1) // the time of the host's oldest claim
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, c := range l.Claims(on.ID) {
			claimed = min(claimed, c.Created.Add(-ClaimSlack).Unix())
		}
	})
	return slices.DeleteFunc(list, func(i danglingImage) bool { return keep[i.ID] || i.Created >= claimed })
}

// pruneCopy removes an image by its ID from one host, unless the image got a name since it was listed.
// It returns how many bytes that freed, as far as the sizes of the layers are known.
func (a *Images) pruneCopy(ctx context.Context, on fleet.Host, i danglingImage, sizes map[string]int64, done *fleet.Steps) (space uint64, err error) {
	var now struct {
		RepoTags []string
		RootFS   struct{ Layers []string }
	}
	body, err := a.Hosts.Do(ctx, http.MethodGet, on.ID, "/images/"+i.ID+"/json", nil)
	if err == nil {
		err = json.Unmarshal(body, &now)
	}
	if err != nil || a.tagged(on.ID, i.ID, now.RepoTags) || a.wanted(i.ID) {
		return 0, err
	}
	if body, err = a.Hosts.Do(ctx, http.MethodDelete, on.ID, "/images/"+i.ID, nil); err != nil {
		return 0, err
	}
	var removed []engine.RemovedImage
	if err := json.Unmarshal(body, &removed); err != nil {
		return 0, err
	}
	done.Add(removed...)
	if i.SharedSize >= 0 {
		return uint64(max(0, i.Size-i.SharedSize)), nil
	}
	left, chain := i.Size, ""
	for _, diffID := range now.RootFS.Layers {
		chain = image.ChainID(chain, diffID)
		if !slices.Contains(removed, engine.RemovedImage{Deleted: chain}) {
			left -= sizes[chain]
		}
	}
	return uint64(max(0, left)), nil
}
