package containers

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// A host may stop giving GPUs after a container was made there. Its holder then recreates the container, so that it
// gets them in another way, or makes the GPUs unavailable. In that case a container that has never run moves to another host.

// wantsGPUs reports whether the placement, which may be nil, has GPUs and does not wait in the queue. The queue has its
// own way around such hosts.
func wantsGPUs(p *ledger.Placement) bool {
	return p.IsMade() && !p.HasQueueEntry() && len(p.Place().GPUs) > 0
}

// Prepare is [fleet.Fleet.Claim] for a client that will not follow the container to another ID, because it
// attaches to it. The holder also tests that the container will get its GPUs and datasets.
func (a *Containers) Prepare(ctx context.Context, t ledger.Target) (ledger.Target, error) {
	now, err := a.claim(ctx, t, false, ledger.StartDue)
	if err != nil || t.Placement.HasQueueEntry() {
		return now, err
	}

	// A container that has kept its place may be recreated at its start, too. Claim has prepared one that rested.
	p := now.Placement
	keptDatasets := p.IsMade() && len(p.Data) > 0 && t.Placement.State() == ledger.StateHolding
	if mayBeRecreated := wantsGPUs(p) || keptDatasets || p.IsMade() && p.WasGiven(); !mayBeRecreated || a.StateOf(ctx, p) == "running" {
		return now, nil
	}
	if other, ok := a.findSupply(ctx, now); ok {
		return other, nil
	}
	return now, nil
}

// claim is [fleet.Fleet.Claim], but moves a container whose host has no place for it because it gives no GPUs.
func (a *Containers) claim(ctx context.Context, t ledger.Target, wait bool, start ledger.ClientStart) (ledger.Target, error) {
	now, err := a.Claim(ctx, t, wait, start)
	if wire.IsEngineError(err) && wantsGPUs(t.Placement) {
		if moved, ok := a.moveToGPUs(ctx, t.Placement.ID); ok {
			return moved, nil
		}
	}
	return now, err
}

// sendStart passes on a start or a restart. If that fails for a container with GPUs, and another container takes
// its place, it starts that one. As on an engine, a start that fails removes a container with --rm, also if it is
// the holder that refuses: "docker run" waits for that before it shows the error.
func (a *Containers) sendStart(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	send := func(to ledger.Target) *wire.Recorder {
		answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
		a.Send(answer, c, to.Node, to.Container)
		return answer
	}
	wasAway := a.hasVolumesAway(t.Placement)
	answer := send(t)
	if wasAway && answer.Status == http.StatusConflict && t.Placement.Patient {
		a.ReadSoon(c.Context())
		if p := a.Refresh(t).Placement; a.hasLostVolume(p) {
			if _, err := a.JoinQueue(c.Context(), p, ledger.StartArrived); err != nil {
				return a.CallVolumes(c).InError(err)
			}
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
	}
	// The holder has just tested the GPUs then, and to make the container ready once more would undo a stop.
	mayBeStopped := answer.Status == http.StatusConflict && (c.URL.Query().Has(local.QueryReadied) || wasAway)
	if wantsGPUs(t.Placement) && !mayBeStopped && answer.Status >= http.StatusBadRequest && answer.Status < http.StatusBadGateway {
		if other, ok := a.findSupply(c.Context(), t); ok {
			answer = send(other)
		}
	}
	refused := answer.Status >= http.StatusBadRequest && answer.Status != http.StatusBadGateway // that one may have started
	if refused && c.Row.Path == fleet.PathStart && a.Refresh(t).Placement.State() == ledger.StateHolding {
		a.autoRemove(context.WithoutCancel(c.Context()), t)
	}
	a.passAnswer(w, c, answer)
	return nil
}

// hasLostVolume reports whether a container, which may be nil, rests because another one has used its volume first.
func (a *Containers) hasLostVolume(p *ledger.Placement) bool {
	away := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.VolumesAway(p) })
	return p.State() == ledger.StateResting && !p.Stopped && slices.ContainsFunc(away, func(o *ledger.Object) bool {
		was := o.Transferred
		return was != nil && was.Reason == ledger.AbortInUse && o.Destination() != p.Node
	})
}

// passAnswer passes on the short answer of a holder. In a refusal of the cluster, volumes get the caller's names.
func (a *Containers) passAnswer(w http.ResponseWriter, c *fleet.Call, answer *wire.Recorder) {
	body := answer.Body.Bytes()
	maps.Copy(w.Header(), answer.Headers)
	if answer.Headers.Get(protocol.HeaderRefusal) != "" && json.Valid(body) {
		body = wire.EditString(body, "message", a.CallVolumes(c).InText)
		w.Header().Del("Content-Length")
	}
	w.WriteHeader(answer.Status)
	w.Write(body)
}

// findSupply asks the holder whether the container gets its GPUs. It returns the container that has taken its place
// for that, on the same host or another. It returns false if there is none.
func (a *Containers) findSupply(ctx context.Context, t ledger.Target) (ledger.Target, bool) {
	p := *t.Placement
	p.Container = t.Container
	now, err := a.Readied(ctx, &p)
	if wire.IsEngineError(err) {
		return a.moveToGPUs(ctx, p.ID)
	}
	return now, err == nil && now.Container != t.Container
}

// moveToGPUs moves a container to another host if its own has closed one of its GPUs for a fault, it has never
// run, and nothing ties it. It returns the new container, or false if it stays.
func (a *Containers) moveToGPUs(ctx context.Context, placement string) (ledger.Target, bool) {
	life := context.WithoutCancel(ctx)
	ctx, cancel := context.WithTimeout(life, decideTimeout)
	defer cancel()
	if a.Cfg.Log.Read(ctx) != nil {
		return ledger.Target{}, false
	}
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement {
		if p := l.Placement(placement); wantsGPUs(p) && p.Request.Host == "" && hasFaultyGPU(l.Host(p.Node), p.Place()) {
			return p
		}
		return nil
	})
	if p == nil {
		return ledger.Target{}, false
	}
	body, err := a.unstarted(ctx, p)
	var spec *request.Spec
	if err == nil {
		spec, err = request.Read(body)
	}
	if err != nil {
		a.Log.Debug("container not moved", "container", p.Name, "err", err)
		return ledger.Target{}, false
	}
	wants := *p
	wants.Request.Only = slices.Clone(p.Request.Only)
	a.Require(ctx, &wants.Request, spec.Needs(false)) // it keeps the runtime that its host has given it
	candidates := a.findHostFor([]*peer{{Placement: &wants}}, nil, &wants.Request)
	if len(candidates) == 0 {
		return ledger.Target{}, false
	}
	index, refusal, err := a.move(life, &ledger.Move{Placements: []string{p.ID}, Candidates: candidates})
	if refusal != nil {
		a.Log.Debug("container not moved", "container", p.Name, "err", refusal)
		return ledger.Target{}, false
	}
	if err == nil {
		err = a.carry(life, p, index, body)
	}
	if err != nil {
		a.Log.Warn("could not move a container to a host that gives GPUs", "container", p.Name, "err", err)
	}
	now := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(p.ID) })
	if !now.IsMade() || now.Container == p.Container {
		return ledger.Target{}, false
	}
	return ledger.Target{Node: now.Node, Container: now.Container, Name: now.Name, Placement: now}, true
}

// hasFaultyGPU reports whether one of the granted GPUs is unavailable, and not only because others use it.
func hasFaultyGPU(h *sched.Host, g *sched.Grant) bool {
	return h != nil && slices.ContainsFunc(h.GPUs, func(c sched.GPU) bool {
		return slices.Contains(g.GPUs, c.UUID) && c.Unavailable.IsLasting()
	})
}
