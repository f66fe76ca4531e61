package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/spf13/cobra"

	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// gangNamed returns the job with --nodes that has this name, if a request for a container of that name has failed
// with err because there is none. Otherwise it returns nil.
func (c *connection) gangNamed(ctx context.Context, name string, err error) *protocol.Job {
	if !errdefs.IsNotFound(err) {
		return nil
	}
	if job, err := c.job(ctx, name); err == nil && job.Nodes > 0 {
		return &job
	}
	return nil
}

// extendLogs lets docker's logs take the name of a job.
func (a *app) extendLogs(c *cobra.Command) {
	run := c.RunE
	if c.Name() != "logs" || run == nil {
		return
	}
	c.Long = "Fetch the logs of a container. With the name of a job, fetch the logs of all its members."
	c.RunE = func(c *cobra.Command, args []string) error {
		cluster, err := a.connect()
		if err != nil {
			return err
		}
		return cluster.onContainerOrJob(c.Context(), args[0], func() error { return run(c, args) }, func(job *protocol.Job) error {
			text := func(flag string) string { return c.Flag(flag).Value.String() }
			o := container.LogsOptions{Timestamps: text("timestamps") == "true", Follow: text("follow") == "true", Since: text("since"), Until: text("until"), Tail: text("tail")}
			return a.showJobLogs(c.Context(), cluster, job, o)
		})
	}
}

// showJobLogs shows the logs of a job's members. Those of a sweep have nothing to do with each other, so they come one
// after the other. With Follow, new lines then come as they are written, also of members that start later.
func (a *app) showJobLogs(ctx context.Context, cluster *connection, job *protocol.Job, o container.LogsOptions) error {
	stamped, follows := o.Timestamps, o.Follow && o.Until == ""
	o.ShowStdout, o.ShowStderr, o.Timestamps = true, true, true
	if job.Nodes > 0 {
		return a.mergeLogs(ctx, cluster, job, o, stamped)
	}
	f := a.newFollower(cluster)
	f.stamped, o.Follow = stamped, false
	var failed error
	for _, m := range job.Members {
		if m.ID == "" || m.State == protocol.JobWaits && m.Started.IsZero() {
			continue
		}
		log, asked := &memberLog{}, time.Now()
		f.logs[m.Name] = log
		if err := f.copyLog(ctx, m.Name, o, log, logPrefix(job, &m)); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			a.complain(fmt.Errorf("%s: %w", m.Name, err))
			failed = exitWith(1)
		}
		if log.shown.IsZero() && (o.Since != "" || o.Tail == "0") { // the lines that were left out must not come later
			log.shown = asked
		}
	}
	if len(f.logs) == 0 {
		fmt.Fprintf(a.Stderr, "No member of job %s has started yet: see \"ddocker why %[1]s\".\n", job.Name)
	}
	if !follows || job.HasEnded() {
		return failed
	}
	_, err := f.follow(ctx, job.Name)
	return cmp.Or(err, failed)
}

// logEntry is a line of a member's log.
type logEntry struct {
	at         time.Time
	out        io.Writer
	name, host string
	line, text []byte // with and without its time
}

// mergeLogs shows the logs of all members in the order of their hosts' clocks, or with Follow as they come, also after
// the job has made way. Its last line says which member has failed first.
func (a *app) mergeLogs(ctx context.Context, cluster *connection, job *protocol.Job, o container.LogsOptions, stamped bool) error {
	isAway := func(j *protocol.Job) bool { return j.Stop != nil && j.Stop.Stage != protocol.StopNoticed }
	for shown := map[string]time.Time{}; ; {
		failed := a.mergeRun(ctx, cluster, job, o, stamped, shown)
		now, err := cluster.job(ctx, job.Name)
		if err == nil && now.FailedFirst != "" {
			fmt.Fprintln(a.Stderr, oneLine(jobs.DescribeEnd(&now)))
		}
		if failed != nil || err != nil || !o.Follow || o.Until != "" || !isAway(&now) {
			return failed
		}
		if job, err = a.awaitJob(ctx, cluster, job.Name, func(j *protocol.Job) bool { return !isAway(j) }); err != nil {
			return err
		}
	}
}

// mergeRun is mergeLogs until all members have ended. Shown has the time of each member's last line, and gets the new ones.
func (a *app) mergeRun(ctx context.Context, cluster *connection, job *protocol.Job, o container.LogsOptions, stamped bool, shown map[string]time.Time) error {
	var reading sync.WaitGroup
	sources := make([]chan logEntry, len(job.Members))
	shared, failures := make(chan logEntry), make([]error, len(job.Members))
	for i, m := range job.Members {
		if sources[i] = shared; !o.Follow {
			sources[i] = make(chan logEntry)
		}
		o := o
		if last := shown[m.Name]; !last.IsZero() {
			o.Since, o.Tail = last.Add(1).Format(time.RFC3339Nano), ""
		}
		reading.Go(func() {
			if failures[i] = a.readLog(ctx, cluster, m, o, sources[i]); !o.Follow {
				close(sources[i])
			}
		})
	}
	go func() {
		reading.Wait()
		close(shared)
	}()
	show := func(e logEntry) {
		if stamped {
			e.text = e.line
		}
		if e.at.After(shown[e.name]) {
			shown[e.name] = e.at
		}
		fmt.Fprintf(e.out, "%s (%s) | %s\n", e.name, e.host, bytes.TrimSuffix(e.text, []byte("\n")))
	}
	if !o.Follow {
		mergeByTime(sources, show)
	}
	for e := range shared {
		show(e)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	code := 0
	for i, err := range failures {
		if err != nil {
			a.complain(fmt.Errorf("%s: %w", job.Members[i].Name, err))
			code = 1
		}
	}
	return exitWith(code)
}

// mergeByTime shows the entries of sources that are each in order, and holds one entry of each.
func mergeByTime(sources []chan logEntry, show func(logEntry)) {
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
	for _, source := range sources {
		next(source)
	}
	for len(heads) > 0 {
		first := heads[0]
		heads = heads[1:]
		show(first.logEntry)
		next(first.rest)
	}
}

// readLog sends the entries of a member's log, which o must ask for with their times.
func (a *app) readLog(ctx context.Context, cluster *connection, m protocol.Member, o container.LogsOptions, to chan<- logEntry) error {
	sender := func(out io.Writer) writerFunc {
		return func(entry []byte) {
			e := logEntry{out: out, name: m.Name, host: m.Host, line: bytes.Clone(entry)}
			e.at, e.text = cutTime(e.line)
			to <- e
		}
	}
	return cluster.copyLog(ctx, m.Name, o, sender(raw(a.Stdout)), sender(raw(a.Stderr)))
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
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

// copyLog writes each entry of a container's log with one call.
func (c *connection) copyLog(ctx context.Context, name string, o container.LogsOptions, stdout, stderr io.Writer) error {
	config, err := c.containerConfig(ctx, name)
	if err != nil {
		return err
	}
	stream, err := c.docker.ContainerLogs(ctx, name, o)
	if err != nil {
		return err
	}
	defer stream.Close()
	if !config.Tty {
		_, err = stdcopy.StdCopy(stdout, stderr, stream)
		return err
	}
	for lines := bufio.NewReaderSize(stream, 1<<20); err == nil || err == bufio.ErrBufferFull; {
		var line []byte
		if line, err = lines.ReadSlice('\n'); len(line) > 0 {
			stdout.Write(line)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}
