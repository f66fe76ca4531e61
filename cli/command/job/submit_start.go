package job

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// startPatience is how long submit waits to see whether a job's command can start. Engines mostly need a fraction of it.
	startPatience = 2 * time.Second
	startPause    = 50 * time.Millisecond
)

// awaitStart waits until the engine has tried to start a member that is not queued. It returns the engine's complaint if there is one.
// hasTried is false if that takes too long.
func awaitStart(ctx context.Context, cluster *apiclient.Connection, member string) (failure string, hasTried bool) {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	for {
		var found struct{ State container.State }
		if err := cluster.Get(ctx, "/containers/"+member+"/json", nil, &found); err != nil {
			return "", false
		}
		if found.State.Error != "" || found.State.Status != container.StateCreated {
			return console.OneLine(protocol.TrimEngineLayers(found.State.Error)), true
		}

		select {
		case <-time.After(startPause):
		case <-ctx.Done():
			return "", false
		}
	}
}

// describeStart says how the only member of a new job fares, which is not queued.
func describeStart(ctx context.Context, cluster *apiclient.Connection, job, member string) string {
	switch failure, hasTried := awaitStart(ctx, cluster, member); {
	case failure != "":
		return fmt.Sprintf("Job %s could not start: %s.", job, failure)
	case !hasTried:
		return fmt.Sprintf("Job %s is starting.", job)
	}
	return fmt.Sprintf("Job %s is running.", job)
}

// describeSweepStart says how the members of a new sweep fare. What keeps the first from starting mostly holds for all.
func describeSweepStart(ctx context.Context, cluster *apiclient.Connection, job, first string, size, queued int, isFirstQueued bool) string {
	if !isFirstQueued {
		if failure, _ := awaitStart(ctx, cluster, first); failure != "" {
			return fmt.Sprintf(`Job %s has %d members, and %s could not start: %s. "ddocker jobs %[1]s" shows the others.`, job, size, first, failure)
		}
	}
	return fmt.Sprintf("Job %s has %d members: %d running, %d queued.", job, size, size-queued, queued)
}
