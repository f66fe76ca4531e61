package fleet

import (
	"context"
	"encoding/json"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/system"

	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// RequirePaths restricts a container, or a network, to the hosts that have the devices and network
// interfaces it names. If no host has one, there is no restriction, and the engine reports the
// error. For a device that may be another one on every host, the request prefers the host that the
// client asked.
func (a *Fleet) RequirePaths(ctx context.Context, r *sched.Request, files []string) {
	if len(files) == 0 {
		return
	}
	lacks := map[string][]string{} // the IDs of the hosts that lack a file
	all := a.Hosts.Each(ctx, local.PathHas, url.Values{"path": files})
	for _, one := range all {
		var told struct{ Lacks []string }
		if one.Err != nil || json.Unmarshal(one.Body, &told) != nil {
			continue // a host that does not answer may have the files
		}
		for _, file := range told.Lacks {
			lacks[file] = append(lacks[file], one.ID)
		}
	}
	for _, file := range files {
		var on []string
		for _, one := range all {
			if !slices.Contains(lacks[file], one.ID) {
				on = append(on, one.ID)
			}
		}
		slices.Sort(on)
		what, isInterface := strings.CutPrefix(file, request.Interfaces)
		if isInterface {
			what = "network interface " + what
		} else {
			what = "device " + file
		}
		if len(on) > 0 && len(on) < len(all) {
			r.Only = append(r.Only, sched.Rule{Words: "the need for " + what, Hosts: on})
		}
		if !isInterface && !IsSameEverywhere(file) {
			r.Prefer = append(r.Prefer, sched.Rule{Words: "the host where the device was asked for", Hosts: []string{a.Cfg.Self}})
		}
	}
}

// IsSameEverywhere reports whether a device is the same on all hosts that have it, and not something
// that is plugged into one of them.
func IsSameEverywhere(device string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(path.Clean(device), "/dev/"), "/")
	return strings.HasPrefix(name, "nvidia") || slices.Contains([]string{
		"fuse", "kvm", "net", "dri", "kfd", "infiniband", "vfio", "vhost-net", "vhost-vsock", "cuse", "loop-control", "mapper",
		"null", "zero", "full", "random", "urandom", "tty", "shm", "uinput", "cpu_dma_latency", "hugepages",
	}, name)
}

// RequireFor restricts the request to the hosts that can have the network or the volume with this
// description. The result is that of [Fleet.Require].
func (a *Fleet) RequireFor(ctx context.Context, r *sched.Request, kind ledger.Kind, description []byte) (isUnmet bool) {
	s := request.SpecOf(description)
	isUnmet = a.Require(ctx, r, s.Needs(kind))
	if kind == ledger.Network {
		a.RequirePaths(ctx, r, s.Parents())
	}
	return isUnmet
}

// reportAge is how long an engine's report that it lacks a feature counts. The engine may be
// restarted with the feature. An engine that lacks nothing is asked only once, because its own
// agent notices a change.
const reportAge = time.Minute

// Abilities returns the features of the engines that have reported them, by the node's ID. It asks
// the others, and after a while also those that do not meet all needs.
func (h *Hosts) Abilities(ctx context.Context, needs []request.Need) map[string]request.Abilities {
	var asking sync.WaitGroup
	for _, one := range h.All() {
		h.readAbout(one.ID)
		h.Mu.Lock()
		known, ok := h.able[one.ID]
		h.Mu.Unlock()
		unmet := func(n request.Need) bool { return !n.Met(&known) }
		if ok && (!slices.ContainsFunc(needs, unmet) || time.Since(known.At) < reportAge) || !h.Answers(one.ID) {
			continue
		}
		asking.Go(func() {
			defer h.AwaitConnecting(ctx, one.ID)()
			if can, ok := h.askAbilities(ctx, one.ID); ok {
				h.Mu.Lock()
				defer h.Mu.Unlock()
				h.able[one.ID] = can
			}
		})
	}
	asking.Wait()
	all := map[string]request.Abilities{}
	h.Mu.Lock()
	defer h.Mu.Unlock()
	for id, can := range h.able {
		all[id] = can
	}
	return all
}

func (h *Hosts) askAbilities(ctx context.Context, id string) (request.Abilities, bool) {
	var info system.Info
	body, err := h.Get(ctx, id, "/info", nil)
	if err != nil || json.Unmarshal(body, &info) != nil {
		return request.Abilities{}, false
	}
	return request.AbilitiesOf(info), true
}

// Require restricts a container to the hosts whose engines meet its needs. If no host is known to meet
// one that engines check themselves, the request prefers the host that was asked, and isUnmet is true.
func (a *Fleet) Require(ctx context.Context, r *sched.Request, needs []request.Need) (isUnmet bool) {
	if len(needs) == 0 {
		return false
	}
	can, all := a.Hosts.Abilities(ctx, needs), a.Hosts.All()
	for _, n := range needs {
		var able, unknown []string
		for _, h := range all {
			if its, told := can[h.ID]; !told {
				unknown = append(unknown, h.ID)
			} else if n.Met(&its) {
				able = append(able, h.ID)
			}
		}
		if n.Plugin != "" && len(able) < len(all) {
			able = append(able, a.hostsWithPlugin(ctx, n.Plugin)...)
		}
		if len(able) == 0 && n.EngineRefuses {
			a.PreferAsked(r)
			isUnmet = true
			continue
		}
		if able = slices.Compact(slices.Sorted(slices.Values(append(able, unknown...)))); len(able) < len(all) {
			r.Only = append(r.Only, sched.Rule{Words: "the need for " + n.Words, Hosts: able})
		}
	}
	return isUnmet
}

// hostsWithPlugin returns the hosts that have the files of a plugin with this name.
func (a *Fleet) hostsWithPlugin(ctx context.Context, name string) (ids []string) {
	for _, one := range a.Hosts.Each(ctx, local.PathHas, url.Values{"plugin": {name}}) {
		var told struct{ Plugins []string }
		if one.Err == nil && json.Unmarshal(one.Body, &told) == nil && len(told.Plugins) > 0 {
			ids = append(ids, one.ID)
		}
	}
	return ids
}
