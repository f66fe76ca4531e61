package why

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// explainCreate says where a new container could run. The body is that of a create.
func (a *Explainer) explainCreate(w http.ResponseWriter, c *fleet.Call) error {
	var r *ledger.Reserve
	c.Request = c.WithContext(fleet.AsDryRun(fleet.WithLookups(c.Context())))
	c.Header.Set("Content-Type", wire.TypeJSON)
	body, err := wire.Receive(w, c.Request, wire.CreateShape())
	if err == nil {
		err = a.containers.AdmitCreate(c, body)
	}
	var hiddenImage string
	if err == nil {
		hiddenImage = a.takeHiddenImage(c, body)
		r, err = a.containers.DraftReservation(c, body)
	}
	if err != nil {
		return err
	}
	if wire.ParseBool(c.URL.Query().Get("check")) {
		return a.checkCreate(w, c, r)
	}
	sees := a.Visibility(c)
	way, queued := a.findNewWayOut(c, r)
	x, waits := protocol.Explanation{Wants: describeWants(&r.Request), Hosts: []protocol.HostReason{}}, false
	x.Size, x.Verdict = new(request.CountRequested(&r.Request)), protocol.VerdictLater
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		now, may := time.Now(), map[string]bool{}
		for _, h := range l.Hosts() {
			may[h.ID] = true
		}
		x.Hosts = a.reasons(sees, l, queued, nil, may, now)
		home, _, _ := l.RequiredHome(r)
		markMoves(l, x.Hosts, func(node string) bool { return home == "" || home == node })
		eligible, _ := l.EligibilityOfNew(r)
		eligible = eligible.AtLeast(ledger.Temporary).Ignoring(ledger.RuleFiles) // its volumes may follow it
		maps.DeleteFunc(may, func(id string, _ bool) bool { return !eligible.Allows(id) })
		if on := l.FindHostFor(r, now, a.answering(may)); on != "" {
			x.Verdict, x.Host = protocol.VerdictNow, l.Node(on).Name
			x.Says = fmt.Sprintf("It would run now, on host %s.", x.Host)
			return
		}
		if on := findHostAfterCopy(l, *r, now, a.answering(may)); on != "" {
			x.Says = fmt.Sprintf("It would run on host %s, after its data has been copied there.", l.NodeName(on))
			return
		}
		switch over := l.CheckHardLimitOf(r, now, a.answering(may)); {
		case never(x.Hosts):
			x.Says, x.Verdict = "No host could run it, even if the host were empty.", protocol.VerdictNever
		case over != nil:
			x.Says, x.Verdict, x.Hosts = explainHardLimit(over), judgeHardLimit(over), []protocol.HostReason{}
		case slices.ContainsFunc(x.Hosts, func(h protocol.HostReason) bool { return h.OnlyCapacity }):
			x.Says, waits = fmt.Sprintf("It would be %s in the queue.", protocol.Ordinal(l.WouldStand(r, now))), true
			x.Says += explainShared(l, &r.Request, may)
		default:
			x.Says = "No host can take it now, and it cannot be queued."
		}
		x.Change = a.change(l, r, nil, may, now)
	})
	a.explainUnsuited(&x, &r.Request)
	x.Says += a.CallVolumes(c).InText(way.says) + a.explainModels(&r.Request) + a.explainUnknownImage(c.Context(), &r.Request, r.Image, hiddenImage)
	if waits {
		a.explainPreemption(c, &x, containers.AsWaiter(r))
	}
	a.markStopped(c, &x)
	a.nameVolumes(c, &x)
	wire.Reply(w, http.StatusOK, x)
	return nil
}

// findHostAfterCopy returns a node that lacks only the inputs of a new container, or "".
func findHostAfterCopy(l *ledger.Ledger, r ledger.Reserve, now time.Time, nodes []string) string {
	r.Data, r.ImageID, r.Mounted = nil, "", nil
	return l.FindHostFor(&r, now, nodes)
}

// checkCreate answers with the ledger's refusal of a reservation, or with an empty explanation.
func (a *Explainer) checkCreate(w http.ResponseWriter, c *fleet.Call, r *ledger.Reserve) error {
	for _, h := range a.Hosts.All() {
		if a.Cfg.Alive(h.ID) {
			r.Candidates = append(r.Candidates, h.ID)
		}
	}
	a.TellChosenData(w.Header(), c, r.Data)
	r.Data = nil // a create would fetch them
	if refusal := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckReserve(r, time.Now()) }); refusal != nil {
		return a.CallVolumes(c).InRefusal(refusal)
	}
	wire.Reply(w, http.StatusOK, protocol.Explanation{Hosts: []protocol.HostReason{}})
	return nil
}
