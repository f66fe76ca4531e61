package containers

import (
	"context"
	"encoding/json"
	"slices"

	"ddocker/api/images"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// requireOfGPUs adds to an order with GPUs what its image and its own environment require of them. If no
// host describes the image, only its name and the container's variables count.
func (a *Containers) requireOfGPUs(ctx context.Context, o *Order) {
	r := &o.Reserve
	var own struct{ Env []string }
	if !r.Request.WantsGPUs() || json.Unmarshal(o.body, &own) != nil {
		return
	}

	env := slices.Concat(a.images.ImageConfig(ctx, r.Image).Env, own.Env)
	r.Request.Requires = a.images.FindRequirements(ctx, images.ImageUse{Name: r.Image, ID: r.ImageID, Owner: r.Owner, Env: env})
}

// FindRequirements returns what an existing container requires of other GPUs. Env has its image's variables too.
func (a *Containers) FindRequirements(ctx context.Context, p *ledger.Placement, env []string) []sched.Requirement {
	found := a.images.FindRequirements(ctx, images.ImageUse{Name: p.Image, ID: p.ImageID, Owner: p.Owner, Env: env})

	// The variables stay, so a requirement is missing only if its clue is: a host is silent, or a name was removed.
	if len(found) < len(p.Request.Requires) {
		return p.Request.Requires
	}

	// A container that has got GPUs on which its image cannot run may have other libraries by now.
	there := p.Request
	there.Requires = found
	isProvedWrong := p.Request.WantsGPUs() && !p.Waits() && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		h := l.Host(p.Node)
		if h == nil {
			return false
		}
		_, isUnsuited := h.Unsuited(&there)
		return isUnsuited
	})
	if isProvedWrong {
		return p.Request.Requires
	}
	return found
}
