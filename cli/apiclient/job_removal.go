package apiclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"ddocker/protocol"
)

// CheckJobRemoval returns why a whole job cannot be removed, or nil.
func (c *Connection) CheckJobRemoval(ctx context.Context, job *protocol.Job, force bool) error {
	switch {
	case !force && job.IsActive():
		return fmt.Errorf(`job %[1]s has queued or running members, so nothing was removed: stop them first with "ddocker jobs stop %[1]s"`, job.Name)
	case !force && job.HasUncollectedOutput():
		return fmt.Errorf(`the output of job %[1]s has not been collected, so only --force removes the job: see "ddocker jobs %[1]s"`, job.Name)
	}
	return c.checkHosts(ctx, job)
}

// checkHosts refuses the removal of a job if one of its hosts would refuse its part. The members on the other hosts would be
// gone by then, and the rest would look like the whole job.
func (c *Connection) checkHosts(ctx context.Context, job *protocol.Job) error {
	var sample protocol.Job // has one member of each host
	for _, m := range job.Members {
		if !slices.ContainsFunc(sample.Members, func(other protocol.Member) bool { return other.Host == m.Host }) {
			sample.Members = append(sample.Members, m)
		}
	}
	if len(sample.Members) < 2 {
		return nil
	}

	_, err := c.PlanJobRemoval(ctx, &sample)
	if refusal, is := errors.AsType[*APIError](err); is && refusal.Status == http.StatusServiceUnavailable {
		return fmt.Errorf("no member of job %s was removed: %w", job.Name, err)
	}
	return nil // the removal repeats any other error
}
