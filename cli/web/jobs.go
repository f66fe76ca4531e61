package web

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"ddocker/protocol"
)

// results is the table of a sweep.
type results struct {
	Rows []resultRow
}

type resultRow struct {
	Name     string
	State    protocol.JobState // when the last line was read
	Values   []Variable
	Metrics  []protocol.Metric
	LastLine string
	IsUnread bool
}

func (s *Server) results(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	job, err := s.askJob(ctx, r.PathValue("name"), protocol.QueryResults)
	if err != nil {
		s.answer(w, nil, err)
		return
	}

	table := results{Rows: []resultRow{}}
	for _, m := range job.Members {
		row := resultRow{Name: m.Name, State: m.State, Metrics: m.Metrics, LastLine: m.LastLine, IsUnread: m.IsUnread}
		for name, value := range protocol.ParseValues(m.Values) {
			row.Values = append(row.Values, Variable{name, value})
		}
		table.Rows = append(table.Rows, row)
	}

	s.answer(w, table, nil)
}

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

func (s *Server) askJob(ctx context.Context, name, query string) (job protocol.Job, err error) {
	err = s.get(ctx, protocol.FillPath(protocol.PathJob, name), url.Values{query: {"1"}}, &job)
	return job, err
}
