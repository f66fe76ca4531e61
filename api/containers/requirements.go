package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
)

// requireOfCards adds to an order with GPUs what its image and its own environment require of them. If no
// host describes the image, only the container's variables count.
func (a *Containers) requireOfCards(ctx context.Context, o *Order) {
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
// hosts that report no card that meets them, and whether there are such hosts. Older releases do not report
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
		for _, c := range state.Cards {
			h.Cards = append(h.Cards, sched.Card{Traits: sched.Traits{
				Driver: state.Driver, CUDA: state.CUDA, Brand: c.Brand, Arch: c.Arch, Unchecked: state.Unchecked,
			}})
		}
		if lack, is := h.Unsuited(&sched.Request{GPUs: []sched.GPUWish{{}}, Requires: r.Requires}); is {
			unsuited[one.ID], reasons = true, append(reasons, lack.String())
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

// explainUnsuited adds the way out to an explanation in which a host is ruled out for the image.
func explainUnsuited(x *protocol.Explanation, r *sched.Request) {
	var hosts []string
	for _, h := range x.Hosts {
		if h.Unsuited {
			hosts = append(hosts, h.Host)
		}
	}
	if len(hosts) > 0 {
		x.Says += fmt.Sprintf(" Its image cannot run on %s; %s.", strings.Join(hosts, ", "), r.WayOut())
	}
}

// explainRuledOut returns a sentence about the hosts that cannot run the image of a container that has its place,
// or "".
func explainRuledOut(l *ledger.Ledger, p *ledger.Placement) string {
	const shown = 4
	var reasons []string
	for _, h := range l.Hosts() {
		if lack, is := h.Unsuited(&p.Request); is && h.ID != p.Node {
			reasons = append(reasons, lack.String())
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	if more := len(reasons) - shown; more > 0 {
		reasons = append(reasons[:shown], fmt.Sprintf("and %d more hosts likewise", more))
	}
	return fmt.Sprintf(" Ruled out for its image: %s; %s.", strings.Join(reasons, "; "), p.Request.WayOut())
}

// anyImage is the image of a dry run that asks about no image in particular.
const anyImage = "scratch"

// takeHiddenImage returns the image of a dry run if the caller may not see it, or "". The dry run then asks about
// anyImage, so that its answer does not show that the image exists.
func (a *Containers) takeHiddenImage(c *fleet.Call, body map[string]json.RawMessage) (ref string) {
	if json.Unmarshal(body["Image"], &ref) != nil {
		return ""
	}
	if image, err := a.images.IdentifyImage(c.Context(), ref); err != nil || a.May(c, fleet.Sees, &image) == nil {
		return ""
	}
	body["Image"] = wire.Raw(anyImage)
	return ref
}

// explainUnknownImage returns a sentence if a dry run cannot tell what its image requires of cards, or "".
// Hidden is the result of takeHiddenImage.
func (a *Containers) explainUnknownImage(ctx context.Context, r *sched.Request, image, hidden string) string {
	if !r.AllGPUs && len(r.GPUs) == 0 || hidden == "" && (image == anyImage || a.images.InspectImage(ctx, image) != nil) {
		return ""
	}
	return fmt.Sprintf(` No host that answers has image %s, so it is not known which drivers it needs: run "ddocker pull %[1]s" first.`, cmp.Or(hidden, image))
}
