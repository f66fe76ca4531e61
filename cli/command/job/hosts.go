package job

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

// checkHosts refuses the removal of a job if one of its hosts would refuse its part. The members on the other hosts would be
// gone by then, and the rest would look like the whole job.
func checkHosts(ctx context.Context, cluster *apiclient.Connection, job *protocol.Job) error {
	var sample protocol.Job // has one member of each host
	for _, m := range job.Members {
		if !slices.ContainsFunc(sample.Members, func(other protocol.Member) bool { return other.Host == m.Host }) {
			sample.Members = append(sample.Members, m)
		}
	}
	if len(sample.Members) < 2 {
		return nil
	}

	_, err := cluster.PlanJobRemoval(ctx, &sample)
	if refusal, is := errors.AsType[*apiclient.APIError](err); is && refusal.Status == http.StatusServiceUnavailable {
		return fmt.Errorf("no member of job %s was removed: %w", job.Name, err)
	}
	return nil // the removal repeats any other error
}
