package runner

import (
	"context"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/sched"
)

// A container that was made without the cluster has no placement, and its GPUs are free while it is stopped. It cannot get
// other GPUs, so it starts only if no other user holds those that it names.

// admitUnmanaged returns the GPUs that a container without a placement takes with its start, or an error if another user holds one.
func (n *Runners) admitUnmanaged(ctx context.Context, container string, restart bool) (gpus []string, err error) {
	has, err := n.Cfg.Engine.Details(ctx, container)
	switch {
	case engine.IsNotFound(err): // the engine words the refusal
		return nil, nil
	case err != nil, len(has.GPUs) == 0, has.Running && !restart:
		return nil, err
	}
	c, err := n.container(container)
	if err != nil {
		return nil, err
	}
	if p := n.Placement(c.Placement); p != nil && p.Name == c.Name { // only its confirmation is missing
		return nil, nil
	}
	if stray, err := n.isStray(ctx, container); stray || err != nil { // see readyStray
		return nil, err
	}
	n.FreePlaces(ctx)
	soon, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	n.Cfg.Log.Read(soon) // without a leader, the engine still shows who runs on a GPU
	running, err := n.Cfg.Engine.Running(ctx)
	if err != nil {
		return nil, err
	}
	devices, _ := n.GPUs.Registered()
	files := n.GPUs.Files()
	match := func(asked []string) []string { return create.MatchGPUs(create.ReplaceGPUFiles(asked, files), devices) }
	var taken []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		owner := l.UnmanagedOwners()[container]
		taken = l.GPUsOfOthers(n.Cfg.ID, owner)
		for _, other := range running {
			if t, _ := l.Resolve(other.ID); other.ID != container && t.Owner() != owner {
				taken = append(taken, match(other.GPUs)...)
			}
		}
	})
	gpus = match(has.GPUs)
	for _, gpu := range devices {
		if slices.Contains(gpus, gpu.UUID) && slices.Contains(taken, gpu.UUID) {
			return nil, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				`container %s cannot start: it was created without ddocker for GPU %s of host %s, which another user holds. `+
					`Try again when "ddocker nvidia-smi" shows that GPU as free, or save the container with "ddocker commit" and run that image with --gpus`, has.Name, gpu.Index, n.Cfg.Name)}
		}
	}
	return gpus, nil
}

// reportUnmanaged records the GPUs of such a container after its start, so that the next create does not get them. A reconciliation
// follows, which corrects the record if the start or this report has failed.
func (n *Runners) reportUnmanaged(container string, gpus []string) {
	ctx, cancel := context.WithTimeout(n.Life, leaderPatience)
	defer cancel()
	devices, _ := n.GPUs.Registered()
	_ = n.CorrectUnmanaged(ctx, container, func(o *ledger.Observe) {
		if at := slices.IndexFunc(o.Containers, func(c ledger.UnmanagedContainer) bool { return c.ID == container }); at >= 0 {
			o.Containers = slices.Clone(o.Containers)
			o.Containers[at].Grant.GPUs, o.Containers[at].Grant.Of = gpus, sched.ParentGPUs(devices, gpus)
		}
	})
}
