package completion

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// typedKey has the start of the word that is being completed, in the context of a [NameSource].
type typedKey struct{}

// MatchingJobs returns the live and the most recent jobs that can complete the word. Typing more reaches older jobs.
func MatchingJobs(ctx context.Context, c *apiclient.Connection, q protocol.JobQuery) ([]protocol.Job, error) {
	typed, _ := ctx.Value(typedKey{}).(string)
	q.Names, q.Last = []string{typed + "*"}, protocol.RecentJobs
	if dash := strings.LastIndex(typed, "-"); dash > 0 && q.Members {
		q.Names = append(q.Names, typed[:dash])
	}
	return c.Jobs(ctx, q)
}

// candidate is a container whose name may complete a word.
type candidate struct {
	name, owner string
	runs, waits bool
}

// ContainerNames lists the containers in any state.
func ContainerNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	return namesWhere(ctx, c, func(candidate) bool { return true })
}

// RunningNames lists the running containers.
func RunningNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	return namesWhere(ctx, c, func(one candidate) bool { return one.runs })
}

// StoppedNames lists the containers that do not run.
func StoppedNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	return namesWhere(ctx, c, func(one candidate) bool { return !one.runs })
}

// StoppableNames lists the containers on which a stop has an effect.
func StoppableNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	return namesWhere(ctx, c, func(one candidate) bool { return one.runs || one.waits })
}

// namesWhere returns the names of containers. Only an administrator gets those of other users.
func namesWhere(ctx context.Context, c *apiclient.Connection, want func(candidate) bool) (names []string, err error) {
	var now protocol.Now
	if err := c.Get(ctx, protocol.PathNow, url.Values{"jobs": {"1"}, "recent": {"1"}}, &now); err != nil {
		return nil, err
	}

	var found []candidate
	if len(now.Jobs)+now.OlderJobs > 0 {
		found, err = listRecent(ctx, c, &now)
	} else {
		found, err = listAll(ctx, c)
	}
	for _, one := range found {
		if want(one) && (now.Admin || one.owner == now.User) {
			names = append(names, one.name)
		}
	}
	return names, err
}

func listAll(ctx context.Context, c *apiclient.Connection) (found []candidate, err error) {
	list, err := c.Containers(ctx, url.Values{"all": {"1"}})
	for _, row := range list.Rows {
		found = append(found, candidate{table.JoinNames(row.Names), row.Ddocker.Owner, row.State == container.StateRunning, row.Ddocker.Waits > 0})
	}
	return found, err
}

// listRecent avoids the list of all containers, which has every member that waits or has ever ended.
func listRecent(ctx context.Context, c *apiclient.Connection, now *protocol.Now) (found []candidate, err error) {
	rows := slices.Clone(now.Lost)
	for _, host := range now.Hosts {
		rows = append(rows, host.Containers...)
	}
	for _, row := range rows {
		if row.Job == "" {
			found = append(found, candidate{row.Name, row.Owner, row.State == "running", row.State == "waiting"})
		}
	}

	q := protocol.JobQuery{Members: true}
	if !now.Admin {
		q.Owner = now.User
	}
	jobs, err := MatchingJobs(ctx, c, q)
	for _, job := range jobs {
		for _, m := range job.Members {
			found = append(found, candidate{m.Name, job.User, m.State == protocol.JobRuns, m.State == protocol.JobWaits})
		}
	}
	return found, err
}
