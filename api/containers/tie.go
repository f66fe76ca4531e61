package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// tie adds the networks and volumes that a container uses to the reservation. The ledger then
// places the container where those of the cluster are. Those that were made outside the cluster
// restrict the container to their host here.
func (a *Containers) tie(ctx context.Context, spec *request.Spec, o *Order) error {
	names := map[string]string{}     // names of networks, by the client's references to them
	unmanaged := map[string]string{} // likewise, for those that the ledger does not have
	for _, ref := range spec.Networks() {
		f, err := a.findUsed(ctx, ledger.Network, ref, o)
		if wire.IsUnknown(err) {
			continue // the engine refuses it
		}
		if err != nil {
			return err
		}
		if err := a.hold(f, "network "+ref, o); err != nil {
			return err
		}
		if f.Object != nil {
			a.RequireFor(ctx, &o.Reserve.Request, ledger.Network, f.Object.Spec)
			names[ref] = f.Object.Name
			o.Reserve.Networks = append(o.Reserve.Networks, f.Object.Name)
		} else if host, _ := a.CutNode(ref); host != nil {
			unmanaged[ref] = f.Name
		}
	}
	for _, name := range spec.Volumes() {
		ref := cmp.Or(o.volumeRefs[name], name)
		f, err := a.findUsed(ctx, ledger.Volume, ref, o)
		if err != nil && (!wire.IsUnknown(err) || ref != name) {
			return err
		}
		if err != nil {
			if err := a.objects.CheckNewVolume(name, o.Reserve.Owner); err != nil {
				return err
			}
		}
		if err != nil && o.origin == "" {
			if err := a.objects.CheckAbsent(ctx, name); err != nil {
				return err
			}
		}
		if err != nil && o.origin != "" { // its host may not answer, and another one would make an empty volume
			if err := request.RestrictToHost(&o.Reserve.Request, o.origin, originReason("volume "+name)); err != nil {
				return err
			}
		}
		if err == nil {
			if err := a.hold(f, "volume "+name, o); err != nil {
				return err
			}
			if f.Object == nil {
				continue
			}
			a.RequireFor(ctx, &o.Reserve.Request, ledger.Volume, f.Object.Spec)
		}
		o.Reserve.Volumes = append(o.Reserve.Volumes, name)
		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsCache(name) }) {
			o.Reserve.Caches = append(o.Reserve.Caches, name)
		}
	}
	if err := a.holdFilled(ctx, o); err != nil {
		return err
	}
	o.Reserve.Networks = slices.Compact(slices.Sorted(slices.Values(o.Reserve.Networks)))
	if len(o.Reserve.Networks)+len(o.Reserve.Volumes) > 0 {
		o.Reserve.Project = spec.Labels[wire.LabelProject]
	}
	if o.Reserve.Project != "" && (len(o.Reserve.Volumes) > 0 || a.awaitsVolumes(&o.Reserve)) {
		// Keep the data beside the project's files, which a later service may need.
		o.Reserve.Request.Prefer = append(o.Reserve.Request.Prefer, sched.Rule{Words: "the host of the project's files", Hosts: []string{a.Cfg.Self}, Weak: true})
	}
	if err := a.askEndpoints(spec, o, names); err != nil {
		return err
	}
	maps.Copy(names, unmanaged)
	return o.callNetworks(names)
}

// awaitsVolumes reports whether the reservation is the first of a project that has volumes. Compose creates
// them before the containers, of which the first decides the project's host.
func (a *Containers) awaitsVolumes(c *ledger.Reserve) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		if home, _, _ := l.RequiredHome(c); home != "" {
			return false
		}
		return slices.ContainsFunc(l.Objects(ledger.Volume), func(v *ledger.Object) bool { return v.Owner == c.Owner && wire.ProjectOf(v.Spec) == c.Project })
	})
}

// hold restricts a container to the host of a network or volume that was made outside the cluster,
// or of a volume that is a directory of its host.
func (a *Containers) hold(f objects.Found, what string, o *Order) error {
	if f.Object != nil {
		s := request.SpecOf(f.Object.Spec)
		dir := request.Directory(s.Driver, s.DriverOpts)
		if dir == "" {
			return nil
		}
		what += ", its " + dir + ","
	}
	return request.RestrictToHost(&o.Reserve.Request, a.Hosts.Name(f.Node), what+" is there")
}

// holdFilled ties a container to a volume that has files although no container of the cluster has used it yet: a user put them
// there on that host. If the volume can never follow, the container is restricted to that host.
func (a *Containers) holdFilled(ctx context.Context, o *Order) error {
	fresh := map[string][]string{} // by node
	stays := map[string]bool{}     // likewise
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range o.Reserve.Volumes {
			if v := l.Object(ledger.Volume, name); v != nil && !slices.Contains(o.Reserve.Caches, name) && len(v.On) > 0 && l.Anchor(v) == "" && len(l.Nodes()) > 1 {
				fresh[v.Home] = append(fresh[v.Home], name)
				stays[v.Home] = stays[v.Home] || v.Backing() != ledger.BackingDisk
			}
		}
	})
	for node, names := range fresh {
		if !a.Hosts.Answers(node) {
			continue // its files stay there in any case
		}
		if err := a.objects.CheckEmpty(ctx, node, local.PathWritten, url.Values{"volume": names}); err != nil {
			a.Log.Debug("volume has files before its first container", "volumes", names, "err", err)
			if !stays[node] {
				o.Reserve.Filled = append(o.Reserve.Filled, names...)
			} else if err := request.RestrictToHost(&o.Reserve.Request, a.Hosts.Name(node), "volume "+strings.Join(names, ", ")+" has files there"); err != nil {
				return err
			}
		}
	}
	return nil
}

// callNetworks makes the body refer to networks by name, because their IDs differ from engine to
// engine. names has the names by the client's references.
func (o *Order) callNetworks(names map[string]string) error {
	if maps.Equal(names, sameNames(names)) {
		return nil
	}
	var top, host, networking, endpoints map[string]json.RawMessage
	err := json.Unmarshal(o.body, &top)
	for key, into := range map[string]*map[string]json.RawMessage{"HostConfig": &host, "NetworkingConfig": &networking} {
		if top[key] != nil {
			err = errors.Join(err, json.Unmarshal(top[key], into))
		}
	}
	if networking["EndpointsConfig"] != nil {
		err = errors.Join(err, json.Unmarshal(networking["EndpointsConfig"], &endpoints))
	}
	if err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	var mode string
	json.Unmarshal(host["NetworkMode"], &mode) // request.Read has read it before
	if name := names[mode]; name != "" {
		host["NetworkMode"] = wire.Raw(name)
		top["HostConfig"] = wire.Raw(host)
	}
	called := map[string]json.RawMessage{}
	for ref, settings := range endpoints {
		if name := names[ref]; name != "" {
			ref = name
		}
		called[ref] = settings
	}
	if networking != nil {
		networking["EndpointsConfig"] = wire.Raw(called)
		top["NetworkingConfig"] = wire.Raw(networking)
	}
	o.body = wire.Raw(top)
	return nil
}

// sameNames maps each name to itself.
func sameNames(names map[string]string) map[string]string {
	same := map[string]string{}
	for _, name := range names {
		same[name] = name
	}
	return same
}
