package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"ddocker/api/local"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

// requireOfGPUs adds to an order with GPUs what its image and its own environment require of them. If no
// host describes the image, only the container's variables count.
func (a *Containers) requireOfGPUs(ctx context.Context, o *Order) {
	r := &o.Reserve.Request
	var own struct{ Env []string }
	if !r.AllGPUs && len(r.GPUs) == 0 || json.Unmarshal(o.body, &own) != nil {
		return
	}
	r.Requires = sched.ReadRequirements(slices.Concat(a.images.ImageConfig(ctx, o.Reserve.Image).Env, own.Env))
	if len(r.Requires) == 0 || ledger.See(a.Cfg.Log, (*ledger.Ledger).KeepsTraits) {
		return
	}
	if rule, excludes := a.askSuitedHosts(ctx, r); excludes {
		r.Only = append(r.Only, rule)
	}
	r.Requires = nil
}

// askSuitedHosts stands in for requirements while the ledger cannot keep them. It returns a rule against the
// hosts that report no GPU that meets them, and whether there are such hosts. Older releases do not report
// enough to be certain.
func (a *Containers) askSuitedHosts(ctx context.Context, r *sched.Request) (rule sched.Rule, excludes bool) {
	unsuited := map[string]bool{}
	var reasons []string
	for _, one := range a.Hosts.Each(ctx, local.PathGPUs, nil) {
		var state gpu.State
		reports := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(one.ID) != nil && l.Node(one.ID).ReportsTraits() })
		if !reports || one.Err != nil || json.Unmarshal(one.Body, &state) != nil {
			continue
		}
		h := &sched.Host{Name: one.Name}
		for _, g := range state.GPUs {
			h.GPUs = append(h.GPUs, sched.GPU{Traits: sched.Traits{
				Driver: state.Driver, CUDA: state.CUDA, Brand: g.Brand, Arch: g.Arch, Unchecked: state.Unchecked,
			}})
		}
		if shortage, is := h.Unsuited(&sched.Request{GPUs: []sched.GPURequest{{}}, Requires: r.Requires}); is {
			unsuited[one.ID], reasons = true, append(reasons, shortage.String())
		}
	}
	if len(reasons) == 0 {
		return rule, false
	}
	for _, h := range a.Hosts.All() {
		if !unsuited[h.ID] {
			rule.Hosts = append(rule.Hosts, h.ID)
		}
	}
	slices.Sort(rule.Hosts)
	rule.Words = fmt.Sprintf("the needs of its image (%s; %s)", slices.Min(reasons), r.WayOut())
	return rule, true
}
