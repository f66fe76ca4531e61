package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// showPlan answers with what some requests would do.
func (a *API) showPlan(w http.ResponseWriter, c *fleet.Call) error {
	var requests []protocol.PlannedRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, wire.MaxBody)).Decode(&requests); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if len(requests) > protocol.MaxPlanned {
		return wire.Invalid("a plan can be of at most %d requests: ask for several plans", protocol.MaxPlanned)
	}

	a.ReadSoon(c.Context())
	var whole protocol.Plan
	for _, request := range requests {
		plan, err := a.planRequest(c, request, whole.Effects)
		if err != nil {
			return err
		}
		whole.Merge(plan)
	}
	wire.Reply(w, http.StatusOK, plans.Redact(whole, a.Visibility(c)))
	return nil
}

// checkApproved refuses a call that would no longer do what its user has approved.
func (a *API) checkApproved(c *fleet.Call) error {
	if c.Expects.Plan == "" {
		return nil
	}
	if c.Row.Plan == nil {
		return wire.Invalid("%s %s has no plan: leave out %s", c.Row.Method, c.Row.Path, protocol.QueryPlan)
	}

	plan, err := c.Row.Plan(c)
	if err != nil {
		return err
	}
	if shown := plans.Redact(plan, a.Visibility(c)); shown.ChangesAnything() && shown.Seal() != c.Expects.Plan {
		return fleet.RefuseChanged(cmp.Or(c.Container.Name, c.Ref, "what it concerns"))
	}
	return nil
}

// planRequest returns the plan of one request. The caller needs the same right as for the request itself.
func (a *API) planRequest(asking *fleet.Call, request protocol.PlannedRequest, earlier []protocol.Effect) (protocol.Plan, error) {
	target, err := url.ParseRequestURI(request.URL)
	if err != nil {
		return protocol.Plan{}, wire.Invalid("read the request: %s", err)
	}
	version, path := wire.SplitVersion(target.Path)
	row, ref, isServed := fleet.Find(a.Table, request.Method, path)
	if !isServed || row.Plan == nil {
		return protocol.Plan{}, wire.Invalid("the cluster has no plan for %.20q of %.200q: check the name", request.Method, target.Path)
	}

	c := asking.WithBody(nil)
	c.Method, c.URL, c.Row, c.Ref = request.Method, target, row, ref
	c.Version, c.Earlier = version, earlier
	c.Expects = fleet.ReadExpectation(c.Request)
	if err := a.resolve(c); err != nil {
		return protocol.Plan{}, err
	}
	if err := a.allowed(c); err != nil {
		return protocol.Plan{}, err
	}
	return row.Plan(c)
}
