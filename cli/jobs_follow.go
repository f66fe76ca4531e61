package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// maxFollowed is how many members are followed at once. The output of the others comes later.
const maxFollowed = protocol.MaxNodes

// followJob shows the output of all members until the job has ended, and returns its exit code as an error.
func (a *app) followJob(ctx context.Context, name string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	job, err := a.newFollower(cluster).follow(ctx, name)
	if err != nil {
		fmt.Fprintf(a.Stderr, "Job %[1]s goes on: \"ddocker jobs stop %[1]s\" stops it.\n", name)
		return err
	}
	if job.Done < job.Size() || job.Size() > 1 {
		fmt.Fprintln(a.Stderr, oneLine(jobs.DescribeEnd(job)))
		a.tellBlocked(job.Name, job.Blocked)
	}
	return exitWith(cluster.findExitCode(ctx, job))
}

type lockedWriter struct {
	out io.Writer
	mu  *sync.Mutex
}

func (w lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.out.Write(p)
}

// follower shows the logs of a job's members. A log is read many times, because a member may be retried and a connection
// may break: each reading begins after the last line that was shown.
type follower struct {
	a       *app
	cluster *connection
	logs    map[string]*memberLog // by name
	slots   chan struct{}         // has an element for each reader
	readers sync.WaitGroup
	stamped bool // lines are shown with their times
}

func (a *app) newFollower(cluster *connection) *follower {
	shared, output := *a, new(sync.Mutex)
	shared.Stdout, shared.Stderr = lockedWriter{a.Stdout, output}, lockedWriter{a.Stderr, output}
	return &follower{a: &shared, cluster: cluster, logs: map[string]*memberLog{}, slots: make(chan struct{}, maxFollowed)}
}

// follow returns the job when it has ended and all its output is shown.
func (f *follower) follow(ctx context.Context, name string) (*protocol.Job, error) {
	reading, cancel := context.WithCancel(ctx)
	defer f.readers.Wait()
	defer cancel()
	return f.a.awaitJob(ctx, f.cluster, name, func(job *protocol.Job) bool { return f.catchUp(reading, job) })
}

// logPrefix returns what stands before each line of a member's log.
func logPrefix(job *protocol.Job, m *protocol.Member) string {
	switch {
	case job.Nodes > 0:
		return m.Name + " (" + m.Host + ") | "
	case m.Index > 0:
		return m.Name + " | "
	}
	return ""
}

// memberLog says how much of a member's log was shown.
type memberLog struct {
	reading sync.Mutex // held by its reader; guards the fields below
	shown   time.Time  // of the last line, by the engine's clock
	whole   bool       // it was read after the member had ended
}

// catchUp starts a reader for each member that may have more to show. It reports whether the job has ended and all is shown.
func (f *follower) catchUp(ctx context.Context, job *protocol.Job) (complete bool) {
	for _, m := range job.Members {
		if f.logs[m.Name] == nil {
			f.logs[m.Name] = &memberLog{}
		}
		log, ended := f.logs[m.Name], m.State != protocol.JobWaits && m.State != protocol.JobRuns
		if job.IsAtRest() {
			log.reading.Lock()
		} else if len(f.slots) == maxFollowed || !log.reading.TryLock() {
			continue
		}
		if log.whole = log.whole && ended; log.whole || m.State == protocol.JobWaits || m.ID == "" {
			log.reading.Unlock()
			continue
		}
		prefix := logPrefix(job, &m)
		f.slots <- struct{}{}
		f.readers.Go(func() {
			defer func() { <-f.slots }()
			defer log.reading.Unlock()
			if err := f.showLog(ctx, m, log, prefix); err != nil && ended && ctx.Err() == nil {
				f.a.warn("the output of " + m.Name + " may be incomplete: " + describe(err))
			}
			log.whole = ended
		})
	}
	if job.IsAtRest() {
		f.readers.Wait()
	}
	return job.IsAtRest()
}

// showLog shows what is new in a member's log, and follows the log if the member runs.
func (f *follower) showLog(ctx context.Context, m protocol.Member, log *memberLog, prefix string) error {
	o := container.LogsOptions{ShowStdout: true, ShowStderr: true, Timestamps: true, Follow: m.State == protocol.JobRuns}
	if !log.shown.IsZero() {
		o.Since = log.shown.Add(1).Format(time.RFC3339Nano)
	}
	return f.copyLog(ctx, m.Name, o, log, prefix)
}

func (f *follower) copyLog(ctx context.Context, name string, o container.LogsOptions, log *memberLog, prefix string) error {
	return f.cluster.copyLog(ctx, name, o, entryWriter{raw(f.a.Stdout), log, prefix, f.stamped}, entryWriter{raw(f.a.Stderr), log, prefix, f.stamped})
}

// entryWriter takes one entry of a log with each Write, and shows it.
type entryWriter struct {
	out     io.Writer
	log     *memberLog
	prefix  string // if it is not empty, each entry gets a line of its own that begins with it
	stamped bool   // the entry keeps its time
}

func (w entryWriter) Write(entry []byte) (int, error) {
	at, text := cutTime(entry)
	if at.After(w.log.shown) {
		w.log.shown = at
	}
	if w.stamped {
		text = entry
	}
	if w.prefix != "" {
		text = fmt.Appendf(nil, "%s%s\n", w.prefix, bytes.TrimSuffix(text, []byte("\n")))
	}
	_, err := w.out.Write(text)
	return len(entry), err
}
