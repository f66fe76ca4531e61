package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// A container starts only where the files of its volumes are. Its start asks for those that are away, and waits for them
// without the runner's turn, so that a stop or a removal can end the wait.

const (
	// unsealPatience is how long this host may lack files that the ledger shows here, and unsealPoll how often it looks for them.
	unsealPatience = 30 * time.Second
	unsealPoll     = 100 * time.Millisecond
	// startFollows is how long after its create a container counts as about to be started, as by "docker run".
	startFollows = 10 * time.Second
)

var (
	errVolumesAway = errors.New("the files of its volumes are not on this host")
	errStarted     = errors.New("another request has started the container")
)

// lacksVolumes reports whether a container cannot be running on the files of its volumes. At the first stage of a transfer from
// its host it can, and then the transfer is aborted. Before a remount it runs on its old volumes.
func lacksVolumes(l *ledger.Ledger, p *ledger.Placement) bool {
	return !p.NeedsRemount() && slices.ContainsFunc(l.VolumesAway(p), func(o *ledger.Object) bool {
		return o.Home != p.Node || o.Transfer.Stage != ledger.TransferSealing
	})
}

// ListVolumes returns the volumes of a container that may move, with those that it has from another container. The placement of
// a displaced container does not name all of them.
func (n *Runners) ListVolumes(ctx context.Context, container string) ([]string, error) {
	p := n.PlacementOf(container)
	if p != nil && !p.Request.FollowsCompanion() && !p.Displaced {
		return p.Volumes, nil
	}
	inspection, err := n.Cfg.Engine.Inspect(ctx, container)
	if engine.IsNotFound(err) {
		return nil, nil // the engine says so
	} else if err != nil {
		return nil, err
	}
	has, err := engine.ReadMakeup(inspection)
	isGone := func(name string) bool { // a volume of that name on another host is a later one
		o := n.Objects.Object(ledger.Volume, name)
		isHere := o != nil && o.Home == n.Cfg.ID
		return p != nil && p.Displaced && !slices.Contains(p.Volumes, name) && !isHere
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(has.Volumes))), isGone), err
}

// holdVolumes keeps the files of a container's volumes on this host until done is called, or returns errVolumesAway. A container
// that does not run must also leave alone what is about to be sealed: another start may be waiting for it.
func (n *Runners) holdVolumes(container string) (done func(), err error) {
	names, err := n.ListVolumes(n.Life, container)
	if err != nil || len(names) == 0 || n.Cfg.Files == nil {
		return func() {}, err
	}
	if done, err = n.Cfg.Files.HoldVolumes(n.Life, names); errors.Is(err, files.ErrPlaceholder) {
		return nil, errVolumesAway
	} else if err != nil {
		return nil, err
	}
	if len(n.listAway(container)) > 0 {
		done()
		return nil, errVolumesAway
	}
	return done, nil
}

// listAway returns the volumes that the ledger does not show on this host, unless their container runs.
func (n *Runners) listAway(container string) []*ledger.Object {
	p := n.PlacementOf(container)
	away := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.VolumesAway(p) })
	if len(away) > 0 {
		if has, err := n.Cfg.Engine.Details(n.Life, container); err == nil && has.Running {
			return nil
		}
	}
	return away
}

// askForVolumes proposes that the volumes come to a placement, unless they are on their way for it. Whether they may is the
// decision of the queue, or of the node that was asked for the start.
func (n *Runners) askForVolumes(p *ledger.Placement, away []*ledger.Object) error {
	bring := &ledger.StartTransfer{To: n.Cfg.ID, For: p.ID, By: p.Owner}
	for _, o := range away {
		if o.Transfer == nil || o.Transfer.For != p.ID || o.Transfer.To != n.Cfg.ID {
			bring.Volumes = append(bring.Volumes, o.Name)
		}
	}
	if len(bring.Volumes) == 0 {
		return nil
	}
	_, err := n.Record(ledger.Command{StartTransfer: bring})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return refusal.Between(fmt.Sprintf("container %s on host %s cannot get its files: ", p.Name, n.Cfg.Name), "")
	} else if err != nil {
		return fmt.Errorf("bring volume %s to host %s: %w", strings.Join(bring.Volumes, ", "), n.Cfg.Name, err)
	}
	return nil
}

// awaitVolumes returns when the files of the volumes are on this host, when they will not come, or with the first error of
// check. It has no deadline of its own: a transfer that makes no progress is aborted.
func (n *Runners) awaitVolumes(ctx context.Context, names []string, check func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.Life, cancel)() // an upload that is not read yet does not notice the end of its connection
	for moved := time.Now(); ctx.Err() == nil; {
		changed, pause := n.Cfg.Changed(), host.LookEvery
		if err := check(); err != nil {
			return err
		}
		arriving, err := n.checkArriving(names)
		if err != nil {
			return err
		}
		if arriving {
			moved = time.Now()
		} else if lacking, err := n.listPlaceholders(ctx, names); len(lacking) == 0 {
			return err
		} else if pause = unsealPoll; time.Since(moved) > unsealPatience {
			return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`host %s does not have the files of volume %s: see "ddocker doctor"`, n.Cfg.Name, lacking[0])}
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("wait for the container's volumes on host %s: %w", n.Cfg.Name, ctx.Err())
}

// checkArriving reports whether one of the volumes is moving to this host. It returns an error if one stays away.
func (n *Runners) checkArriving(names []string) (arriving bool, err error) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range names {
			switch o := l.Object(ledger.Volume, name); {
			case l.LostVolume(name) != nil:
				err = l.ExplainLost(l.VolumeRecord(name), "")
			case !o.IsAwayFrom(n.Cfg.ID):
			case o.Destination() == n.Cfg.ID:
				arriving = true
			case o.Transferred != nil && o.Transferred.To == n.Cfg.Name && o.Transferred.Why != "":
				err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
					`volume %s has not moved from host %s to host %s: %s (see "ddocker volume ls")`, name, o.Transferred.From, n.Cfg.Name, o.Transferred.Why)}
			default:
				err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`volume %s is not on host %s: "ddocker volume move %[1]s %[2]s" brings it there`, name, n.Cfg.Name)}
			}
		}
	})
	return arriving, err
}

// listPlaceholders returns those of the volumes whose files this host does not have.
func (n *Runners) listPlaceholders(ctx context.Context, names []string) (list []string, err error) {
	if n.Cfg.Files == nil {
		return nil, nil
	}
	for _, name := range names {
		if is, err := n.Cfg.Files.IsPlaceholder(ctx, name); is {
			list = append(list, name)
		} else if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// FetchVolumes brings volumes of a container to this host, and returns when their files are here. The copy goes on if ctx ends.
func (n *Runners) FetchVolumes(ctx context.Context, container string, names []string) error {
	return n.fetchVolumes(ctx, container, names, func() error { return nil })
}

func (n *Runners) fetchVolumes(ctx context.Context, container string, names []string, check func() error) error {
	away := slices.DeleteFunc(n.listAway(container), func(o *ledger.Object) bool { return !slices.Contains(names, o.Name) })
	if p := n.PlacementOf(container); p != nil {
		if err := n.askForVolumes(p, away); err != nil {
			return err
		}
	}
	return n.awaitVolumes(ctx, names, check)
}

// startAfterFetch is [Runners.StartContainer] for a container whose volumes are away. It goes on when its client has gone, as
// the start of an engine does.
func (n *Runners) startAfterFetch(container string, cause ledger.Occasion, admit func() error, send func(id string)) (err error) {
	r := n.use(n.keyOf(container))
	defer n.leave(r)
	stops := 0
	n.remember(r, func(m *Memory) { m.Awaiting, stops = m.Awaiting+1, m.StopsAsked })
	defer func() {
		n.tell(r.key, func(m *Memory) { m.Awaiting-- })
		if err != nil {
			n.GiveUpPlace(n.Life, container)
		}
	}()
	check := func() error {
		if p := n.Placement(r.key); p != nil && n.recall(r).StopsAsked != stops {
			return n.refuseStopped(p)
		} else if p == nil && r.key != container {
			if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsDisplaced(container) }) {
				return &ledger.Refusal{Code: ledger.Conflict, Message: "the container was given up while its start waited for a volume: create it again, which gives it the volume that has the name now"}
			}
			return &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: it was removed while its start waited for a volume"}
		}
		return n.movedOn(container)
	}
	for err = errVolumesAway; errors.Is(err, errVolumesAway); {
		if err := n.prepareAndSend(n.Life, container, false, check, func(id string) { container = id }); err != nil {
			return err
		}
		before, uninspected := n.Cfg.Engine.Details(n.Life, container)
		names, unlisted := n.ListVolumes(n.Life, container)
		if err := cmp.Or(uninspected, unlisted); err != nil {
			return err
		}
		if err := n.fetchVolumes(n.Life, container, names, check); err != nil {
			return err
		}
		err = n.startWithVolumes(n.Life, container, cause, func() error {
			if now, err := n.Cfg.Engine.Details(n.Life, container); err == nil && now.Started != before.Started {
				return errStarted // a client that has timed out repeats its start, and a short program must not run twice
			}
			if err := check(); err != nil {
				return err
			}
			return admit()
		}, send)
	}
	if errors.Is(err, errStarted) {
		return nil
	}
	return err
}

// fetchDispatched waits beside the runner for the volumes of a dispatched container. If they do not come, it goes back to the queue.
// After an error that is no refusal, the runner tries again.
func (n *Runners) fetchDispatched(p *ledger.Placement, container string) {
	errOver := errors.New("the call is over")
	names, err := n.ListVolumes(n.Life, container)
	if err != nil {
		return
	}
	err = n.fetchVolumes(n.Life, container, names, func() error {
		if now := n.Placement(p.ID); !isSameRun(p, now) || !now.Dispatched() || !now.ShouldRun() || !slices.Equal(now.Volumes, p.Volumes) {
			return errOver
		}
		return nil
	})
	if now := n.Placement(p.ID); ledger.RefusalIn(err) != nil && isSameRun(p, now) && now.Dispatched() {
		n.sendBack(now, err, len(n.listAway(now.Container)) > 0)
	}
}

// GiveUpPlace makes a container rest that has not started for lack of its volumes, so that it can join the queue. One with --rm
// keeps its place: the asked node removes it.
func (n *Runners) GiveUpPlace(ctx context.Context, container string) {
	r, container, err := n.take(ctx, container)
	if err != nil {
		return
	}
	defer n.release(r)
	p := n.PlacementOf(container)
	mayRest := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayRest(p) || l.Rests() && p.State() == ledger.StateHolding })
	if !mayRest || p.IsMigrating() || n.recall(r).Awaiting > 0 {
		return
	}
	has, err := n.Cfg.Engine.Details(n.Life, container)
	if err != nil || has.Running || has.AutoRemove {
		return
	}
	if err := n.giveBack(p, has.Restart, nil); err != nil {
		n.Log.Debug("resources of a container that did not start not released yet", "container", p.Name, "err", err)
	}
}

// FreeUnstarted makes a container rest that has never run and whose start is not under way, because its volume is needed elsewhere.
func (n *Runners) FreeUnstarted(ctx context.Context, placement string) {
	r := n.use(placement)
	defer n.leave(r)
	if r.turn.Acquire(ctx) != nil {
		return
	}
	defer r.turn.Release()
	l := n.look(ctx, r)
	if !l.MayRest || !l.hasEnded() || l.Container.Started != "" || l.keepsPlaceForVolumes() {
		return
	}
	ready := later(later(l.Container.Created, l.Placement.Fetched), l.Memory.Readied)
	if !l.Memory.StopAsked && l.Now.Sub(ready) < startFollows {
		return
	}
	if err := n.giveBack(l.Placement, l.Container.Restart, nil); err != nil {
		n.Log.Debug("resources of a container that did not start not released yet", "container", l.Placement.Name, "err", err)
	}
}

// stopWithoutFiles kills a container that plain docker has started while a placeholder was lent. What it has written is kept apart.
func (n *Runners) stopWithoutFiles(p *ledger.Placement) error {
	n.Log.Error("stopping a container that was started outside the cluster while its volume or dataset is on another host", "container", p.Name)
	return n.Cfg.Engine.Stop(n.Life, p.Container, new(0))
}
