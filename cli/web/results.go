package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/cli/queuetext"
	"ddocker/cli/results"
	"ddocker/protocol"
)

// jobsAtOnce is how many jobs of a table are asked for at the same time.
const jobsAtOnce = 8

// resultTable is a [results.Table] for the page. Problem says what it lacks.
type resultTable struct {
	Columns []resultColumn
	Rows    []resultRow
	Notes   []string
	Problem string
}

// resultColumn has its text for each row, and both orders of the rows, so that a click on its title asks no host again.
type resultColumn struct {
	Kind                  results.Kind
	Name, Title           string
	IsSetting, IsResult   bool
	Cells                 []string
	Rounded               []string `json:",omitempty"`
	Ascending, Descending []int
}

type resultRow struct {
	Job              string
	Members          []string
	IsDone, IsUnread bool
}

// results answers with the table of the jobs and patterns in the parameter "job", folded over the columns in "mean".
func (s *Server) results(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout) // each member may be inspected
	defer cancel()
	jobs, err := s.askResults(ctx, r.URL.Query()["job"])
	if err != nil {
		s.answer(w, nil, err)
		return
	}

	mean := r.URL.Query()["mean"]
	t, err := results.Make(ctx, results.Query{Jobs: jobs, Records: s.Records, Mean: mean, DescribeState: queuetext.Plain.DescribeState})
	if err != nil {
		s.answer(w, nil, err)
		return
	}

	if mean == nil { // a mean has that note already
		t.NoteAbsent()
	}
	shown := resultTable{Notes: t.Notes}
	if t.Unread != nil {
		shown.Problem = strings.ReplaceAll(t.Unread.Error(), "\n", "; ")
	}
	for _, c := range t.Columns {
		column := resultColumn{
			Kind: c.Kind, Name: c.Name, Title: c.Title, IsSetting: c.Kind.IsSetting(), IsResult: c.Kind.IsResult(),
			Cells: t.ListCells(c.Key), Ascending: t.Order(c.Key, false), Descending: t.Order(c.Key, true),
		}
		if column.IsResult {
			column.Rounded = results.Round(column.Cells)
		}
		shown.Columns = append(shown.Columns, column)
	}
	for _, row := range t.Rows {
		shown.Rows = append(shown.Rows, resultRow{row.Job.Name, row.Members, row.IsDone(), mean == nil && row.Member.IsUnread})
	}
	reply(w, http.StatusOK, shown)
}

// askResults returns all jobs that the names mean, or none.
func (s *Server) askResults(ctx context.Context, names []string) ([]*protocol.Job, error) {
	if len(names) == 0 {
		return nil, errors.New("name a job, or a pattern such as trial*")
	}
	names, err := s.ExpandJobs(ctx, names)
	if err != nil {
		return nil, err
	}

	jobs := make([]*protocol.Job, len(names))
	var asking errgroup.Group
	asking.SetLimit(jobsAtOnce)
	for i, name := range names {
		asking.Go(func() error {
			if !apiclient.JobName.MatchString(name) { // it must not lead to another route
				return fmt.Errorf("%q is not the name of a job", name)
			}
			job, err := s.askJob(ctx, name, protocol.QueryResults, protocol.QueryRuns)
			jobs[i] = &job
			return err
		})
	}
	return jobs, asking.Wait()
}
