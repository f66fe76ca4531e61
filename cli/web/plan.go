package web

import (
	"context"
	"encoding/json"
	"net/http"

	"ddocker/protocol"
)

// maxRemovals bounds the paths of one question, in bytes. A sweep has a path for each member.
const maxRemovals = 8 << 20

// planRemovals answers with the lines that say what DELETE requests for the paths in the body would do.
func (s *Server) planRemovals(w http.ResponseWriter, r *http.Request) {
	var paths []string
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRemovals)).Decode(&paths); err != nil {
		refuse(w, http.StatusBadRequest, "cannot read the paths: "+err.Error())
		return
	}
	requests := make([]protocol.PlannedRequest, len(paths))
	for i, path := range paths {
		requests[i] = protocol.PlannedRequest{Method: http.MethodDelete, URL: path}
	}

	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	plan, err := s.Plan(ctx, requests)
	s.answer(w, append(append([]string{}, plan.Lines()...), plan.Warnings...), err)
}
