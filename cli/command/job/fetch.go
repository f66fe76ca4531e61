package job

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newJobsFetch(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "fetch NAME PATH [DIRECTORY]",
		Short: "Copy files from each member to this machine",
		Long: "Copy a file, or the content of a directory, from each member that has ever run to DIRECTORY/MEMBER on this " +
			"machine. A relative PATH starts at the member's working directory. DIRECTORY defaults to the current directory. " +
			"Files of the same name are replaced.\n\n" +
			"NAME is a job, a member, or a pattern of members. PATH can be a pattern too, in which ** stands for any number " +
			"of directories. Quote patterns.\n\n" +
			"DIRECTORY/MEMBER.json gets the member's values, state, exit code, attempt and commit, and DIRECTORY/MEMBER.log its log.\n\n" +
			"The exit code is 1 if a member cannot be read, if no member has the path, or if a successful member of a sweep lacks it.",
		Example: "  ddocker jobs fetch lr out results    # results/lr-1/, results/lr-1.json, ...\n" +
			"  ddocker jobs fetch 'lr-[1-4]' 'checkpoints/**/best*' results",
		Args:              syntax.Arguments(2, 3),
		ValidArgsFunction: completion.Names(a, 1, jobNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			f := &fetcher{a: a, cluster: cluster, from: args[1], to: append(args, ".")[2]}
			return f.fetchAll(c.Context(), args[0])
		},
	}
}

// fetcher copies a path of members into a directory of this machine.
type fetcher struct {
	a        *command.App
	cluster  *apiclient.Connection
	from, to string
}

// fetchedMember is the fetch of one member. The fields after done may be read once that is closed.
type fetchedMember struct {
	protocol.Member
	job *protocol.Job

	done     chan struct{}
	hasPath  bool
	warnings []string
	err      error
}

func (f *fetcher) fetchAll(ctx context.Context, name string) error {
	members, names, err := f.listStarted(ctx, name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var fetching sync.WaitGroup
	defer fetching.Wait() // no unfinished file is left behind
	defer cancel()
	queue := make(chan *fetchedMember, len(names))
	for _, name := range names {
		queue <- members[name]
	}
	close(queue)
	for range apiclient.AtOnce {
		fetching.Go(func() {
			for m := range queue {
				m.err = f.fetchMember(ctx, m)
				close(m.done)
			}
		})
	}
	var lacking []string
	err = f.a.Each(ctx, names, func(name string) error {
		m := members[name]
		<-m.done
		for _, warning := range m.warnings {
			f.a.Warn(name + ": " + warning)
		}
		switch {
		case m.err != nil:
			return fmt.Errorf("fetch from %s: %w", name, m.err)
		case m.hasPath:
			fmt.Fprintln(f.a.Stdout, filepath.Join(f.to, name))
		case m.State == protocol.JobDone && m.job.Nodes == 0: // a script must not take its results for complete
			return fmt.Errorf("fetch from %s: it has succeeded, but has no %q", name, f.from)
		default:
			lacking = append(lacking, name)
		}
		return nil
	})
	if len(lacking) == len(names) {
		return fmt.Errorf("no member of %s has %q: only values and logs were fetched", name, f.from)
	}
	if len(lacking) > 0 {
		f.a.Warn(fmt.Sprintf("%q is missing in %s: %s", f.from, console.Count(len(lacking), "member"), strings.Join(lacking, ", ")))
	}
	return err
}

// listStarted returns the members that a name means and that have ever run, and their names in order. It warns of incomplete jobs.
func (f *fetcher) listStarted(ctx context.Context, name string) (members map[string]*fetchedMember, names []string, err error) {
	all, err := matchMembers(ctx, f.cluster, name)
	if err != nil {
		return nil, nil, err
	}
	members = map[string]*fetchedMember{}
	for _, job := range all {
		unstarted, requeued := job.Size(), 0
		for _, m := range job.Members {
			if hasRun := m.HasRun || m.State == protocol.JobDone || !m.Started.IsZero(); !hasRun { // older agents lack HasRun
				continue
			}
			members[m.Name], names = &fetchedMember{Member: m, job: &job, done: make(chan struct{})}, append(names, m.Name)
			if unstarted--; m.State == protocol.JobWaits {
				requeued++
			}
		}
		warning := fmt.Sprintf("job %s is not complete: %d still running, %d not started", job.Name, job.Runs, unstarted)
		if requeued > 0 {
			warning += fmt.Sprintf(", %d queued again", requeued)
		}
		if len(names) > 0 && job.Runs+unstarted+requeued > 0 {
			f.a.Warn(warning)
		}
	}
	if len(names) == 0 {
		return nil, nil, fmt.Errorf(`no member of job %s has started: see "ddocker jobs %s"`, name, all[0].Name)
	}
	return members, names, nil
}

// matchMembers is jobOrMember, but also takes a pattern for the names of the caller's members. It returns at least one job.
func matchMembers(ctx context.Context, c *apiclient.Connection, pattern string) (matching []protocol.Job, err error) {
	if !protocol.IsPattern(pattern) {
		job, err := jobOrMember(ctx, c, pattern)
		return []protocol.Job{job}, err
	}
	known, err := c.Jobs(ctx)
	if err == nil {
		err = c.MarkOwn(ctx, known)
	}
	if err != nil {
		return nil, err
	}
	start := pattern[:strings.IndexAny(pattern, "*?[")]
	for _, listed := range known {
		mayMatch := strings.HasPrefix(listed.Name, start) || strings.HasPrefix(start, listed.Name) // a member's name begins with its job's
		if listed.IsForeign() || !mayMatch {
			continue
		}
		job, err := c.Job(ctx, listed.Name)
		if err != nil {
			return nil, err
		}
		if job = narrowJob(&job, func(m protocol.Member) bool { return protocol.MatchName(pattern, m.Name) }); len(job.Members) > 0 {
			matching = append(matching, job)
		}
	}
	if len(matching) == 0 {
		return nil, fmt.Errorf(`no member of your jobs matches %q: "ddocker jobs" lists the jobs`, pattern)
	}
	return matching, nil
}
