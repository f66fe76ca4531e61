package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/docker/api/types/versions"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// pruneNetworks removes unused networks from all hosts that answer. Users who are not admins prune
// only their own. Those of containers in line or away from their home stay, although some engines see no use.
func (a *Objects) pruneNetworks(w http.ResponseWriter, c *fleet.Call) {
	needed := map[string]bool{}
	a.ReadSoon(c.Context())
	for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Unfinished) {
		for _, name := range p.Networks {
			needed[name] = true
		}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Objects(ledger.Network) {
			if slices.ContainsFunc(l.HostsOf(o), func(node string) bool { return node != o.Home }) {
				needed[o.Name] = true
			}
		}
	})
	if a.PrunesByOwner(c) || len(needed) > 0 {
		a.PruneOwn(w, c, a.prunesNetworks(c, needed))
		return
	}
	a.pruneObjects(w, c, ledger.Network, fleet.NetworksDeleted, nil)
}

// pruneVolumes does the same for volumes. An engine that lacks containers cannot tell which are unused.
func (a *Objects) pruneVolumes(w http.ResponseWriter, c *fleet.Call) {
	if a.ReadSoon(c.Context()); a.PrunesByOwner(c) {
		a.PruneOwn(w, c, a.prunesVolumes(c))
		return
	}
	a.pruneObjects(w, c, ledger.Volume, fleet.VolumesDeleted, func(h fleet.Host) bool {
		return a.lacksContainers(h) || a.awaitsContainer(h) || a.hasOldVolume(c, h)
	})
}

// hasOldVolume reports whether a prune of the host's engine may delete a volume that was left there. It may have the only copy
// of what was written after a backup, so only a command that names it removes it.
func (a *Objects) hasOldVolume(c *fleet.Call, host fleet.Host) bool {
	var old []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, lost := range l.SupersededVolumes(host.ID) {
			old = append(old, lost.Object.Name)
		}
		if prunesNamed(c) {
			old = append(old, l.LeftVolumesOn(host.ID)...)
		}
	})
	if len(old) == 0 {
		return false
	}
	var unused struct{ Volumes []struct{ Name string } }
	body, err := a.Hosts.Get(c.Context(), host.ID, "/volumes", url.Values{"filters": {wire.Filters{"dangling": {"true"}}.String()}})
	if err != nil || json.Unmarshal(body, &unused) != nil {
		return true
	}
	return slices.ContainsFunc(unused.Volumes, func(v struct{ Name string }) bool { return slices.Contains(old, v.Name) })
}

// pruneObjects lets every engine prune and deletes what is gone from the ledger. Deleted is
// Docker's key for the removed objects in the answer. For skip, see [fleet.Fleet.PruneEach].
func (a *Objects) pruneObjects(w http.ResponseWriter, c *fleet.Call, kind ledger.Kind, deleted string, skip func(fleet.Host) bool) {
	ctx := context.WithoutCancel(c.Context())
	a.PruneEach(w, c, deleted, skip, func(node, name string) bool {
		if a.hidden(kind, name, node) { // a spare instance of an object whose home is elsewhere
			return false
		}
		a.forgetPruned(ctx, kind, name, node)
		return true
	})
}

// labelAnonymous is the label by which engines mark volumes that were created without a name.
const labelAnonymous = "com.docker.volume.anonymous"

// prunesNetworks describes how to prune the caller's own networks, except the needed ones.
func (a *Objects) prunesNetworks(c *fleet.Call, needed map[string]bool) fleet.OwnPrune {
	return fleet.OwnPrune{
		Deleted: fleet.NetworksDeleted, Filters: []string{"label", "label!", "until"},
		List: func(c *fleet.Call) []fleet.OwnThing {
			return slices.DeleteFunc(a.ownObjects(c, ledger.Network), func(one fleet.OwnThing) bool {
				return needed[one.Ref] || slices.Contains(wire.Predefined, one.Ref)
			})
		},
		Remove: func(ctx context.Context, one *fleet.OwnThing) (int64, error) {
			return 0, a.pruneObject(ctx, c, ledger.Network, one)
		},
	}
}

// prunesNamed reports whether a prune also takes volumes with a name: the client asks for all, or its API version is older than
// that distinction.
func prunesNamed(c *fleet.Call) bool {
	f, _ := wire.ParseFilters(c.URL.Query().Get("filters")) // the prune refuses filters that cannot be read
	return c.Version != "" && versions.LessThan(c.Version, "1.42") || slices.ContainsFunc(f["all"], wire.ParseBool)
}

// prunesVolumes describes how to prune the caller's own volumes.
func (a *Objects) prunesVolumes(c *fleet.Call) fleet.OwnPrune {
	all := prunesNamed(c)
	sizes := map[string]map[string]int64{}
	return fleet.OwnPrune{
		Deleted: fleet.VolumesDeleted, Filters: []string{"label", "label!", "all"},
		List: func(c *fleet.Call) []fleet.OwnThing {
			return slices.DeleteFunc(a.ownObjects(c, ledger.Volume), func(one fleet.OwnThing) bool {
				_, nameless := one.Labels[labelAnonymous]
				return !all && !nameless || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Object(ledger.Volume, one.Ref).IsLeft() })
			})
		},
		Remove: func(ctx context.Context, one *fleet.OwnThing) (int64, error) {
			if sizes[one.ID] == nil {
				sizes[one.ID] = a.volumeSizes(ctx, one.ID)
			}
			return sizes[one.ID][one.Ref], a.pruneObject(ctx, c, ledger.Volume, one)
		},
	}
}

// ownObjects lists the caller's own networks or volumes on their homes.
func (a *Objects) ownObjects(c *fleet.Call, kind ledger.Kind) (own []fleet.OwnThing) {
	for _, one := range a.Hosts.Each(c.Context(), "/"+string(kind)+"s", nil) {
		type object struct {
			Name    string
			Created time.Time
			Labels  map[string]string
		}
		var list []object
		var volumes struct{ Volumes []object }
		if one.Err != nil || json.Unmarshal(one.Body, &list) != nil && json.Unmarshal(one.Body, &volumes) != nil {
			continue
		}
		for _, o := range append(list, volumes.Volumes...) {
			if owner := a.OwnerOfObject(kind, o.Name); !a.hidden(kind, o.Name, one.ID) && (owner == a.Who(c).Name || a.Who(c).Admin()) {
				own = append(own, fleet.OwnThing{Host: one.Host, Ref: o.Name, Labels: wire.WithOwner(o.Labels, owner), Created: o.Created})
			}
		}
	}
	return own
}

// pruneObject removes a network or volume if it still has the same owner and is not in use.
func (a *Objects) pruneObject(ctx context.Context, c *fleet.Call, kind ledger.Kind, one *fleet.OwnThing) error {
	f, err := a.lookUp(kind, one.Ref)
	if err == nil && f.Object == nil && kind == ledger.Network && one.Labels[protocol.LabelOwner] == "" && a.Who(c).Admin() {
		f.Node, f.ID = one.ID, one.Ref // it was made with plain docker
	} else if err == nil && (f.Object == nil || f.Object.Owner != one.Labels[protocol.LabelOwner] || f.Object.Name != one.Ref) {
		err = &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(kind, one.Ref)}
	}
	if err == nil {
		err = cmp.Or(a.checkRemoteUsers(f, nil), a.checkLostUsers(kind, f))
	}
	if err != nil {
		return err
	}
	answer, err := a.dropObject(ctx, c, kind, f, nil)
	if err == nil && answer.Status/100 != 2 {
		err = &wire.StatusError{Status: answer.Status, Message: answer.Body.String()}
	}
	return err
}

// volumeSizes returns the sizes of a host's volumes in bytes, as far as the engine knows them.
func (a *Objects) volumeSizes(ctx context.Context, node string) map[string]int64 {
	sizes := map[string]int64{}
	var usage struct {
		Volumes []struct {
			Name      string
			UsageData struct{ Size int64 }
		}
	}
	if body, err := a.Hosts.Do(ctx, wire.Get, node, "/system/df", url.Values{"type": {"volume"}}); err == nil {
		json.Unmarshal(body, &usage) // unknown sizes count as 0
	}
	for _, v := range usage.Volumes {
		sizes[v.Name] = max(0, v.UsageData.Size)
	}
	return sizes
}
