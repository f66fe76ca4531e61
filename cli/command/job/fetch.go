package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func newJobsFetch(a *command.App) *cobra.Command {
	follow := false
	c := &cobra.Command{
		Use:   "fetch [OPTIONS] NAME PATH [DIRECTORY]",
		Short: "Copy files from each member to this machine",
		Long: "Copy a file, or the content of a directory, from each member that has ever run to DIRECTORY/MEMBER on this " +
			"machine. A relative PATH starts at the member's working directory. DIRECTORY defaults to the current directory. " +
			"A repeated fetch copies only what has changed. A volume that members share is copied once, for the first of them.\n\n" +
			"Nothing is overwritten: the results of an earlier run or attempt move to DIRECTORY/JOB~1, and a file that you have made or edited becomes FILE~1.\n\n" +
			"NAME is a job, a member, or a pattern of members. PATH can be a pattern too, in which ** stands for any number " +
			"of directories. Quote patterns.\n\n" +
			"DIRECTORY/MEMBER.json gets the member's record, as in \"ddocker jobs inspect\", and DIRECTORY/MEMBER.log its log.\n\n" +
			"The command copies what it can. The exit code is 1 if members or files are missing, or if the job has ended without success.",
		Example: "  ddocker jobs fetch lr out ../results    # lr-1/, lr-1.json, ...\n" +
			"  ddocker jobs fetch 'lr-[1-4]' 'checkpoints/**/best*' ../results",
		Args:              syntax.Arguments(2, 3),
		ValidArgsFunction: completion.Names(a, 1, jobNames),
		RunE: func(c *cobra.Command, args []string) error {
			cluster, err := a.Connect()
			if err != nil {
				return err
			}
			shared := *a
			shared.Stderr = console.LockedWriter{Out: a.Stderr, Mu: new(sync.Mutex)}
			f := &fetcher{a: &shared, cluster: cluster, from: args[1], to: append(args, ".")[2], follow: follow, sources: map[mountedPath]*fetchSource{}}
			if follow {
				return f.followAll(c.Context(), args[0])
			}
			return f.fetchAll(c.Context(), args[0])
		},
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "Keep fetching changes until the job has ended")
	return c
}

// fetcher copies a path of members into a directory of this machine.
type fetcher struct {
	a        *command.App
	cluster  *apiclient.Connection
	from, to string
	follow   bool
	sources  map[mountedPath]*fetchSource
}

// fetchedMember is the fetch of one member. The fields after done may be read once that is closed.
type fetchedMember struct {
	protocol.Member
	job *protocol.Job
	// These are set by locate, unless err is.
	container container.InspectResponse
	source    *fetchSource
	located   int64 // the source's number of passes at that time

	done     chan struct{}
	hasPath  bool
	warnings []string
	gaps     []string // what the copy lacks, and another try would lack, too
	err      error
}

func (f *fetcher) fetchAll(ctx context.Context, name string) error {
	jobs, err := matchMembers(ctx, f.cluster, name)
	if err != nil {
		return err
	}
	members := f.listStarted(jobs)
	if len(members) == 0 {
		return refuseUnstarted(name, jobs[0].Name)
	}
	if err := f.moveOtherRuns(jobs); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	var fetching sync.WaitGroup
	defer fetching.Wait() // no unfinished file is left behind
	defer cancel()
	f.locate(ctx, members)
	queue := make(chan *fetchedMember, len(members))
	for _, m := range members {
		queue <- m
	}
	close(queue)
	for range apiclient.AtOnce {
		fetching.Go(func() {
			for m := range queue {
				if m.err == nil {
					m.source.mu.Lock()
					m.err = f.fetchMember(ctx, m)
					m.source.mu.Unlock()
				}
				close(m.done)
			}
		})
	}
	return f.report(ctx, name, jobs, members)
}

// report says what has come of each member, as soon as its fetch is done. It fails unless the directory has all that was asked for,
// or all that a job under way has so far.
func (f *fetcher) report(ctx context.Context, name string, jobs []protocol.Job, members []*fetchedMember) error {
	var names, lacking []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	sharers, silent := map[*fetchSource]int{}, silentHosts{}
	err := f.a.Each(ctx, names, func(name string) error {
		m := members[slices.Index(names, name)]
		<-m.done
		for _, warning := range m.warnings {
			f.a.Warn(name + ": " + warning)
		}
		switch {
		case silent.take(&m.Member, m.err):
		case m.err != nil:
			return fmt.Errorf("fetch from %s: %w", name, m.err)
		case len(m.gaps) > 0:
			return fmt.Errorf("fetch from %s: %s has only a part: %s", name, filepath.Join(f.to, m.source.dir), strings.Join(m.gaps, "; "))
		case m.hasPath:
			sharers[m.source]++
			if dir := filepath.Join(f.to, m.source.dir); sharers[m.source] == 1 {
				fmt.Fprintln(f.a.Stdout, dir)
			} else if sharers[m.source] == 2 {
				fmt.Fprintf(f.a.Stderr, "Several members share %q, so it was copied once, to %s.\n", f.from, dir)
			}
		case m.State == protocol.JobDone && m.job.Nodes == 0: // a script must not take its results for complete
			return fmt.Errorf("fetch from %s: it has succeeded, but has no %q", name, f.from)
		default:
			lacking = append(lacking, name)
		}
		return nil
	})
	if _, isTold := errors.AsType[command.ExitError](err); err != nil && !isTold {
		return err
	}

	failures := []error{silent.explain("files")}
	if len(lacking) == len(names) {
		failures = append(failures, fmt.Errorf("no member of %s has %q: only values and logs were fetched", name, f.from))
	} else if len(lacking) > 0 {
		f.a.Warn(fmt.Sprintf("%q is missing in %s: %s", f.from, console.Count(len(lacking), "member"), strings.Join(lacking, ", ")))
	}
	for _, job := range jobs {
		failures = append(failures, checkFetched(job))
	}
	return cmp.Or(errors.Join(failures...), err)
}

// checkFetched returns an error if even a whole copy of a job's files is not the result that was asked for.
func checkFetched(job protocol.Job) error {
	if err := checkAllExist(&job, "files"); err != nil {
		return err
	}

	job.Output = nil // the files come from the members, whatever has become of the dataset
	if job.IsAtRest() && !job.HasSucceeded() {
		return fmt.Errorf(`these are not the results of a successful job (%s): see "ddocker jobs %s"`, console.OneLine(batch.DescribeEnd(&job)), job.Name)
	}
	return nil
}

// listStarted returns the members that have ever run, in order. It says which jobs are still under way.
func (f *fetcher) listStarted(jobs []protocol.Job) (members []*fetchedMember) {
	for _, job := range jobs {
		unstarted, requeued := 0, 0
		for _, m := range job.Members {
			if !hasRun(m) {
				unstarted++
				continue
			}
			members = append(members, &fetchedMember{Member: m, job: &job, done: make(chan struct{})})
			if m.State == protocol.JobWaits {
				requeued++
			}
		}
		warning := fmt.Sprintf("job %s is not complete: %d still running, %d not started", job.Name, job.Runs, unstarted)
		if requeued > 0 {
			warning += fmt.Sprintf(", %d queued again", requeued)
		}
		if len(members) > 0 && !job.IsAtRest() {
			f.a.Warn(warning)
		}
	}
	return members
}

// moveOtherRuns makes way in the directory for the present runs of some jobs.
func (f *fetcher) moveOtherRuns(jobs []protocol.Job) error {
	root, err := f.openDirectory()
	if err != nil {
		return err
	}
	defer root.Close()

	for _, job := range jobs {
		aside, err := batch.MoveOtherRuns(root, &job)
		if err != nil {
			return fmt.Errorf("%s has the results of another run of job %s, which cannot be moved aside (%w): fetch into another directory", f.to, job.Name, err)
		}
		if aside != "" {
			fmt.Fprintf(f.a.Stderr, "Moved the results of an earlier run of job %s to %s.\n", job.Name, filepath.Join(f.to, aside))
		}
	}
	return nil
}

func hasRun(m protocol.Member) bool {
	return m.HasRun || m.State == protocol.JobDone || !m.Started.IsZero() // a stored member may have run before the ledger counted runs
}

func refuseUnstarted(name, job string) error {
	return fmt.Errorf(`no member of job %s has started: see "ddocker jobs %s"`, name, job)
}

// matchMembers is jobOrMember, but also takes a pattern for the names of the caller's members, or for those of a shared
// job whose name it spells out. It returns at least one job.
func matchMembers(ctx context.Context, c *apiclient.Connection, pattern string) (matching []protocol.Job, err error) {
	if !protocol.IsPattern(pattern) {
		job, err := askJobOrMember(ctx, c, pattern, askRuns())
		return []protocol.Job{job}, err
	}

	// A member's name begins with its job's.
	start := pattern[:strings.IndexAny(pattern, "*?[")]
	names := []string{start + "*"}
	for end := 1; end < len(start); end++ {
		names = append(names, start[:end])
	}
	known, err := c.Jobs(ctx, protocol.JobQuery{Names: names})
	if err != nil {
		return nil, err
	}

	for _, listed := range known {
		if isNamed := strings.HasPrefix(pattern, listed.Name+"-"); listed.IsForeign() && !(listed.Shared && isNamed) {
			continue
		}
		job, err := c.AskJob(ctx, listed.Name, askRuns())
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
