package fleet

import (
	"ddocker/api/status"
	"ddocker/consensus/ledger"
)

// Record is [ledger.Ledger.Record] on this node's replica.
func (a *Fleet) Record(t ledger.Target) ledger.Record {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.Record { return l.Record(t) })
}

// Records is [ledger.Ledger.Records] on this node's replica.
func (a *Fleet) Records(among ledger.Lifecycle) []ledger.Record {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []ledger.Record { return l.Records(among) })
}

// FindRecord is [ledger.Ledger.Find] on this node's replica. The result is zero if there is no such container.
func (a *Fleet) FindRecord(ref string, among ledger.Lifecycle) (r ledger.Record) {
	a.Cfg.Log.View(func(l *ledger.Ledger) { r, _ = l.Find(ref, among) })
	return r
}

// FindPresent is the [Route.Find] of the routes that need a container on a host of the cluster.
func (a *Fleet) FindPresent(c *Call) (ledger.Record, error) {
	return a.FindContainer(c, c.Ref, ledger.Present)
}

// FindListed is the [Route.Find] of the routes that also serve a lost container.
func (a *Fleet) FindListed(c *Call) (ledger.Record, error) {
	return a.FindContainer(c, c.Ref, ledger.Present|ledger.Lost)
}

// FindContainer returns the container that a name or ID in a request means. It checks no right, but its refusals name
// nothing that the caller may not see.
func (a *Fleet) FindContainer(c *Call, ref string, among ledger.Lifecycle) (ledger.Record, error) {
	t, refusal := a.Resolve(c.Context(), ref)
	if refusal == nil {
		return a.Record(t), nil
	}
	isAmbiguous := refusal.Code != ledger.Unknown
	lost := a.FindRecord(ref, ledger.Lost)
	switch {
	case isAmbiguous && a.OnlyOwn(c): // the refusal lists the matches
		refusal = ledger.NoSuchContainer(ref)
	case isAmbiguous:
	case lost.Is(among):
		return lost, nil
	case lost.Is(ledger.Lost) && a.SeesOf(c, lost.Owner()):
		refusal = a.RefuseLost(lost, ref)
	}
	return ledger.Record{}, cannotKill(c, ref, refusal)
}

// RefuseLost returns the refusal of a request that needs a lost container. It says what became of the container.
func (a *Fleet) RefuseLost(lost ledger.Record, ref string) *ledger.Refusal {
	fate := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return status.ExplainLoss(l, lost, ref) })
	return ledger.NoSuchContainer(ref).Between("", ": "+fate)
}

// IdentifyContainer returns what [Fleet.May] needs to know about the container that was found for a name or ID.
func (c *Call) IdentifyContainer(ref string, r ledger.Record) Thing {
	c.checked = append(c.checked, r.Container)
	return Thing{
		Name: "container " + r.Name, Owners: []string{r.Owner()}, Identity: ContainerIdentity(r.Placement),
		Shared: r.Placement.IsShared(), Share: r.Placement.ShareCommand(), Unknown: cannotKill(c, ref, ledger.NoSuchContainer(ref)),
	}
}

// FindOwn returns a further container that a request names, or an error if the caller may not use it.
func (a *Fleet) FindOwn(c *Call, ref string) (ledger.Target, error) {
	r, err := a.FindContainer(c, ref, ledger.Present)
	if err != nil {
		return ledger.Target{}, err
	}
	return r.Target, a.May(c, Owns, new(c.IdentifyContainer(ref, r)))
}

// cannotKill puts the refusal of a kill into the words of Docker's engine.
func cannotKill(c *Call, ref string, refusal *ledger.Refusal) *ledger.Refusal {
	if c.Row.Path != PathKill {
		return refusal
	}
	return refusal.Between("Cannot kill container: "+ref+": ", "")
}
