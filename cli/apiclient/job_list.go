package apiclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"ddocker/protocol"
)

// Jobs returns the selected jobs that the caller may see, oldest first.
func (c *Connection) Jobs(ctx context.Context, q protocol.JobQuery) ([]protocol.Job, error) {
	jobs, _, err := c.JobsAndOlder(ctx, q)
	return jobs, err
}

// JobsAndOlder is [Connection.Jobs] with the count of [protocol.HeaderOlderJobs].
func (c *Connection) JobsAndOlder(ctx context.Context, q protocol.JobQuery) (jobs []protocol.Job, older int, err error) {
	var read []*protocol.Job // quicker to sort
	older, err = c.EachJob(ctx, q, func(j *protocol.Job) error {
		read = append(read, j)
		return nil
	})
	if err != nil {
		return nil, 0, err
	}

	slices.SortStableFunc(read, func(x, y *protocol.Job) int { return x.Created.Compare(y.Created) })
	jobs = make([]protocol.Job, len(read))
	for i, j := range read {
		jobs[i] = *j
	}
	return jobs, older, nil
}

// ExpandJobs replaces each pattern among the names by the caller's and the shared jobs that match it, oldest first. Beside an
// error for the patterns without a match, it returns the other names.
func (c *Connection) ExpandJobs(ctx context.Context, names []string) (expanded []string, err error) {
	for _, name := range names {
		if !protocol.IsPattern(name) {
			expanded = append(expanded, name)
			continue
		}

		jobs, failure := c.Jobs(ctx, protocol.JobQuery{Names: []string{name}})
		jobs = slices.DeleteFunc(jobs, func(j protocol.Job) bool { return j.IsForeign() && !j.Shared })
		if failure == nil && len(jobs) == 0 {
			failure = fmt.Errorf(`no job that is yours or shared matches %q: "ddocker jobs" lists the jobs`, name)
		}
		err = errors.Join(err, failure)

		for _, j := range jobs {
			if !slices.Contains(expanded, j.Name) && !slices.Contains(names, j.Name) {
				expanded = append(expanded, j.Name)
			}
		}
	}
	return expanded, err
}

// EachJob visits the selected jobs as they arrive. [ReadTimeout] and [AnswerLimit] hold for each job, so the list may have any
// length.
func (c *Connection) EachJob(ctx context.Context, q protocol.JobQuery, visit func(*protocol.Job) error) (older int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(ReadTimeout, func() { cancel(context.DeadlineExceeded) })
	defer silence.Stop()

	q.ByName = true
	answer, err := c.Send(ctx, http.MethodGet, protocol.PathJobs, q.Values(), nil)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	older, _ = strconv.Atoi(answer.Header.Get(protocol.HeaderOlderJobs))

	body := &io.LimitedReader{R: answer.Body, N: AnswerLimit}
	list := json.NewDecoder(body)
	opening, err := list.Token()
	for err == nil && list.More() {
		var job protocol.Job
		if err = list.Decode(&job); err == nil {
			if err := visit(&job); err != nil {
				return 0, err
			}
		}
		body.N = AnswerLimit
		silence.Reset(ReadTimeout)
	}
	if err == nil && opening != nil {
		_, err = list.Token() // fails if the list has broken off
	}
	if err != nil {
		return 0, fmt.Errorf("read the list of jobs: %w", cmp.Or(context.Cause(ctx), err))
	}
	return older, nil
}
