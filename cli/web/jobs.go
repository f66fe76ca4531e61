package web

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"ddocker/protocol"
)

// records has what is known of a job's records. Problem says why some are incomplete.
type records struct {
	Records []protocol.Record
	Problem string
}

// records answers for all members of a job, or for the one that the parameter "member" names.
func (s *Server) records(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout) // each member is inspected
	defer cancel()
	job, err := s.askJob(ctx, r.PathValue("name"), protocol.QueryRuns)
	if err != nil {
		s.answer(w, nil, err)
		return
	}
	if member := r.URL.Query().Get("member"); member != "" {
		job.Members = slices.DeleteFunc(job.Members, func(m protocol.Member) bool { return m.Name != member })
	}

	var known records
	if known.Records, err = s.Records(ctx, &job); err != nil {
		known.Problem = s.Describe(err)
	}
	reply(w, http.StatusOK, known)
}

// askJob sets each of the parameters to 1.
func (s *Server) askJob(ctx context.Context, name string, parameters ...string) (job protocol.Job, err error) {
	query := url.Values{}
	for _, parameter := range parameters {
		query.Set(parameter, "1")
	}
	err = s.get(ctx, protocol.FillPath(protocol.PathJob, name), query, &job)
	return job, err
}
