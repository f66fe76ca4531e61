package containers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// A stop, a kill, a start or a restart of one member of a gang means all of them.

// gangPaths are the routes on which the name of a gang stands for its first member.
var gangPaths = []string{fleet.PathStart, fleet.PathKill, "/containers/{}/stop", "/containers/{}/restart", protocol.PathWhy, protocol.PathQueueFirst, protocol.PathQueueJoin}

// NameMember returns the reference of a call. If that is the name of a gang and of no container, it returns the
// name of a member. A keep and an update take the name of any job.
func (a *Containers) NameMember(c *fleet.Call) string {
	find := (*ledger.Ledger).GangNamed
	if c.Row.Path == protocol.PathKeep {
		find = findKeptMember
	} else if c.Row.Path == protocol.PathJobUpdate {
		caller := a.Who(c).Name
		find = func(l *ledger.Ledger, job string) *ledger.Placement { // a chown may have split the job
			own := slices.DeleteFunc(l.Members(job), func(p *ledger.Placement) bool { return p.Owner != caller })
			return cmp.Or(append(own, l.Members(job)...)...)
		}
	} else if !slices.Contains(gangPaths, c.Row.Path) {
		return c.Ref
	}
	member := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return find(l, c.Ref) })
	if member == nil || !member.IsShared() && !a.Visibility(c)(member.Owner) {
		return c.Ref
	}
	return member.Name
}

// endSlack is how long a stop waits for the members beyond their grace. After that it asks the holder.
const endSlack = 30 * time.Second

// stopGang ends the round of a member's gang, or takes the gang out of the queue. With wait it returns when the members
// on hosts that answer have ended.
func (a *Containers) stopGang(c *fleet.Call, p *ledger.Placement, wait bool) error {
	var grace *int
	patience := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Limits.Of(p.CountsFor()).Grace
	if seconds, err := strconv.ParseInt(c.URL.Query().Get("t"), 10, 32); err == nil {
		grace, patience = new(int(seconds)), time.Duration(max(seconds, 0))*time.Second
	}
	if strings.HasSuffix(c.Row.Path, "/restart") {
		if _, err := a.Decide(c.Context(), ledger.Command{ExpectStart: &ledger.ExpectStart{Placement: p.ID}}); err != nil {
			return err
		}
	}
	if _, err := a.RecordStop(c.Context(), p, grace); err != nil || !wait {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), patience+endSlack)
	defer cancel()
	a.AwaitPeers(ctx, p, func(m *ledger.Placement) bool { return m.Rests() || !a.Hosts.Answers(m.Node) }) // the caller looks again
	return nil
}

// stopMember is stop for a member of a gang. The holders stop the members, so each gets one SIGTERM.
func (a *Containers) stopMember(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	if err := a.stopGang(c, t.Placement, c.Row.Path != fleet.PathKill); err != nil {
		return a.stopUnrecorded(w, c, a.Refresh(t), err)
	}
	if t = a.Refresh(t); t.Placement.Rests() {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	if t.Placement.Dispatched() { // its start may be under way
		if _, err := a.LeaveQueue(c.Context(), t); err != nil {
			return err
		}
	}
	t, err := a.Reach(w, c, a.Refresh(t))
	if err != nil {
		return err
	}
	if answer := a.askRun(c, t); answer.Status >= http.StatusBadRequest && answer.Status != http.StatusConflict { // its holder was faster
		return wire.ReadError(answer.Response(nil))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// startGang puts the gang of a member in the queue unless it runs or waits, and returns when the member has been started.
func (a *Containers) startGang(c *fleet.Call, t ledger.Target) error {
	if _, err := a.TakeTerms(c, t.Placement); err != nil {
		return err
	}
	if err := cmp.Or(a.checkHostsOpen(t.Placement), a.findGangRefusal(c.Context(), t.Placement)); err != nil && (c.Row.Path != fleet.PathStart || t.Placement.State() == ledger.StateResting) {
		return err
	}
	t, due, err := a.TakeStart(c.Context(), t)
	if err == nil && c.Row.Path != fleet.PathStart {
		err, due = a.stopGang(c, t.Placement, true), false
	}
	if t = a.Refresh(t); err == nil && !due && (t.Placement.State() == ledger.StateResting || t.Placement.Gang().Outcome != nil) {
		t, err = a.JoinQueue(c.Context(), t.Placement, ledger.StartArrived)
	}
	if err == nil && t.Placement.HasQueueEntry() {
		_, err = a.AwaitStart(c.Context(), t)
	}
	return err
}

// checkHostsOpen refuses to put a queued gang that would wait for a host which takes no containers.
func (a *Containers) checkHostsOpen(p *ledger.Placement) (err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, m := range l.Peers(p) {
			if n := l.Node(m.Node); m.Gang().Bound && n.Drained != "" {
				err = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`job %s cannot start again while host %s, which has %s, is drained: see "ddocker nodes"`, p.Job.Name, n.Name, m.Name)}
			}
		}
	})
	return err
}

// findGangRefusal returns why a member of p's gang could not start.
func (a *Containers) findGangRefusal(ctx context.Context, p *ledger.Placement) error {
	for _, m := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Peers(p) }) {
		if err := a.FindRefusal(ctx, ledger.TargetOf(m), ledger.OnGang); err != nil {
			return err
		}
	}
	return nil
}

// PrepareStart is the last step before the cluster starts a container of this host: see [local.Local.Alone].
func (a *Containers) PrepareStart(ctx context.Context, container string) (done func(), err error) {
	a.writeJobFiles(ctx, container)
	return a.Local.Alone(ctx, container)
}

// CheckStart is [local.Local.Check] with the errors that a runner tells apart.
func (a *Containers) CheckStart(ctx context.Context, container string, cause ledger.Occasion) error {
	switch err := a.Local.Check(ctx, container, cause); {
	case err == nil:
		return nil
	case wire.StatusFor(err) >= http.StatusBadGateway:
		return fmt.Errorf("%w: %w", engine.ErrUnanswered, err) // the next try may succeed
	default:
		return &ledger.Refusal{Code: ledger.Conflict, Message: err.Error()}
	}
}
