package containers

import (
	"context"
	"encoding/json"
	"slices"

	"ddocker/api/images"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// requireOfGPUs adds to an order with GPUs what its image and its own environment require of them.
func (a *Containers) requireOfGPUs(ctx context.Context, o *Order) (err error) {
	r := &o.Reserve
	var own struct{ Env []string }
	if !r.Request.WantsGPUs() || json.Unmarshal(o.body, &own) != nil {
		return nil
	}

	env := slices.Concat(a.images.ImageConfig(ctx, r.Image).Env, own.Env)
	r.Request.Requires, err = a.images.FindRequirements(ctx, images.ImageUse{Name: r.Image, ID: r.ImageID, Owner: r.Owner, Env: env})
	return err
}

// FindRequirements returns what an existing container requires of other GPUs. Env has its image's variables too.
func (a *Containers) FindRequirements(ctx context.Context, p *ledger.Placement, env []string) ([]sched.Requirement, error) {
	found, err := a.images.FindRequirements(ctx, images.ImageUse{Name: p.Image, ID: p.ImageID, Owner: p.Owner, Env: env})
	if err != nil && !p.Request.WantsGPUs() { // so its image was not read at its create either
		return nil, err
	}

	// The variables stay, so a requirement is missing only if its clue is: a host is silent, or a name was removed.
	if len(found) < len(p.Request.Requires) {
		return p.Request.Requires, nil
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
		return p.Request.Requires, nil
	}
	return found, nil
}
