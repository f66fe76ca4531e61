package apiclient

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"ddocker/protocol"
)

// Planned describes a request for [Connection.Plan].
func Planned(method, path string, query url.Values) protocol.PlannedRequest {
	return protocol.PlannedRequest{Method: method, URL: (&url.URL{Path: path, RawQuery: query.Encode()}).String()}
}

// Sealed returns a copy of a request's query, with which the agent carries out only this plan of it.
func Sealed(query url.Values, plan *protocol.Plan) url.Values {
	sealed := url.Values{protocol.QueryPlan: {plan.Seal()}}
	maps.Copy(sealed, query)
	return sealed
}

// PlanOne returns what one request would do.
func (c *Connection) PlanOne(ctx context.Context, method, path string, query url.Values) (protocol.Plan, error) {
	return c.Plan(ctx, []protocol.PlannedRequest{Planned(method, path, query)})
}

// Plan returns what the requests would do.
func (c *Connection) Plan(ctx context.Context, requests []protocol.PlannedRequest) (whole protocol.Plan, err error) {
	for batch := range slices.Chunk(requests, protocol.MaxPlanned) {
		body, err := json.Marshal(batch)
		if err != nil {
			return protocol.Plan{}, err
		}

		var plan protocol.Plan
		answer, err := c.Read(ctx, http.MethodPost, protocol.PathPlan, nil, body)
		if err == nil {
			err = Understand(protocol.PathPlan, answer, &plan)
		}
		if err != nil {
			return protocol.Plan{}, err
		}
		whole.Merge(plan)
	}
	return whole, nil
}

// PlanPatiently is [Connection.Plan] for a few requests, whose plans may have to go through the jobs of years.
func (c *Connection) PlanPatiently(ctx context.Context, requests ...protocol.PlannedRequest) (plan protocol.Plan, err error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	body, _ := json.Marshal(requests) // it always encodes
	err = c.AwaitAnswer(ctx, protocol.PathPlan, nil, body, &plan)
	return plan, err
}

// PlanJobRemoval returns what [Connection.RemoveJob] would do.
func (c *Connection) PlanJobRemoval(ctx context.Context, job *protocol.Job) (protocol.Plan, error) {
	var requests []protocol.PlannedRequest
	for _, m := range job.Members {
		requests = append(requests, Planned(http.MethodDelete, "/containers/"+m.Ref(), nil))
	}
	return c.Plan(ctx, requests)
}
