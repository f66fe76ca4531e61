package why

import (
	"fmt"
	"net/http"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// explainContainer says why a container runs where it does, or why it does not run.
func (a *Explainer) explainContainer(w http.ResponseWriter, c *fleet.Call) error {
	c.Request = c.WithContext(fleet.AsDryRun(c.Context()))
	facts, err := a.reach(c)
	if err != nil {
		return err
	}
	p := facts.Placement
	if p == nil && c.Container.GivenTo != "" && c.Caller.Manages(c.Container.GivenTo) {
		if refusal := a.FindRefusal(c.Context(), c.Container.Target, ledger.OnStart); refusal != nil {
			return refusal
		}
	}
	if p == nil {
		return wire.Refusef(http.StatusConflict, "container %s was created with plain docker on host %s, so the cluster has not scheduled it", facts.Name, facts.Host)
	}
	details := a.askDetails(c, &facts)
	s := a.StatusOf(facts)
	x := protocol.Explanation{
		Name: p.Name, Wants: describeWants(&p.Request), Size: new(request.CountRequested(&p.Request)), Hosts: []protocol.HostReason{},
		Verdict: protocol.VerdictLater, Conditions: s.Conditions, Failover: a.DescribeFailover(c, p), RunLimit: status.NextLimit(p),
	}
	needsResources := false
	switch {
	case s.Phase == status.Lost, s.Has(protocol.ConditionDataRemoved):
		x.Verdict = protocol.VerdictNever
	case s.MovesTo != "":
		if !p.Rests() {
			x.Verdict, x.Host = protocol.VerdictNow, a.Hosts.Name(p.Node)
		}
	case s.Phase == status.Queued:
		needsResources = true
	case s.Reach.IsDown():
	case p.Rests():
		x.Standing, needsResources = a.containers.ReadStandings(c, p)[0], true
	default:
		a.explainPlaced(c, &x, &s)
	}
	if needsResources {
		a.explainResting(c, &x, &s)
	}
	if end := facts.EngineEnd; end != nil && end.Code == 0 && p.Job == nil && len(s.Conditions) == 0 { // other ends are explained below
		x.Says = status.Join("Its command has ended with exit code 0.", x.Says)
	}
	view, reader, where := a.View(), a.ReaderOf(c), x.Says+a.explainGang(c, p)
	a.Cfg.Log.View(func(l *ledger.Ledger) { x.Says = view.Explain(l, s, details, reader, where) })
	x.Work = a.explainWork(c, &s)
	x.Says = status.Join(x.Says, a.explainReadOnlyData(c, &s), x.Work)
	if needsResources {
		a.explainPreemption(c, &x, p)
		a.markStopped(c, &x)
		a.nameVolumes(c, &x)
	}
	wire.Reply(w, http.StatusOK, x)
	return nil
}

// reach finds out whether an engine answers for the container of a call.
func (a *Explainer) reach(c *fleet.Call) (status.Facts, error) {
	facts := status.Facts{Record: c.Container}
	switch p := facts.Placement; {
	case facts.Is(ledger.Lost):
		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.Members(c.Ref)) > 0 }) {
			return facts, a.RefuseLost(c.Container, c.Ref) // the client then asks for the job that has this name
		}
		return facts, nil
	case p.HasQueueEntry(): // its present host may not matter, so it is not worth a wait
		if a.IsMachineSilent(p.Node) {
			facts.Reach = status.HostDown
		}
		return facts, nil
	}
	r, err := a.ReachToRead(c, facts.Target)
	return r.Facts, err
}

// askDetails asks the hosts about a container and its volumes, and completes the facts.
func (a *Explainer) askDetails(c *fleet.Call, f *status.Facts) status.Details {
	ctx, p := c.Context(), f.Placement
	d := status.Details{Answers: a.Hosts.Answers}
	if f.Is(ledger.Lost) || p.IsFailingOver() {
		return d
	}
	if p.IsMigrating() {
		d.Move = a.guide.Moves.DescribeMove(ctx, p)
		return d
	}
	away := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.VolumesAway(p) })
	d.Transfers = a.DescribeTransfers(ctx, away, a.CallVolumes(c))
	if f.Reach != status.Up || f.Container == "" || !a.Hosts.Answers(f.Node) {
		return d
	}
	f.IsStartRefused = c.Caller.Manages(f.Owner()) && a.FindRefusal(ctx, f.Target, ledger.OnStart) != nil
	var in struct {
		State  container.State
		Config request.Spec
	}
	if a.Inspect(ctx, f.Node, f.Container, &in) != nil {
		return d
	}
	delay, invalid := in.Config.Failover()
	d.AsksForFailover = delay > 0 || invalid != nil
	if !p.HasQueueEntry() { // otherwise the engine's state is about an earlier run
		f.SetEngineState(in.State)
	}
	return d
}

// explainPlaced says where a container is that holds its resources.
func (a *Explainer) explainPlaced(c *fleet.Call, x *protocol.Explanation, s *status.Status) {
	p, sees := s.Placement, a.Visibility(c)
	if !s.Has(protocol.ConditionAwaitsFiles) {
		x.Verdict, x.Host = protocol.VerdictNow, s.Host
	}
	x.Standing = a.containers.ReadStandings(c, p)[0]
	x.Says = fmt.Sprintf("It is on host %s.", s.Host)
	if has := request.TypeWords(&p.Grant, p.Request.GPUs); has != "-" {
		x.Says = fmt.Sprintf("It is on host %s, with %s.", s.Host, has)
	}
	if !p.IsMade() {
		x.Says += " Its container is still being created."
	}
	if p.Spare && x.Standing == nil {
		x.Says += " It is marked --spare, so it may be stopped when others need its resources."
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		x.Says += explainLastMove(l, p) + explainRuledOut(l, p)
		explainNetworks(x, l, p, sees)
	})
}
