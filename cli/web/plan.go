package web

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"ddocker/protocol"
)

// maxRequests bounds the requests of one question, in bytes. A sweep has one for each member.
const maxRequests = 8 << 20

// question is what the page needs to ask about some requests.
type question struct {
	Lines   []string
	Changes []protocol.Change
	Seal    string // holds only for a single request
}

// plan answers with what the requests in the body would do.
func (s *Server) plan(w http.ResponseWriter, r *http.Request) {
	var requests []protocol.PlannedRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequests)).Decode(&requests); err != nil {
		refuse(w, http.StatusBadRequest, "cannot read the requests: "+err.Error())
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	plan, err := s.Plan(ctx, requests)

	q := question{Lines: append(append([]string{}, plan.Lines()...), plan.Warnings...), Changes: []protocol.Change{}, Seal: plan.Seal()}
	for _, e := range plan.Effects {
		if !slices.Contains(q.Changes, e.Change) {
			q.Changes = append(q.Changes, e.Change)
		}
	}
	s.answer(w, q, err)
}
