package job

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"
	timetypes "github.com/docker/docker/api/types/time"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// ExtendLogs lets docker's logs take the name of a job, and show progress bars.
func ExtendLogs(a *command.App, c *cobra.Command) {
	run := c.RunE
	if c.Name() != "logs" || run == nil {
		return
	}
	c.Long = "Fetch the logs of a container. With the name of a job, fetch the logs of all its members."
	c.ValidArgsFunction = completion.Names(a, 1, completion.Both(completion.ContainerNames, jobNames))
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, err := a.Connect()
		if err != nil {
			return err
		}
		ctx, text := c.Context(), func(flag string) string { return c.Flag(flag).Value.String() }
		o := container.LogsOptions{Timestamps: text("timestamps") == "true", Follow: text("follow") == "true", Since: text("since"), Until: text("until"), Tail: text("tail")}
		onContainer := func() error {
			if !o.Follow || o.Timestamps || text("details") == "true" || !cluster.IsMember(ctx, args[0]) {
				err := run(c, args)
				if err == nil && wantsBars(o) {
					showContainerBars(ctx, a, cluster, args[0])
				}
				return err
			}
			log := newFollower(a, cluster).logOf(args[0])
			return copyLog(ctx, cluster, args[0], log.resume("", o), log.stdout, log.stderr)
		}
		return cluster.OnContainerOrJob(ctx, args[0], onContainer, func(job *protocol.Job) error { return showJobLogs(ctx, a, cluster, job, o) })
	}
}

// showJobLogs shows the logs of a job's members. Those of a sweep have nothing to do with each other, so they come one
// after the other. Those that run together are merged by their hosts' clocks. With Follow, it then goes on as submit does.
func showJobLogs(ctx context.Context, a *command.App, cluster *apiclient.Connection, job *protocol.Job, o container.LogsOptions) error {
	f, follows := newFollower(a, cluster), o.Follow && o.Until == ""
	f.stamped, o.Follow = o.Timestamps, false
	members := slices.DeleteFunc(slices.Clone(job.Members), func(m protocol.Member) bool { return !hasLog(&m) })
	if len(members) == 0 {
		fmt.Fprintf(a.Stderr, "No member of job %s has started yet: see \"ddocker why %[1]s\".\n", job.Name)
	}
	for together := range f.readAhead(ctx, job, members, o) {
		f.screen.gather(func() { mergeByTime(together) })
		for _, r := range together {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			m, log := r.member, f.logOf(r.member.Name)
			log.whole, log.ended, log.err = r.err == nil && m.State != protocol.JobRuns, m.Ended, r.err
			if log.whole || !follows {
				log.endLines()
			}
			if log.stdout.at.IsZero() && log.stderr.at.IsZero() && (o.Since != "" || o.Tail == "0") {
				log.stdout.at = log.asked // the lines that were left out must not come later
			}
		}
	}
	if !follows && wantsBars(o) {
		showJobBars(ctx, a, cluster, job)
	}
	if follows {
		if err := f.checkRead(job); err != nil {
			f.a.Warn("still trying: " + command.Describe(err))
		}
		var err error
		if job, err = f.follow(ctx, job.Name); err != nil {
			return err
		}
	} else if job.FailedFirst != "" {
		fmt.Fprintln(a.Stderr, console.OneLine(batch.DescribeEnd(job)))
	}
	return errors.Join(f.checkRead(job), checkAllExist(job, "logs"))
}

// checkRead names the members whose logs could not be read at the last try.
func (f *follower) checkRead(job *protocol.Job) error {
	var failures []error
	silent := silentHosts{}
	for _, m := range job.Members {
		if err := f.logOf(m.Name).err; err != nil && !silent.take(&m, err) {
			failures = append(failures, fmt.Errorf("%s: %w", m.Name, err))
		}
	}
	return errors.Join(append(failures, silent.explain("logs"))...)
}

// logEntry is an entry of a member's log, with its time, on its way to its stream.
type logEntry struct {
	at   time.Time
	text []byte
	to   *logStream
}

// logReading brings what the log of a member has now. Err may be read once entries is closed.
type logReading struct {
	member  protocol.Member
	entries chan logEntry
	err     error
}

// readAhead yields the readings of the members that run together. Those of the next members begin before it is their turn.
// They end with ctx.
func (f *follower) readAhead(ctx context.Context, job *protocol.Job, members []protocol.Member, o container.LogsOptions) iter.Seq[[]*logReading] {
	return func(yield func([]*logReading) bool) {
		var begun []*logReading
		for rest, size := members, max(1, job.Nodes); len(rest)+len(begun) > 0; {
			for ; len(rest) > 0 && len(begun) < max(size, apiclient.AtOnce); rest = rest[1:] {
				begun = append(begun, f.beginReading(ctx, job, rest[0], o))
			}
			together := begun[:min(size, len(begun))]
			if !yield(together) {
				return
			}
			begun = begun[len(together):]
		}
	}
}

// beginReading takes only the first entries before they are wanted. The rest waits in the connection, or on the host.
func (f *follower) beginReading(ctx context.Context, job *protocol.Job, m protocol.Member, o container.LogsOptions) *logReading {
	r, log := &logReading{member: m, entries: make(chan logEntry, 64)}, f.logOf(m.Name)
	sendTo := func(stream *logStream) writerFunc {
		return func(entry []byte) error {
			at, _ := cutTime(entry)
			select {
			case r.entries <- logEntry{at, bytes.Clone(entry), stream}:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	o = log.resume(logPrefix(job, &m), o)
	go func() {
		defer close(r.entries)
		r.err = copyLog(ctx, f.cluster, m.Name, o, sendTo(log.stdout), sendTo(log.stderr))
	}()
	return r
}

// mergeByTime shows the entries of readings that are each in order, and holds one entry of each.
func mergeByTime(readings []*logReading) {
	type head struct {
		logEntry
		rest chan logEntry
	}
	var heads []head
	next := func(source chan logEntry) {
		if e, open := <-source; open {
			at, _ := slices.BinarySearchFunc(heads, e.at.Add(1), func(h head, at time.Time) int { return h.at.Compare(at) })
			heads = slices.Insert(heads, at, head{e, source})
		}
	}
	for _, r := range readings {
		next(r.entries)
	}
	for len(heads) > 0 {
		first := heads[0]
		heads = slices.Delete(heads, 0, 1)
		first.to.Write(first.text) // an error of the output ends the program
		next(first.rest)
	}
}

// cutTime returns the time of a log's entry, or zero if it has none, and its text.
func cutTime(entry []byte) (time.Time, []byte) {
	stamp, text, _ := bytes.Cut(entry, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return time.Time{}, entry
	}
	return at, text
}

// copyLog writes each entry of a container's log with one call. With Timestamps and Follow it also writes previews: see
// [protocol.QueryLive].
func copyLog(ctx context.Context, c *apiclient.Connection, name string, o container.LogsOptions, stdout, stderr io.Writer) (err error) {
	query := url.Values{protocol.QueryLive: {"1"}, "tail": {cmp.Or(o.Tail, "all")}}
	for key, on := range map[string]bool{"stdout": o.ShowStdout, "stderr": o.ShowStderr, "timestamps": o.Timestamps, "follow": o.Follow} {
		query.Set(key, strconv.FormatBool(on))
	}
	for key, typed := range map[string]string{"since": o.Since, "until": o.Until} {
		if typed == "" {
			continue
		}
		at, err := timetypes.GetTimestamp(typed, time.Now())
		if err != nil {
			return fmt.Errorf("invalid value for %q: %w", key, err)
		}
		query.Set(key, at)
	}
	answer, err := c.Send(ctx, http.MethodGet, "/containers/"+name+"/logs", query, nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	stream := bufio.NewReaderSize(answer.Body, 64<<10)
	first, err := stream.Peek(1)
	if err == nil && first[0] <= byte(stdcopy.Systemerr) {
		_, err = stdcopy.StdCopy(stdout, stderr, stream)
		return err
	}
	for err == nil || err == bufio.ErrBufferFull { // the log of a terminal has no frames
		var line []byte
		if line, err = stream.ReadSlice('\n'); len(line) > 0 {
			stdout.Write(line)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}
