package containers

import (
	"context"
	"encoding/json"
	"slices"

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
}
