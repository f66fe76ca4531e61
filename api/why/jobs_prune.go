package why

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// membersAtOnce is how many members a prune removes at the same time.
const membersAtOnce = 8

// prunedJob is what a prune does to one job.
type prunedJob struct {
	// outcome is the job's removal, or says why it is kept.
	outcome protocol.Effect
	created time.Time
	// effects are those on the members and their backups. Removals has the query that deletes each member, by its ID.
	effects  []protocol.Effect
	removals map[string]url.Values
}

// pruneJobs removes ended jobs. It takes a job only if the user has approved all the members that would go.
func (a *Explainer) pruneJobs(c *fleet.Call, s *fleet.PruneScope) (fleet.CarryOut, error) {
	query := c.URL.Query()
	age, isValid := protocol.ParseDuration(cmp.Or(query.Get("older"), "0s"))
	if !isValid {
		return nil, wire.Invalid("invalid --older: write a time such as 12h or 14d")
	}
	for key := range s.Filters {
		return nil, wire.Invalid("invalid filter '%s'", key)
	}

	jobs := a.chooseJobs(c, s, query["name"], age)
	for _, j := range jobs {
		if j.outcome.Change == protocol.ChangeKept {
			s.Add(j.outcome)
		} else {
			s.Add(j.effects...)
		}
	}

	return func(http.ResponseWriter) (any, error) {
		var done protocol.Plan
		for _, j := range jobs {
			if err := c.Context().Err(); err != nil {
				return nil, err
			}
			done.Add(a.pruneJob(c, j))
		}
		return done, nil
	}, nil
}

// chooseJobs returns the jobs that are named or old, the oldest first.
func (a *Explainer) chooseJobs(c *fleet.Call, s *fleet.PruneScope, named []string, age time.Duration) (jobs []prunedJob) {
	names, _ := a.findNames(protocol.JobQuery{Names: named}, JobReader{Caller: c.Caller, Sees: s.Reaches})
	for len(names) > 0 && c.Context().Err() == nil {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			view := a.viewJobs(l, s.Reaches)
			for read := 0; len(names) > 0 && read < membersPerView; names = names[1:] {
				job, members := view.describe(names[0])
				read += len(members)

				isOld := job.HasEnded() && (age == 0 || time.Since(job.Ended) >= age)
				if len(members) == 0 || !isOld && len(named) == 0 {
					continue
				}
				if j := a.chooseMembers(s, view, &job); len(j.effects) > 0 {
					jobs = append(jobs, j.keepIfNeeded(&job, isOld))
				}
			}
		})
	}

	slices.SortStableFunc(jobs, func(x, y prunedJob) int { return x.created.Compare(y.created) })
	return jobs
}

func (a *Explainer) chooseMembers(s *fleet.PruneScope, view *jobsView, job *protocol.Job) prunedJob {
	j := prunedJob{
		outcome: protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemJob, ID: job.Name, Name: job.Name, Owner: job.User},
		created: job.Created, removals: map[string]url.Values{},
	}
	for _, p := range view.membersOf(job.Name) {
		member, host := plans.Run(view.ledger, p), view.ledger.NodeName(p.Node)
		switch {
		case s.Excludes(host):
		case view.ledger.Node(p.Node) != nil && a.Gone(p.Node):
			j.effects = append(j.effects, member.As(protocol.ChangeKept, fmt.Sprintf("host %s is down", host)))
		default:
			j.effects = append(j.effects, plans.Removal(member, p.Backup)...)
			j.removals[member.ID] = url.Values{protocol.QueryOwner: {p.Owner}, protocol.QueryIdentity: {fleet.ContainerIdentity(p)}}
			if !s.Approves(member) {
				j.outcome = j.outcome.As(protocol.ChangeKept, "it has been retried, replaced or changed meanwhile")
			}
		}
	}
	return j
}

func (j prunedJob) keepIfNeeded(job *protocol.Job, isOld bool) prunedJob {
	switch {
	case !isOld:
		j.outcome = j.outcome.As(protocol.ChangeKept, "it has not ended, or not long enough ago")
	case len(job.AwaitedBy) > 0:
		j.outcome = j.outcome.As(protocol.ChangeKept, "it is needed by "+strings.Join(job.AwaitedBy, ", "))
	case job.HasUncollectedOutput():
		j.outcome = j.outcome.As(protocol.ChangeKept, "its "+job.Output.String())
	}
	return j
}

// pruneJob returns what has become of a job. It finishes even if the client leaves, because half a job would look like a whole one.
func (a *Explainer) pruneJob(c *fleet.Call, j prunedJob) protocol.Effect {
	if j.outcome.Change == protocol.ChangeKept {
		return j.outcome
	}
	if len(j.removals) == 0 {
		return j.outcome.As(protocol.ChangeKept, j.effects[0].Detail)
	}

	var removing errgroup.Group
	removing.SetLimit(membersAtOnce)
	for id, query := range j.removals {
		removing.Go(func() error {
			if err := a.DeleteFor(c, "/containers/"+id, query); !fleet.IsAbsent(err) {
				return err
			}
			return nil
		})
	}
	if err := removing.Wait(); err != nil {
		return j.outcome.As(protocol.ChangeKept, "a member stays: "+err.Error())
	}
	return j.outcome
}
