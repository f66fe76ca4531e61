package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// pruneNetworks removes unused networks from all hosts that answer.
func (a *Objects) pruneNetworks() fleet.Pruner {
	return a.PruneUnused(fleet.UnusedPruner{Deleted: fleet.NetworksDeleted, Filters: []string{"label", "label!", "until"}, List: a.listUnusedNetworks})
}

// pruneVolumes does the same for volumes.
func (a *Objects) pruneVolumes() fleet.Pruner {
	return a.PruneUnused(fleet.UnusedPruner{Deleted: fleet.VolumesDeleted, Filters: []string{"label", "label!", "all"}, List: a.listUnusedVolumes})
}

// hostUse is what the containers of a host use, by name.
type hostUse struct {
	networks, volumes map[string]bool
	// heirs has the users who get anonymous volumes when the containers of a dry run are removed.
	heirs map[string]string
}

// findUse returns what is in use on the hosts that answer, by node.
func (a *Objects) findUse(ctx context.Context, s *fleet.PruneScope) map[string]*hostUse {
	all := map[string]*hostUse{}
	for _, one := range a.Hosts.Each(ctx, wire.PathContainers, url.Values{"all": {"1"}}) {
		var list []struct {
			ID, State       string
			Mounts          []struct{ Name string }
			NetworkSettings struct{ Networks map[string]struct{} }
		}
		if !s.Read(one, &list) {
			continue
		}
		use := &hostUse{map[string]bool{}, map[string]bool{}, map[string]string{}}
		for _, r := range list {
			for name := range r.NetworkSettings.Networks {
				use.networks[name] = use.networks[name] || r.State == "running" || r.State == "paused"
			}
			for _, m := range r.Mounts {
				if !s.Without[r.ID] {
					use.volumes[m.Name] = true
				} else if engine.AnonymousName.MatchString(m.Name) {
					use.heirs[m.Name] = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
						t, _ := l.Resolve(r.ID)
						return local.FindHeir(l, t)
					})
				}
			}
		}
		all[one.ID] = use
	}
	return all
}

// isNeededElsewhere reports whether an object, which may be nil, is moving or has users that its home's engine does not see.
// A cache goes from all hosts at once, so it is also needed on a host that the prune leaves alone.
func (a *Objects) isNeededElsewhere(o *ledger.Object, s *fleet.PruneScope) bool {
	if o == nil {
		return false
	}
	users := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.UsersOf(o) })
	isRemote := func(p *ledger.Placement) bool { return p.Node != o.Home && !s.Without[p.Container] }
	isExcluded := func(i ledger.Instance) bool { return s.Excludes(a.Hosts.Name(i.Node)) }
	return o.Transfer != nil || slices.ContainsFunc(users, isRemote) || o.Cache && slices.ContainsFunc(o.On, isExcluded)
}

// findListed returns a network or volume of a host's list, and its owner.
func (a *Objects) findListed(kind ledger.Kind, name, id, node string) (f Found, owner string) {
	f = Found{Node: node, ID: id, Object: ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(kind, name) })}
	if f.Object != nil {
		owner = f.Object.Owner
	}
	return f, owner
}

// listUnusedNetworks leaves out the networks of queued containers and of jobs, although engines see no use.
func (a *Objects) listUnusedNetworks(c *fleet.Call, s *fleet.PruneScope) (unused []fleet.Unused) {
	needed := map[string]bool{}
	for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Unfinished) {
		for _, name := range p.Networks {
			needed[name] = true
		}
	}
	uses := a.findUse(c.Context(), s)
	for _, one := range a.Hosts.Each(c.Context(), "/networks", nil) {
		var list []struct {
			ID, Name            string
			Created             time.Time
			Labels              map[string]string
			ConfigOnly, Ingress bool
		}
		if uses[one.ID] == nil || !s.Read(one, &list) {
			continue
		}
		for _, n := range list {
			f, owner := a.findListed(ledger.Network, n.Name, n.ID, one.ID)
			isPermanent := n.ConfigOnly || n.Ingress || slices.Contains(wire.Predefined, n.Name)
			isUsed := needed[n.Name] || uses[one.ID].networks[n.Name] || a.isNeededElsewhere(f.Object, s)
			if !isPermanent && !uses[one.ID].networks[n.Name] {
				a.warnOfSpared(s, ledger.Network, n.Name, one.Host)
			}
			if isPermanent || isUsed || a.hidden(ledger.Network, n.Name, one.ID) {
				continue
			}

			blocked := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []protocol.Effect { return plans.WithoutNetwork(l, f.Object, s.Without) })
			if slices.ContainsFunc(blocked, func(e protocol.Effect) bool { return e.Job != "" }) { // a retry needs it
				continue
			}
			thing := protocol.Effect{Kind: protocol.ItemNetwork, ID: n.ID, Name: n.Name, Owner: owner, Hosts: plans.On(one.Name), State: n.ID}
			if f.Object != nil {
				thing.ID, thing.State = f.Object.Identity(), plans.IdentifyUse(f.Object)
			}
			unused = append(unused, fleet.Unused{
				Thing: thing, Node: one.ID, Reported: n.Name, Labels: n.Labels, Created: n.Created, Blocked: blocked,
				Remove: func(ctx context.Context) (int64, error) { return 0, a.pruneObject(ctx, c, ledger.Network, n.Name, f) },
			})
		}
	}
	return unused
}

// listUnusedVolumes leaves out the volumes whose files are not the engine's own, as Docker does, and those of the whole lab.
func (a *Objects) listUnusedVolumes(c *fleet.Call, s *fleet.PruneScope) (unused []fleet.Unused) {
	outdated := a.Cfg.Log.Read(c.Context()) // as in ResolveVolume
	labs := a.findLabVolumes(c)
	uses, takes, old, names := a.findUse(c.Context(), s), a.selectPrunable(c, s), a.findOldVolumes(), a.CallVolumes(c)
	for _, one := range a.Hosts.Each(c.Context(), "/volumes", nil) {
		var list volume.ListResponse
		if uses[one.ID] == nil || !s.Read(one, &list) {
			continue
		}
		isUnsure := a.lacksContainers(one.Host) || a.awaitsContainer(one.Host) // only the ledger knows what those mount
		sizes := sync.OnceValue(func() map[string]int64 { return a.volumeSizes(c.Context(), one.ID) })
		for _, v := range list.Volumes {
			f, owner := a.findListed(ledger.Volume, v.Name, v.Name, one.ID)
			if takes(one.ID, v) && !uses[one.ID].volumes[v.Name] {
				a.warnOfSpared(s, ledger.Volume, v.Name, one.Host)
			}
			switch {
			case v.Driver != "local", len(v.Options) > 0:
			case uses[one.ID].volumes[v.Name], labs[v.Name], a.isNeededElsewhere(f.Object, s):
			case isUnsure && a.Who(c).Admin(), a.checkLostUsers(ledger.Volume, f) != nil:
			case slices.Contains(old[one.ID], v.Name), a.hidden(ledger.Volume, v.Name, one.ID):
			case ledger.IsNameWithHost(v.Name, one.Name): // an old volume that its host has renamed has no other mark
			case !takes(one.ID, v):
				if expectsNamed(c) && s.Reaches(owner) {
					s.Warn("volumes with names are kept: to prune them, add the filter all=true")
				}
			default:
				if f.Object == nil {
					owner = uses[one.ID].heirs[v.Name]
				}
				thing := protocol.Effect{Kind: protocol.ItemVolume, ID: v.Name, Name: names.Of(v.Name), Owner: owner, Hosts: plans.On(one.Name), State: identifyVolume(f, v)}
				var backup *ledger.Backup
				var account string
				if f.Object != nil {
					thing.ID, backup, account = f.Object.Identity(), f.Object.Backup, f.Object.Account
				}
				unused = append(unused, fleet.Unused{
					Thing: thing, Node: one.ID, Reported: thing.Name, Labels: v.Labels, Backup: backup, Account: account,
					Remove: func(ctx context.Context) (int64, error) {
						if outdated != nil && f.Object != nil {
							return 0, outdated
						}
						size := sizes()[v.Name]
						return size, a.pruneObject(ctx, c, ledger.Volume, v.Name, f)
					},
				})
			}
		}
	}
	return unused
}

// warnOfSpared says that a prune skips an unused network or volume if that is a namesake.
func (a *Objects) warnOfSpared(s *fleet.PruneScope, kind ledger.Kind, name string, on fleet.Host) {
	if s.AllUsers && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsNamesake(kind, name, on.ID) }) {
		s.Warn(fmt.Sprintf(`%s %s/%s is skipped, because the cluster has another %[1]s of that name: see "ddocker %[1]s inspect %s/%s"`, kind, on.Name, name))
	}
}

// findLabVolumes returns the volumes that additional_options share among users, except caches.
func (a *Objects) findLabVolumes(c *fleet.Call) map[string]bool {
	names, volumes := a.Local.OptionVolumes(a.Who(c).Name).Lab, map[string]bool{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range names {
			volume := l.FindVolume(l.AdminVolumeNames(), name)
			volumes[volume] = !l.IsDisposable(volume)
		}
	})
	return volumes
}

// identifyVolume returns a volume's [protocol.Effect.State].
func identifyVolume(f Found, v *volume.Volume) string {
	switch {
	case engine.AnonymousName.MatchString(v.Name): // it enters the ledger with the removal of its container, in the same command
		return fmt.Sprint(f.Node, " ", max(1, cmp.Or(f.Object, &ledger.Object{}).Users))
	case f.Object != nil:
		return plans.IdentifyUse(f.Object)
	}
	return f.Node + " " + v.CreatedAt
}

// pruneObject removes a network or volume if it is still the listed one, and is not in use.
func (a *Objects) pruneObject(ctx context.Context, c *fleet.Call, kind ledger.Kind, name string, listed Found) error {
	f, _ := a.findListed(kind, name, listed.ID, listed.Node)
	was, is := cmp.Or(listed.Object, &ledger.Object{}), cmp.Or(f.Object, &ledger.Object{})
	if isSame := was.Index == is.Index && was.Owner == is.Owner && was.Home == is.Home; !isSame || is.IsLeft() {
		return &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(kind, name)}
	}
	if err := cmp.Or(a.checkRemoteUsers(f, nil), a.checkLostUsers(kind, f), a.checkUnneededAway(ctx, f.Object)); err != nil {
		return err
	}
	withdraw, err := a.AnnounceRemoval(c, kind, name)
	if err != nil {
		return err
	}
	answer, err := a.dropObject(ctx, c, kind, f, nil)
	if err == nil && answer.Status/100 != 2 {
		err = &wire.StatusError{Status: answer.Status, Message: answer.Body.String()}
	}
	if fleet.IsDeclined(err) {
		withdraw()
	}
	return err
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

// labelAnonymous is the label by which engines mark volumes that were created without a name.
const labelAnonymous = "com.docker.volume.anonymous"

// labelsAnonymous is the first version of the API in which engines tell anonymous volumes from named ones.
const labelsAnonymous = "1.42"

// expectsNamed reports whether an engine would prune named volumes for this call, and its client may count on that.
func expectsNamed(c *fleet.Call) bool {
	return c.Version != "" && versions.LessThan(c.Version, labelsAnonymous) && !c.IsFromDdocker()
}

// selectPrunable returns a function that reports whether the prune takes an unused volume. A named volume needs the filter
// "all" at every version of the API, because one old host lowers that version for all clients.
func (a *Objects) selectPrunable(c *fleet.Call, s *fleet.PruneScope) func(node string, v *volume.Volume) bool {
	all, labelling := slices.ContainsFunc(s.Filters["all"], wire.ParseBool), a.Hosts.Speaking(c.Context(), labelsAnonymous)
	return func(node string, v *volume.Volume) bool {
		_, isLabelled := v.Labels[labelAnonymous]
		looksAnonymous := !slices.Contains(labelling, node) && engine.AnonymousName.MatchString(v.Name)
		return all || isLabelled || looksAnonymous
	}
}

// volumeSizes returns the sizes of a host's volumes in bytes, as far as the engine knows them.
func (a *Objects) volumeSizes(ctx context.Context, node string) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // the removal needs time, too
	defer cancel()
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
