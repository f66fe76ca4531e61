package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/sched"
)

// limits has the fields of Docker's update about which the ledger decides. Zero means no change.
type limits struct {
	NanoCpus, CPUQuota, CPUPeriod, Memory int64
	CpusetCpus                            string
}

// Update changes the limits of a container of this node. Body is that of Docker's update, in the
// given API version. The additional cores and memory must be free on this node; if they are not, a
// *ledger.Refusal says what is missing. Until the engine has answered, the ledger holds both the
// old and the new limits, and afterwards only those that the container has.
//
// Once an update has started, it continues if ctx ends.
func (n *Runners) Update(ctx context.Context, container, version string, body []byte) (int, []byte, error) {
	r, id, err := n.take(ctx, container)
	if err != nil {
		return 0, nil, err
	}
	return n.Share(ctx, nil, "", func() (int, []byte, error) {
		defer n.release(r)
		if err := n.CheckUnfrozen(id); err != nil {
			return 0, nil, err
		}
		n.remember(r, func(m *Memory) { m.Updating = true })
		defer n.remember(r, func(m *Memory) { m.Updating = false })
		return n.updateWithPolicy(id, version, body)
	}, nil)
}

func (n *Runners) updateInTurn(container, version string, body []byte) (status int, reply []byte, err error) {
	p := n.PlacementOf(container)
	if p == nil && n.Cfg.Log.Read(n.Life) == nil {
		p = n.PlacementOf(container)
	}
	if p == nil {
		if p, err = n.placeStray(container); err != nil {
			return 0, nil, err
		}
	}
	var wanted limits
	if err := json.Unmarshal(body, &wanted); err != nil {
		return 0, nil, &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf("read the request to update: %v", err)}
	}
	if wanted == (limits{}) {
		return n.updateEngine(container, version, body) // cores and memory stay as they are
	}
	now, err := n.container(container)
	if p == nil {
		switch refusal, no := errors.AsType[*ledger.Refusal](err); {
		case err != nil && !(no && refusal.Code == ledger.Unknown):
			return 0, nil, fmt.Errorf("update %s: find out whether it belongs to the cluster: %w", container, err)
		case err == nil && n.reservedFor(now):
			return 0, nil, host.Busy("container %s on %s is not confirmed in the cluster yet: try again in a moment", now.Name, n.Cfg.Name)
		}
		return n.updateEngine(container, version, body) // it does not belong to the cluster
	}
	if err != nil {
		return 0, nil, fmt.Errorf("update %s: read its limits: %w", p.Name, err)
	}
	if wanted == (limits{CPUPeriod: wanted.CPUPeriod}) && now.CPUQuota <= 0 {
		return n.updateEngine(container, version, body) // without a quota, the period has no effect
	}
	wanted.keepQuota(now)
	if wanted.Memory <= 0 && holdsBoth(p) {
		wanted.Memory = now.Memory // it may come from an earlier change whose outcome is unknown
	}
	want, err := wanted.limitFor(p)
	if err != nil {
		return 0, nil, &ledger.Refusal{Code: ledger.Invalid, Message: err.Error()}
	}
	return n.update(p, want, version, body, now, &wanted)
}

// reservedFor reports whether the container was created for a placement that is not confirmed.
func (n *Runners) reservedFor(c *engine.Container) (reserved bool) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		p := l.Placement(c.Placement)
		reserved = p != nil && p.Node == n.Cfg.ID && p.Container == "" && host.Belongs(p, c)
	})
	return reserved
}

// keepQuota fills in the container's present quota and period where the update changes only the
// other one.
func (w *limits) keepQuota(now *engine.Container) {
	if w.CPUQuota <= 0 && w.CPUPeriod > 0 && w.NanoCpus <= 0 {
		w.CPUQuota = now.CPUQuota
	}
	if w.CPUPeriod <= 0 {
		w.CPUPeriod = now.CPUPeriod
	}
}

// container returns one of the engine's containers, or a refusal with the code Unknown.
func (n *Runners) container(id string) (*engine.Container, error) {
	list, err := n.Cfg.Engine.ContainersByID(n.Life, id)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list, func(c engine.Container) bool { return c.ID == id })
	if at < 0 {
		return nil, &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: " + id}
	}
	return &list[at], nil
}

// limitFor returns the command that makes the placement ask for these limits.
func (w *limits) limitFor(p *ledger.Placement) (c ledger.Limit, err error) {
	c = ledger.Limit{Placement: p.ID, MilliCPU: p.Request.MilliCPU, Cores: p.Request.Cores, Memory: p.Request.Memory}
	switch {
	case w.CpusetCpus != "":
		c.MilliCPU = 0
		c.Cores, err = sched.ParseCPUSet(w.CpusetCpus)
	case w.NanoCpus > 0:
		c.Cores, c.MilliCPU = sched.CPUSet{}, sched.Thousandths(w.NanoCpus)
	case w.CPUQuota > 0:
		c.Cores, c.MilliCPU = sched.CPUSet{}, sched.QuotaThousandths(w.CPUQuota, w.CPUPeriod)
	}
	if w.Memory > 0 {
		c.Memory = w.Memory
	}
	return c, err
}

// update makes the ledger hold the old and the new limits, lets the engine change the container,
// and then makes the ledger hold only those that the container has.
func (n *Runners) update(old *ledger.Placement, want ledger.Limit, version string, body []byte, now *engine.Container, wanted *limits) (status int, reply []byte, err error) {
	asked := sched.Request{MilliCPU: want.MilliCPU, Cores: want.Cores}
	if lacks := n.Creator.MissingLimits(); !lacks.Enforces(asked.Pinned() > 0, asked.Pinned() == 0 && asked.MilliCPU > 0, want.Memory > 0) {
		return 0, nil, &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf("update %s on %s: %s", old.Name, n.Cfg.Name, lacks)}
	}
	want.Keep = true
	held, err := n.ProposeLimit(want)
	if err != nil {
		return 0, nil, err
	}
	want.Keep, want.Pin = false, pinnedCores(old, held, want)
	if err := n.Creator.MovePinned(n.Life); err != nil { // moves others off the cores that it gets
		n.takeBack(old)
		return 0, nil, fmt.Errorf("free cores %s of %s: %w", want.Pin, n.Cfg.Name, err)
	}
	body, err = writeLimits(body, want, n.sharedWith(old), now, wanted)
	if err != nil {
		n.takeBack(old)
		return 0, nil, &ledger.Refusal{Code: ledger.Invalid, Message: err.Error()}
	}
	status, reply, err = n.updateEngine(old.Container, version, body)
	switch {
	case ledger.RefusalIn(err) != nil:
		n.takeBack(old)
		return 0, nil, err
	case err != nil:
		return 0, nil, err // the outcome is unknown: both stay held until SettleLimits, or the next update, has seen it
	case status/100 == 2:
		n.settleLimit(want)
	case status >= host.StatusFailed && !old.Rests() && !n.fitsGrant(old):
		n.Log.Warn("update failed, but the container may have the new limits: old and new ones stay reserved", "container", old.Name, "status", status)
	default:
		n.takeBack(old)
	}
	return status, reply, nil
}

// takeBack makes the ledger hold what it held before a change that was not made. If the outcome of
// an earlier change is still unknown, everything stays held until SettleLimits has seen the
// container's limits. They may be higher than what the placement asks for.
func (n *Runners) takeBack(old *ledger.Placement) {
	if !old.Rests() && holdsBoth(old) {
		return
	}
	n.settleLimit(ledger.Limit{
		Placement: old.ID, MilliCPU: old.Request.MilliCPU, Cores: old.Request.Cores, Memory: old.Request.Memory, Pin: old.Grant.Cores,
	})
}

// fitsGrant reports whether the container has no more than the placement was granted.
func (n *Runners) fitsGrant(p *ledger.Placement) bool {
	c, err := n.container(p.Container)
	if err != nil {
		return false
	}
	if g := &p.Grant; g.IsUnpinned() {
		return c.Memory == g.Memory && (g.MilliCPU == 0) == (c.NanoCPUs == 0) && c.NanoCPUs <= g.MilliCPU*1e6
	}
	return c.Memory == p.Grant.Memory && sched.CPUs(c.Cores...).Minus(p.Grant.Cores).Count() == 0
}

// pinnedCores returns the cores that a placement gets, given what it had and what it holds during
// the change. It returns none if the placement will share its cores.
func pinnedCores(old, held *ledger.Placement, want ledger.Limit) sched.CPUSet {
	asked := sched.Request{MilliCPU: want.MilliCPU, Cores: want.Cores}
	switch n := asked.Pinned(); {
	case want.Cores.Count() > 0:
		return want.Cores
	case n > old.Grant.Cores.Count():
		return held.Grant.Cores
	default:
		return old.Grant.Cores.First(n)
	}
}

// sharedWith returns the cores for a container that gives up its own. It returns none for a
// container that has none of its own, because that one stays where it is.
func (n *Runners) sharedWith(p *ledger.Placement) (shared sched.CPUSet) {
	if p.Grant.IsUnpinned() {
		return shared
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if h := l.Host(n.Cfg.ID); h != nil {
			shared = h.Shared().Union(p.Grant.Cores)
		}
	})
	return shared
}

// ProposeLimit makes the ledger change what a placement holds.
func (n *Runners) ProposeLimit(c ledger.Limit) (*ledger.Placement, error) {
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	result, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Limit: &c})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return nil, refusal
	}
	if err == nil {
		err = n.Cfg.Log.Wait(ctx, index)
	}
	if err != nil {
		return nil, fmt.Errorf("change the limits of a container: %w", err)
	}
	return result.Placement, nil
}

// settleLimit makes the ledger hold the outcome of a change.
func (n *Runners) settleLimit(c ledger.Limit) {
	if _, err := n.ProposeLimit(c); err != nil {
		n.Log.Warn("placement holds more than its container has, until the container is updated or removed", "placement", c.Placement, "err", err)
	}
	n.Kick() // other containers may use its cores again
}

// writeLimits writes the new limits into the body of an update. It uses the form in which the
// container has its limit, quota or NanoCpus, because the engine refuses the other one. Shared are
// the cores for a container that gives up its own.
func writeLimits(body []byte, c ledger.Limit, shared sched.CPUSet, now *engine.Container, wanted *limits) ([]byte, error) {
	var top host.Object
	if err := json.Unmarshal(body, &top); err != nil || top == nil {
		return nil, fmt.Errorf("read the request to update: it is not a JSON object")
	}
	for _, key := range []string{"NanoCpus", "CpuQuota", "CpuPeriod", "CpusetCpus"} {
		top.Remove(key)
	}

	// With the lab's default, the engine has chosen a limit for swap, and would refuse more memory than that.
	var swap struct{ MemorySwap int64 }
	hasDefault := now.Memory == 0 && now.Labels[engine.LabelDefaults] != ""
	if hasDefault && wanted.Memory > 0 && json.Unmarshal(body, &swap) == nil && swap.MemorySwap == 0 {
		top.Set("MemorySwap", 2*wanted.Memory)
	}

	milli, on := c.MilliCPU, shared
	if c.Pin.Count() > 0 {
		// A quota that the container had before cannot be removed, so it is set to match the cores.
		milli, on = int64(c.Pin.Count())*sched.Core, c.Pin
	}
	if on.Count() > 0 {
		top.Set("CpusetCpus", create.CoreList(on, wanted.CpusetCpus))
	}
	switch {
	case milli == 0:
	case now.CPUQuota > 0 || now.CPUPeriod > 0:
		period := cmp.Or(wanted.CPUPeriod, 100_000)
		quota := milli * period / sched.Core
		if sched.QuotaThousandths(wanted.CPUQuota, period) == milli {
			quota = wanted.CPUQuota // to the microsecond
		}
		top.Set("CpuPeriod", period)
		top.Set("CpuQuota", quota)
	default:
		top.Set("NanoCpus", milli*1e6)
	}
	return json.Marshal(top)
}

// updateEngine passes an update to the engine.
func (n *Runners) updateEngine(container, version string, body []byte) (status int, reply []byte, err error) {
	if err := n.Creator.KeepGPUs(n.Life, container); err != nil {
		return 0, nil, host.Busy("update: nothing was changed: %v; try again, or stop the container first", err)
	}
	status, reply, err = n.Cfg.Engine.Update(n.Life, container, version, body)
	if err != nil {
		return 0, nil, fmt.Errorf("update: the Docker Engine of %s did not answer, see \"docker inspect\" for the container's limits: %w", n.Cfg.Name, err)
	}
	return status, reply, nil
}
