package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// A running member has one stream of changes, which is one request in the audit log. After each of its runs comes a pass that
// compares all files, and saves the record and the log.

// longestFetchPause bounds the pause before a member is tried again. The pause grows with the time that the member has been failing.
const longestFetchPause = 30 * time.Second

// fetchTry is the latest stream or pass of a member in one state.
type fetchTry struct {
	*fetchedMember
	cancel context.CancelFunc
	// began and ended may be read once the try is done. failingSince is when an earlier try in a row first failed.
	began, ended, failingSince time.Time
}

func (t *fetchTry) isDone() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// isOutdated reports whether the member has started, ended or moved since the try began.
func (t *fetchTry) isOutdated(now protocol.Member) bool {
	return t.ID != now.ID || t.State != now.State || !t.Ended.Equal(now.Ended)
}

// isSettled reports whether a try is done, and need not be repeated.
func (t *fetchTry) isSettled() bool { return t.isDone() && t.err == nil && t.State != protocol.JobRuns }

// isHopeless reports whether only the user can help after an error, because it lies with this machine's disk or with rights.
func isHopeless(err error) bool {
	_, isOfFile := errors.AsType[*fs.PathError](err)
	_, isOfName := errors.AsType[*os.LinkError](err)
	refusal, isRefusal := errors.AsType[*apiclient.APIError](err)
	isRefused := isRefusal && slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}, refusal.Status)
	return isRefused || (isOfFile || isOfName) && !command.IsUnreachable(err) && !errors.Is(err, fs.ErrNotExist)
}

// fetchFollower is one run of "jobs fetch --follow".
type fetchFollower struct {
	*fetcher
	name    string
	jobs    []protocol.Job
	tries   map[string]*fetchTry // by member
	slots   chan struct{}        // has an element for each pass over a member that does not run
	working sync.WaitGroup
}

// followAll keeps the directory current until the members that a name means have ended.
func (f *fetcher) followAll(ctx context.Context, name string) error {
	jobs, err := matchMembers(ctx, f.cluster, name)
	if err != nil {
		return err
	}
	if err := f.moveOtherRuns(jobs); err != nil {
		return err
	}
	follower := &fetchFollower{fetcher: f, name: name, jobs: jobs, tries: map[string]*fetchTry{}, slots: make(chan struct{}, apiclient.AtOnce)}
	ctx, cancel := context.WithCancel(ctx)
	defer follower.working.Wait() // no unfinished file is left behind
	defer cancel()
	return follower.run(ctx)
}

func (f *fetchFollower) run(ctx context.Context) error {
	lastActive, wasAnswered := time.Now(), true
	for pause := firstJobPause; ; pause = min(pause*3/2, lastJobPause) {
		members, isActive, err := f.listMembers(ctx)
		if isActive {
			lastActive = time.Now()
		}
		switch {
		case errdefs.IsNotFound(err), isHopeless(err), ctx.Err() != nil:
			return cmp.Or(ctx.Err(), err)
		case err != nil && wasAnswered:
			f.a.Warn("still trying to reach the cluster: " + command.Describe(err))
		case err != nil:
		case !isActive && len(members) == 0:
			return refuseUnstarted(f.name, f.jobs[0].Name)
		default:
			if err := f.advance(ctx, members); err != nil {
				return err
			}
			if last, isOver := f.listLastTries(members, time.Since(lastActive) > jobOutage); isOver && !isActive {
				return f.report(ctx, f.name, f.jobs, last)
			}
		}
		wasAnswered = err == nil
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// listMembers returns the members that have run so far. IsActive says that there may be more to come.
func (f *fetchFollower) listMembers(ctx context.Context) (members []*fetchedMember, isActive bool, err error) {
	for i, known := range f.jobs {
		job, err := f.cluster.AskJob(ctx, known.Name, askRuns())
		if err != nil {
			return nil, true, err
		}
		isActive = isActive || job.MayGrow || job.Outdated && job.Done < job.Size()
		if f.name != job.Name {
			job = narrowJob(&job, func(m protocol.Member) bool { return protocol.MatchName(f.name, m.Name) })
		}
		f.jobs[i], isActive = job, isActive || !job.IsAtRest()

		for _, m := range job.Members {
			if hasRun(m) && m.ID != "" {
				members = append(members, &fetchedMember{Member: m, job: &job, done: make(chan struct{})})
			}
		}
	}
	return members, isActive, nil
}

// listLastTries returns the results for the members if no further try is needed, or if the patience with failures is over.
func (f *fetchFollower) listLastTries(members []*fetchedMember, isImpatient bool) (last []*fetchedMember, isOver bool) {
	for _, m := range members {
		t := f.tries[m.Name]
		if t.isOutdated(m.Member) || !t.isSettled() && !isImpatient {
			return nil, false
		}
		last = append(last, t.fetchedMember)
	}
	return last, true
}

// advance begins the tries that are due.
func (f *fetchFollower) advance(ctx context.Context, members []*fetchedMember) error {
	var due []*fetchedMember
	for _, m := range members {
		next := &fetchTry{fetchedMember: m}
		switch t := f.tries[m.Name]; {
		case t == nil:
		case t.Run != nil && m.Run != nil && !t.Run.Submitted.Equal(m.Run.Submitted):
			return fmt.Errorf("another run has taken the name %s: to get its files, fetch again", m.Name)
		case t.isOutdated(m.Member):
			t.cancel() // the next try waits for the source's lock
		case !t.isDone(), t.isSettled():
			continue
		case t.err == nil: // the container has not started yet, or has just ended
		case isHopeless(t.err):
			return fmt.Errorf("fetch from %s: %w", m.Name, t.err)
		case t.failingSince.IsZero(), t.ended.Sub(t.began) > longestFetchPause:
			why := console.OneLine(command.Describe(t.err))
			if isOfSilentHost(t.err) {
				why = "host " + m.Host + " does not answer"
			}
			f.a.Warn(fmt.Sprintf("still trying to fetch from %s: %s", m.Name, why))
			next.failingSince = t.ended
		case time.Since(t.ended) < min(t.ended.Sub(t.failingSince), longestFetchPause):
			continue
		default:
			next.failingSince = t.failingSince
		}
		f.tries[m.Name], due = next, append(due, m)
	}
	f.locate(ctx, due)
	for _, m := range due {
		t := f.tries[m.Name]
		ctx, cancel := context.WithCancel(ctx)
		t.cancel, t.began = cancel, time.Now()
		f.working.Go(func() {
			defer close(m.done)
			defer cancel()
			if m.err == nil {
				m.err = f.try(ctx, m)
			}
			t.ended = time.Now()
		})
	}
	return nil
}

func (f *fetchFollower) try(ctx context.Context, m *fetchedMember) error {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	if m.State != protocol.JobRuns {
		f.slots <- struct{}{}
		defer func() { <-f.slots }()
		return f.fetchMember(ctx, m)
	}
	if base := m.container.ContainerJSONBase; base == nil || base.State == nil || !base.State.Running {
		return nil
	}
	root, err := f.openDirectory()
	if err != nil {
		return err
	}
	defer root.Close()
	dir, pattern := f.from, ""
	if protocol.IsPattern(f.from) {
		dir, pattern = batch.SplitPattern(f.from)
	}
	_, err = f.unpack(ctx, m, m.resolve(dir), batch.Selection{Pattern: pattern}, root)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the changes from host %s broke off", m.Host)
	}
	return err
}
