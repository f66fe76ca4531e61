package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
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
	isUnsure := func(h fleet.Host) bool { return a.lacksContainers(h) || a.awaitsContainer(h) }
	mayHavePlaceholders := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.Objects(ledger.Volume), func(o *ledger.Object) bool { return o.Filled })
	})
	if old := a.findOldVolumes(); len(old) > 0 || mayHavePlaceholders || hasNewerPrompt(c) {
		a.PruneOwn(w, c, a.prunesAround(c, old, isUnsure))
		return
	}
	a.pruneObjects(w, c, ledger.Volume, fleet.VolumesDeleted, isUnsure)
}

// findOldVolumes returns the names of the volumes that were left on hosts, and that their engines' prunes may delete, by node.
// Such a volume may have the only copy of what was written after a backup, so only a command that names it removes it.
func (a *Objects) findOldVolumes() map[string][]string {
	old := map[string][]string{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Objects(ledger.Volume) {
			if o.IsLeft() {
				old[o.Home] = append(old[o.Home], o.Name)
			}
		}
		for _, node := range l.NodeIDs() {
			for _, lost := range l.SupersededVolumes(node) {
				old[node] = append(old[node], lost.Object.Name)
			}
		}
	})
	return old
}

// prunesAround describes how to remove one by one what the engines would prune, except the old volumes and the skipped hosts.
func (a *Objects) prunesAround(c *fleet.Call, old map[string][]string, skip func(fleet.Host) bool) fleet.OwnPrune {
	p, takes := a.prunesVolumes(c), selectPrunable(c)
	p.List = func(c *fleet.Call) (unused []fleet.OwnThing) {
		for _, one := range a.Hosts.Each(c.Context(), "/volumes", url.Values{"filters": {wire.Filters{"dangling": {"true"}}.String()}}) {
			var list volume.ListResponse
			if one.Err != nil || skip(one.Host) || json.Unmarshal(one.Body, &list) != nil {
				continue
			}
			for _, v := range list.Volumes {
				isPrunable := takes(v.Name, v.Labels) && v.Driver == "local" && len(v.Options) == 0
				if isPrunable && !slices.Contains(old[one.ID], v.Name) && !a.hidden(ledger.Volume, v.Name, one.ID) {
					unused = append(unused, fleet.OwnThing{Host: one.Host, Ref: v.Name, Labels: v.Labels})
				}
			}
		}
		return unused
	}
	sizeOf := a.measureVolumes()
	p.Remove = func(ctx context.Context, one *fleet.OwnThing) (int64, error) {
		size := sizeOf(ctx, one)
		if f, _ := a.lookUp(ledger.Volume, one.Ref); f.Object != nil && f.Object.Filled {
			one.Labels = wire.WithOwner(one.Labels, f.Object.Owner)
			return size, a.pruneObject(ctx, c, ledger.Volume, one)
		}
		_, err := a.Hosts.Do(ctx, wire.Del, one.ID, "/volumes/"+one.Ref, nil)
		if err == nil {
			a.forgetPruned(ctx, ledger.Volume, one.Ref, one.ID)
		}
		return size, err
	}
	return p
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

// hasOldPrune reports whether the call's API version is from before engines told anonymous volumes from named ones.
func hasOldPrune(c *fleet.Call) bool { return c.Version != "" && versions.LessThan(c.Version, "1.42") }

// hasNewerPrompt reports whether the client tells its user that a prune spares named volumes, although an engine would
// delete them at this API version. Docker's command does that from version 29 on, and ddocker contains that command.
// One host with Docker 20.10 lowers the version for the whole cluster.
func hasNewerPrompt(c *fleet.Call) bool {
	release, isDocker := strings.CutPrefix(c.UserAgent(), "Docker-Client/")
	return hasOldPrune(c) && (c.IsFromDdocker() || isDocker && versions.GreaterThanOrEqualTo(release, "29"))
}

// selectPrunable returns a function that reports whether the prune takes an unused volume. Old engines do not label
// anonymous volumes.
func selectPrunable(c *fleet.Call) func(name string, labels map[string]string) bool {
	f, _ := wire.ParseFilters(c.URL.Query().Get("filters")) // the prune refuses filters that cannot be read
	all := hasOldPrune(c) && !hasNewerPrompt(c) || slices.ContainsFunc(f["all"], wire.ParseBool)
	return func(name string, labels map[string]string) bool {
		_, isAnonymous := labels[labelAnonymous]
		return all || isAnonymous || hasOldPrune(c) && engine.AnonymousName.MatchString(name)
	}
}

// prunesVolumes describes how to prune the caller's own volumes.
func (a *Objects) prunesVolumes(c *fleet.Call) fleet.OwnPrune {
	takes, sizeOf := selectPrunable(c), a.measureVolumes()
	return fleet.OwnPrune{
		Deleted: fleet.VolumesDeleted, Filters: []string{"label", "label!", "all"},
		List: func(c *fleet.Call) []fleet.OwnThing {
			return slices.DeleteFunc(a.ownObjects(c, ledger.Volume), func(one fleet.OwnThing) bool {
				return !takes(one.Ref, one.Labels) || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Object(ledger.Volume, one.Ref).IsLeft() })
			})
		},
		Remove: func(ctx context.Context, one *fleet.OwnThing) (int64, error) {
			return sizeOf(ctx, one), a.pruneObject(ctx, c, ledger.Volume, one)
		},
	}
}

// measureVolumes returns a function that tells the size of a volume, and asks each host once.
func (a *Objects) measureVolumes() func(context.Context, *fleet.OwnThing) int64 {
	sizes := map[string]map[string]int64{}
	return func(ctx context.Context, one *fleet.OwnThing) int64 {
		if sizes[one.ID] == nil {
			sizes[one.ID] = a.volumeSizes(ctx, one.ID)
		}
		return sizes[one.ID][one.Ref]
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
		err = cmp.Or(a.checkRemoteUsers(f, nil), a.checkLostUsers(kind, f), a.checkUnneededAway(ctx, f.Object))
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
