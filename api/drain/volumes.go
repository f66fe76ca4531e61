package drain

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// The containers leave first, with the volumes that only they use. So the other volumes can go where their containers are.

// listIdle returns the volumes of a drained node that none of its containers mounts. A container that cannot leave keeps its
// volumes, because it is to start there again. An old container keeps only those whose names have gone to other volumes.
func listIdle(l *ledger.Ledger, node string) []*ledger.Object {
	leaving := map[string]bool{}
	for _, p := range l.Migrating() {
		for _, name := range p.Volumes {
			leaving[name] = leaving[name] || p.Source() == node
		}
	}
	isHeld := findHeldVolumes(l, node)
	return slices.DeleteFunc(l.Objects(ledger.Volume), func(o *ledger.Object) bool {
		_, isMade := o.Instance(node)
		hasFiles := o.Home == node && isMade && !o.Cache && o.Backing() != ledger.BackingMount
		isUsed := isHeld(o) || o.IsLeft() && l.NameOldUser(node, o.Name) != ""
		return !hasFiles || o.Transfer != nil || isUsed || leaving[o.Name]
	})
}

// moveVolumes moves the idle volumes of this host until ctx ends. It plans one after the other, so that each volume
// of a project sees where the others go.
func (r *round) moveVolumes(ctx context.Context) {
	attempts := map[string]attempt{}
	isBusy := func(l *ledger.Ledger) bool {
		return len(slices.DeleteFunc(l.Transferring(), func(o *ledger.Object) bool { return !o.Transfer.Drain || o.Transfer.From != r.Cfg.Self })) >= atOnce
	}
	for {
		for _, o := range ledger.See(r.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return listIdle(l, r.Cfg.Self) }) {
			volume := resident{blocker: o.DrainBlocker.In(r.order), last: attempts[o.Name]}
			if volume.blocker.IsGivenUp() || time.Now().Before(volume.findNextTry(task{verb: verbMove})) {
				continue
			}
			for ledger.See(r.Cfg.Log, isBusy) {
				if !clock.Tick(ctx, busyPoll) {
					return
				}
			}
			if ledger.See(r.Cfg.Log, func(l *ledger.Ledger) bool { return l.Object(ledger.Volume, o.Name) == o }) { // or the next list knows better
				r.detainVolume(ctx, o, r.beginVolume(ctx, o))
				attempts[o.Name] = attempt{verb: verbMove, at: time.Now(), count: volume.last.count + 1}
			}
		}
		if !clock.Tick(ctx, time.Second) {
			return
		}
	}
}

func (r *round) beginVolume(ctx context.Context, o *ledger.Object) error {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	admin := &fleet.Call{Request: new(http.Request).WithContext(ctx), Caller: fleet.Caller{Name: r.order.By, Role: ledger.Admin}}
	move, err := r.Volumes.PlanMove(admin, o.Name, "")
	if err != nil {
		return err
	}
	move.Start.Drain, move.Start.Round = true, r.order.Round
	if _, err = r.Volumes.BeginMove(ctx, move.Start); err == nil {
		r.recordMove(protocol.PathVolumeMove, o.Name, o.Owner, move.To)
	}
	return err
}

// detainVolume records the error that keeps a volume here, if there is one and it is news.
func (r *round) detainVolume(ctx context.Context, o *ledger.Object, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	found := ledger.Detain{Volume: o.Name, Node: r.Cfg.Self, Round: r.order.Round, Kind: ledger.DrainBlockerFailed}
	if status, _ := errors.AsType[*wire.StatusError](err); status != nil && status.Kind == protocol.KindTied {
		found.Kind = ledger.DrainBlockerTied
	} else if ledger.RefusalIn(err) != nil {
		found.Kind = ledger.DrainBlockerRefused
	}
	found.Why = ledger.See(r.Cfg.Log, func(l *ledger.Ledger) ledger.Sentence { return fleet.ParseSentence(l, err.Error()) })
	if isKnown(o.DrainBlocker.In(r.order), &found) {
		return
	}
	if _, err := r.Decide(ctx, ledger.Command{Detain: &found}); err != nil && ctx.Err() == nil {
		r.Log.Warn("cannot record why a volume has not moved", "volume", o.Name, "err", err)
	}
}

// listMovingVolumes returns the volumes that must leave a node by themselves, come to it, or have left it since the order.
func listMovingVolumes(l *ledger.Ledger, n *ledger.Node) (list []protocol.Evacuee) {
	called := l.AdminVolumeNames()
	add := func(o *ledger.Object, state protocol.EvacueeState, to, why string) {
		list = append(list, protocol.Evacuee{Name: string(called.Of(o.Name)), User: o.Owner, State: state, To: to, Why: why})
	}
	for _, o := range listIdle(l, n.Node) {
		if h := o.DrainBlocker.In(n.Evacuation); h == nil || h.Kind != ledger.DrainBlockerTied {
			state, why := describeBlocker(h)
			add(o, state, "", why)
		}
	}
	for _, o := range l.Objects(ledger.Volume) {
		switch t, was := o.Transfer, o.Transferred; {
		case t.Involves(n.Node):
			add(o, protocol.EvacueeMoves, l.Node(t.To).Name, "")
		case was == nil, was.From != n.Name, was.Why != "", o.Home == n.Node:
		case was.ID > n.Evacuation.ID || was.At.After(n.Evacuation.Since):
			add(o, protocol.EvacueeMoved, was.To, "")
		}
	}
	slices.SortFunc(list, func(a, b protocol.Evacuee) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
