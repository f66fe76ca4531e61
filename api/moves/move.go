package moves

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The routes of a move with files only begin, show and cancel it. The two hosts carry it out from the ledger, without the
// client and without this node.

// stagePatience is how long a look at a move waits for its next stage.
const stagePatience = 500 * time.Millisecond

const (
	// decideTimeout is how long the ledger may take to decide on a move, and an engine to list its containers.
	decideTimeout = 30 * time.Second
	// startPatience is how long the start of the container counts as a part of its move.
	startPatience = 2 * time.Minute
	// doubtPatience is the same if the move has failed, or if the host does not answer.
	doubtPatience = 10 * time.Second
)

// moveContainer plans a move, and begins it.
func (a *Moves) moveContainer(w http.ResponseWriter, c *fleet.Call) error {
	var r protocol.MoveRequest
	body := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody))
	body.DisallowUnknownFields()
	if err := body.Decode(&r); err != nil && err != io.EOF {
		return wire.Invalid("read the request: %s", err)
	}
	t := c.Container.Target
	plan, err := a.carryOutMove(c, t, r)
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	names := a.CallVolumes(c)
	for i, volume := range plan.Volumes {
		plan.Volumes[i] = names.Of(volume)
	}
	wire.Reply(w, http.StatusOK, plan.MovePlan)
	return nil
}

// planMoveOffer ties the offer of a move to the container and its run. What the move would copy is in [protocol.MovePlan].
func (a *Moves) planMoveOffer(c *fleet.Call) (plan protocol.Plan, err error) {
	plan.Add(a.DescribeRun(c.Context(), c.Container).As(protocol.ChangeMoved, ""))
	return plan, nil
}

func (a *Moves) carryOutMove(c *fleet.Call, t ledger.Target, r protocol.MoveRequest) (*PlannedMove, error) {
	ctx, host := c.Context(), a.Hosts.Name(t.Node)
	c.Audit.With(describeMoveForAudit(host, r.Host, &r))
	if t.Placement == nil {
		return nil, refuseTied(t.Name, "cannot move away from host "+host, []string{`it is not managed by the cluster (use "ddocker commit" to save it as an image that any host can run)`})
	}
	if r.DryRun {
		ctx = fleet.AsDryRun(ctx)
	}
	plan, err := a.PlanMove(ctx, t.Placement.ID, a.Who(c), r)
	if err != nil {
		return nil, err
	}
	if c.Audit.With(describeMoveForAudit(plan.From, plan.To, &r)); r.DryRun || plan.Stays {
		return plan, nil
	}
	if _, err := a.containers.TakeTerms(c, t.Placement); err != nil {
		return nil, err
	}
	if r.Wait {
		return plan, a.joinQueueForAny(ctx, t.Placement, &plan.Migrate, r.Start)
	}
	if err := a.BeginMove(ctx, plan); err != nil || ctx.Err() == nil {
		return plan, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), decideTimeout)
	defer cancel()
	return plan, a.abortMove(ctx, t.Placement.ID, plan.ID) // its client has gone without hearing of it
}

func describeMoveForAudit(from, to string, r *protocol.MoveRequest) url.Values {
	args := url.Values{"from": {from}}
	if to != "" {
		args.Set("to", to)
	}
	for key, is := range map[string]bool{"resize": r.Resizes(), "start": r.Start, "wait": r.Wait, "dry-run": r.DryRun} {
		if is {
			args.Set(key, "1")
		}
	}
	return args
}

// BeginMove proposes a move that [Moves.PlanMove] has planned, and completes the plan's ID and target. It goes on
// if ctx ends.
func (a *Moves) BeginMove(ctx context.Context, plan *PlannedMove) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), decideTimeout)
	defer cancel()
	result, index, err := a.Cfg.Log.Propose(ctx, ledger.Command{ID: objects.NewID(), Migrate: &plan.Migrate})
	if err != nil {
		return err
	}
	if plan.ID = index; result.Placement.IsMigrating() {
		plan.ID, plan.To = result.Placement.Migration.ID, a.Hosts.Name(result.Placement.Target())
	}
	return a.Cfg.Log.Wait(ctx, index)
}

// joinQueueForAny puts a resting container in the queue for its own host and for the candidates of a move.
func (a *Moves) joinQueueForAny(ctx context.Context, p *ledger.Placement, m *ledger.Migrate, start bool) error {
	wake := &ledger.Wake{Placement: p.ID, Node: p.Node, Wait: true, Start: ledger.StartDue}
	if wake.Relocation = (&ledger.Relocation{Nodes: m.Candidates, Request: m.Request, By: m.By, Volumes: m.Volumes}); start {
		wake.Start = ledger.StartArrived
	}
	_, err := a.Decide(ctx, ledger.Command{Wake: wake})
	return err
}

// cancelMove ends a move that has not arrived.
func (a *Moves) cancelMove(w http.ResponseWriter, c *fleet.Call) error {
	t := c.Container.Target
	err := a.Cfg.Log.Read(c.Context())
	if t = a.Refresh(t); err == nil && t.Placement.IsMigrating() {
		c.Audit.With(url.Values{"from": {a.Hosts.Name(t.Placement.Source())}, "to": {a.Hosts.Name(t.Placement.Target())}})
		err = a.abortMove(c.Context(), t.Placement.ID, t.Placement.Migration.ID)
	} else if err == nil {
		err = &ledger.Refusal{Code: ledger.Conflict, Message: "container " + t.Name + " is not moving: it is on host " + a.Hosts.Name(t.Node)}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *Moves) abortMove(ctx context.Context, placement string, migration uint64) error {
	_, err := a.Decide(ctx, ledger.Command{Abort: &ledger.Abort{Placement: placement, Migration: migration, Cancel: true}})
	return err
}

// showMove says where a container is, and how far its move has come.
func (a *Moves) showMove(w http.ResponseWriter, c *fleet.Call) error {
	known := protocol.MoveStage(c.URL.Query().Get("stage"))
	t := c.Container.Target
	if known == "" {
		a.ReadSoon(c.Context())
	} else if t.Placement != nil {
		ctx, cancel := context.WithTimeout(c.Context(), stagePatience)
		defer cancel()
		a.AwaitPlacement(ctx, t.Placement.ID, func(p *ledger.Placement) bool { return stageOf(p) != known }) // or it answers with the same stage
	}
	t = a.Refresh(t)
	m := protocol.Move{Host: a.Hosts.Name(t.Node)}
	if t.Placement != nil {
		m = a.DescribeMove(c.Context(), t.Placement)
	}
	if !a.SeesOf(c, m.By) {
		m.By = ""
	}
	if !a.ReadsContainer(c, t) {
		m.Why, m.Unstarted = status.HideReason(m.Why), status.HideReason(m.Unstarted)
	}
	m.Why, m.Unstarted = a.Tell(c, ledger.Sentence{{Words: m.Why}}), a.Tell(c, ledger.Sentence{{Words: m.Unstarted}})
	wire.Reply(w, http.StatusOK, m)
	return nil
}

// stageOf returns the stage of a placement's latest move, or "".
func stageOf(p *ledger.Placement) protocol.MoveStage {
	switch {
	case p.IsFrozen():
		return protocol.MoveSwitching
	case p.IsMigrating():
		return protocol.MoveCopying
	case p == nil || p.Migrated == nil:
		return ""
	case p.Dispatched() && p.WasResumed():
		return protocol.MoveStarting
	}
	return outcomeOf(p.Migrated)
}

func outcomeOf(m *ledger.Migrated) protocol.MoveStage {
	if m.Why != "" {
		return protocol.MoveFailed
	}
	return protocol.MoveDone
}

// listSilent returns the names of the hosts that a placement's move waits for. P may be nil.
func (a *Moves) listSilent(p *ledger.Placement) (hosts []string) {
	if !p.IsMigrating() {
		return nil
	}
	if from := p.Source(); from != p.Target() && a.Gone(from) && (!p.HasReached(ledger.MigrationSwitched) || a.containers.IsStalled(p) && !p.IsMade() && !p.IsRestoring()) {
		hosts = append(hosts, a.Hosts.Name(from))
	}
	if a.Gone(p.Target()) {
		hosts = append(hosts, a.Hosts.Name(p.Target()))
	}
	return hosts
}

// DescribeMove says where a container is and how far its move has come, for a reader who sees everything.
func (a *Moves) DescribeMove(ctx context.Context, p *ledger.Placement) protocol.Move {
	m := protocol.Move{Stage: stageOf(p), Host: a.Hosts.Name(p.Node)}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		comes := func(o *ledger.Object) bool { return o.Destination() == p.Node }
		m.Fetches = slices.ContainsFunc(l.VolumesAway(p), comes) || time.Since(p.Fetched) < startPatience
		n := l.Node(p.Node)
		m.Early = p.IsMigrating() && fleet.IsCopiedAhead(p, l.EvacuationOf(p), time.Now())
		if m.Drained = n != nil && n.Drained != ""; n == nil || m.Stage.IsUnderWay() {
			return
		}
		if p.Patient && p.State() == ledger.StateResting {
			m.WouldQueue = l.FindHostAgain(p, &ledger.Reserve{Request: p.Request, Time: p.Time}, time.Now(), []string{p.Node}) == ""
		}
		for _, gpu := range l.Host(p.Node).GPUs {
			if slices.Contains(p.Grant.GPUs, gpu.UUID) {
				m.GPUs = append(m.GPUs, protocol.NamedGPU{Index: gpu.Index, Model: gpu.Model, Share: p.Grant.Share.Bytes})
			}
		}
	})
	if name, _ := a.findFetch(ctx, p, p.Node); name != "" {
		m.Fetches = true
	}
	if p.IsMigrating() {
		m.ID, m.By, m.From, m.To = p.Migration.ID, p.Migration.By, a.Hosts.Name(p.Source()), a.Hosts.Name(p.Target())
		m.Silent = a.listSilent(p)
	} else if was := p.Migrated; was != nil {
		m.ID, m.By, m.From, m.To, m.Ended, m.Why = was.ID, was.By, was.From, was.To, was.At, was.Why
	}
	switch {
	case m.Stage == protocol.MoveStarting && a.Gone(p.Node) && time.Since(m.Ended) > doubtPatience:
		m.Stage, m.Unstarted = outcomeOf(p.Migrated), "host "+m.Host+" does not answer, and will start the container when it is back"
	case m.Stage == protocol.MoveStarting && m.Fetches:
	case m.Stage == protocol.MoveStarting && (time.Since(m.Ended) > startPatience || m.Why != "" && time.Since(m.Ended) > doubtPatience):
		if m.Stage, m.Runs = outcomeOf(p.Migrated), a.StateOf(ctx, p) == "running"; !m.Runs {
			m.Unstarted = "host " + m.Host + ` is still trying to start the container (see "ddocker doctor")`
		}
	case m.Stage == protocol.MoveCopying && a.Hosts.Answers(p.Target()):
		var progress local.Progress
		if body, err := a.Hosts.Get(ctx, p.Target(), local.PathProgress, url.Values{local.QueryPlacement: {p.ID}}); err == nil && json.Unmarshal(body, &progress) == nil {
			m.Received, m.Bytes = progress.Received, progress.Bytes
		}
		if name, fetch := a.findFetch(ctx, p, p.Target()); name != "" {
			m.Dataset, m.Received, m.Bytes = name, fetch.Done, fetch.Total
		}
	case m.Stage.IsUnderWay():
	case p.WasResumed() && !p.Waits() && p.Why == "":
		a.describeRun(ctx, p, &m)
	case !p.Rests():
		m.Runs = slices.Contains([]string{"running", "paused", "restarting"}, a.StateOf(ctx, p))
	case p.WasResumed():
		m.Waits, m.Unstarted = p.Waits(), p.Why
	default:
		m.Waits = p.Waits()
	}
	return m
}
