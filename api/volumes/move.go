package volumes

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// decideTimeout is how long the ledger may take to decide on a move.
const decideTimeout = 30 * time.Second

// moveVolume plans a move, and begins it.
func (a *Volumes) moveVolume(w http.ResponseWriter, c *fleet.Call) error {
	var r protocol.VolumeMoveRequest
	body := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody))
	body.DisallowUnknownFields()
	if err := body.Decode(&r); err != nil && err != io.EOF {
		return wire.Invalid("read the request: %s", err)
	}
	if r.DryRun {
		c.Request = c.WithContext(fleet.AsDryRun(c.Context()))
	}
	plan, err := a.PlanMove(c, c.Ref, r.Host)
	args := url.Values{"to": {cmp.Or(plan.To, r.Host)}, "from": {plan.From}}
	if r.DryRun {
		args.Set("dry-run", "1")
	}
	c.Audit.With(args)
	if err == nil && !r.DryRun && !plan.Stays {
		plan.ID, err = a.BeginMove(c.Context(), plan.Start)
	}
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	wire.Reply(w, http.StatusOK, plan.MovePlan)
	return nil
}

// BeginMove proposes a move that [Volumes.PlanMove] has planned, and returns its ID. It goes on if ctx ends.
func (a *Volumes) BeginMove(ctx context.Context, start ledger.StartTransfer) (id uint64, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), decideTimeout)
	defer cancel()
	if id, err = a.Decide(ctx, ledger.Command{ID: objects.NewID(), StartTransfer: &start}); err != nil {
		return 0, err
	}
	o := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, start.Volumes[0]) })
	switch { // it may have joined an earlier move
	case o != nil && o.Transfer != nil:
		return min(id, o.Transfer.ID), nil
	case o != nil && o.Transferred != nil:
		return min(id, o.Transferred.ID), nil
	}
	return id, nil
}

// findMovable returns a volume of the cluster, or says why a volume of that name has no moves.
func (a *Volumes) findMovable(ctx context.Context, name string) (*ledger.Object, error) {
	a.ReadSoon(ctx)
	f, err := a.Objects.FindObject(ctx, ledger.Volume, name)
	if err == nil && f.Object == nil {
		err = refuseUnmanaged(f.Name, a.Hosts.Name(f.Node))
	}
	return f.Object, err
}

// cancelMove ends a move that has not arrived, also one that a container or a drain has begun.
func (a *Volumes) cancelMove(w http.ResponseWriter, c *fleet.Call) error {
	o, err := a.findMovable(c.Context(), c.Ref)
	if err == nil && o.Transfer == nil {
		err = &ledger.Refusal{Code: ledger.Conflict, Message: "volume " + o.Name + " is not moving: it is on host " + a.Hosts.Name(o.Home)}
	}
	if err == nil {
		t := o.Transfer
		c.Audit.With(url.Values{"from": {a.Hosts.Name(t.From)}, "to": {a.Hosts.Name(t.To)}})
		_, err = a.Decide(c.Context(), ledger.Command{AbortTransfer: &ledger.AbortTransfer{Volume: o.Name, Transfer: t.ID, Reason: ledger.AbortCancelled, Why: "the move was cancelled"}})
	}
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// showMove says where a volume is, and how far its move has come.
func (a *Volumes) showMove(w http.ResponseWriter, c *fleet.Call) error {
	names := a.CallVolumes(c)
	o, err := a.findMovable(c.Context(), c.Ref)
	if err != nil {
		return names.InRefusal(err)
	}
	m := protocol.Move{Host: a.Hosts.Name(o.Home)}
	if t, was := o.Transfer, o.Transferred; t != nil {
		now := a.DescribeTransfers(c.Context(), []*ledger.Object{o}, nil)[o.Name]
		m.ID, m.Stage, m.From, m.To, m.Received, m.Bytes = t.ID, protocol.MoveCopying, now.From, now.To, now.Received, now.Bytes
		if t.Stage == ledger.TransferSwitched {
			m.Stage = protocol.MoveSwitching
		}
		if now.Silent != "" {
			m.Silent = []string{now.Silent}
		}
		if a.SeesOf(c, t.By) {
			m.By = t.By
		}
	} else if was != nil {
		m.ID, m.Stage, m.From, m.To, m.Ended = was.ID, protocol.MoveDone, was.From, was.To, was.At
		if was.Why != "" {
			m.Stage, m.Why = protocol.MoveFailed, names.InText(a.Tell(c, ledger.Sentence{{Words: was.Why}}))
		}
		if !c.Caller.Manages(o.Owner) { // it may name a file
			m.Why = status.HideReason(m.Why)
		}
	}
	for _, p := range ledger.See(a.Cfg.Log, (*ledger.Ledger).Migrating) {
		if slices.ContainsFunc(p.Migration.Volumes, func(v ledger.MountedVolume) bool { return v.Name == o.Name }) && a.SeesOf(c, p.Owner) {
			m.With = p.Name
		}
	}
	wire.Reply(w, http.StatusOK, m)
	return nil
}
