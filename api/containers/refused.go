package containers

import (
	"context"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// attempt is the last time that a host was asked to make an order's container.
type attempt struct {
	placement, node string
	took            time.Duration
}

// avoidRefuser prepares the order for a try on another host, the asked one first, if its holder may have
// refused it for a property of its own engine or mounts. It reports whether it did.
func (a *Containers) avoidRefuser(ctx context.Context, o *Order, answer *wire.Recorder) bool {
	r := &o.Reserve.Request
	// Each try may copy the image, so a plain request that is called invalid gets no second one.
	suspect := fleet.MayDiffer(answer.Status) &&
		(answer.Status == http.StatusInternalServerError || o.refusals.First != nil || request.DependsOnEngine(o.body))
	suspect = suspect || answer.Status == http.StatusServiceUnavailable && o.binds // its mount may have failed
	if !suspect || r.Host != "" || len(a.Hosts.All()) == 1 || !a.released(ctx, o.last.placement) {
		o.refusals.First = nil // this answer says more, or there is no other
		return false
	}
	if !o.refusals.Add(o.last.node, answer, o.last.took) {
		return false
	}
	others := sched.Rule{Words: "the need for an engine that accepts it"}
	for _, h := range a.Hosts.All() {
		if !slices.Contains(o.refusals.Nodes, h.ID) {
			others.Hosts = append(others.Hosts, h.ID)
		}
	}
	slices.Sort(others.Hosts)
	r.Only = append(slices.DeleteFunc(slices.Clone(r.Only), func(old sched.Rule) bool { return old.Words == others.Words }), others)
	a.PreferAsked(r)
	o.retry = "" // a client pulls only once
	return len(others.Hosts) > 0
}

// isWrongAnywhere reports whether no other host would have answered an order better, although none was tried.
func (a *Containers) isWrongAnywhere(o *Order, answer *wire.Recorder) bool {
	if answer.Status == http.StatusBadRequest && !o.binds && !request.DependsOnEngine(o.body) {
		return true
	}
	return fleet.MayDiffer(answer.Status) && (o.refusals.IsUnmet || len(a.Hosts.All()) == 1)
}

// released reports whether the placement is gone. Otherwise its host may have made the container after all.
func (a *Containers) released(ctx context.Context, placement string) bool {
	return a.Cfg.Log.Read(ctx) == nil && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Placement(placement) == nil })
}

// preferOthers makes the next try prefer hosts that were not asked yet.
func (a *Containers) preferOthers(o *Order) {
	fresh := sched.Rule{Words: "a host that was not tried yet"}
	for _, h := range a.Hosts.All() {
		if !slices.Contains(o.tried, h.ID) {
			fresh.Hosts = append(fresh.Hosts, h.ID)
		}
	}
	slices.Sort(fresh.Hosts)
	o.Reserve.Request.Prefer = append(o.Reserve.Request.Prefer, fresh)
}
