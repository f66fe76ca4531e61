package job

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	containertypes "github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// fetchMember copies the path, the record and the log of one member. It is no error if the member lacks the path.
func (f *fetcher) fetchMember(ctx context.Context, m *fetchedMember) error {
	config, err := f.cluster.ContainerConfig(ctx, m.Name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(f.to, 0o777); err != nil {
		return err
	}
	root, err := os.OpenRoot(f.to)
	if err != nil {
		return err
	}
	defer root.Close()
	skipped, failed := f.fetchPath(ctx, m, config.WorkingDir, root)
	if len(skipped) > 0 {
		m.warnings = append(m.warnings, fmt.Sprintf("left out %s, such as %q: devices, links that lead outside the directory, and names that this system does not allow are not fetched", console.Count(len(skipped), "path"), skipped[0]))
	}
	stem, err := newRecord(m, config.Env).Save(root, func(file io.Writer) error { return f.copyWholeLog(ctx, m.Name, file) })
	if stem != m.Name {
		m.warnings = append(m.warnings, fmt.Sprintf("%[1]s.json or %[1]s.log is not from a fetch, so the values and the log are in %[2]s.json and %[2]s.log", m.Name, stem))
	}
	if refusal, is := errors.AsType[*apiclient.APIError](err); is && refusal.Status == http.StatusNotImplemented { // its log driver keeps none
		m.warnings, err = append(m.warnings, "no log: "+command.Describe(err)), nil
	}
	return cmp.Or(failed, err)
}

// fetchPath copies the path, or else what matches it as a pattern, and sets m.hasPath.
func (f *fetcher) fetchPath(ctx context.Context, m *fetchedMember, workingDir string, root *os.Root) (skipped []string, err error) {
	resolve := func(name string) string {
		if path.IsAbs(name) {
			return path.Clean(name)
		}
		return path.Join("/", workingDir, name)
	}
	got, err := f.unpack(ctx, m.Name, resolve(f.from), batch.Selection{}, root)
	m.hasPath = err == nil
	dir, pattern := batch.SplitPattern(f.from)
	if errdefs.IsNotFound(err) && protocol.IsPattern(pattern) {
		if got, err = f.unpack(ctx, m.Name, resolve(dir), batch.Selection{Pattern: pattern}, root); err == nil && got.Matches == 0 {
			root.Remove(m.Name) // fails if an earlier fetch has put files there
		}
		m.hasPath = got.Matches > 0
	}
	if errdefs.IsNotFound(err) { // if the member itself has gone, so has its log
		return nil, nil
	}
	for _, link := range got.Links {
		target, failed := f.unpack(ctx, m.Name, path.Join(resolve(dir), link), batch.Selection{As: link}, root)
		if got.Skipped = append(got.Skipped, target.Skipped...); errdefs.IsNotFound(failed) {
			got.Skipped = append(got.Skipped, link)
		} else {
			err = cmp.Or(err, failed)
		}
	}
	return got.Skipped, err
}

// unpack copies a path of a member into the member's directory in root, which it makes.
func (f *fetcher) unpack(ctx context.Context, member, from string, s batch.Selection, root *os.Root) (got batch.Unpacked, err error) {
	err = apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		archive, err := openArchive(ctx, f.cluster, member, from, s.Pattern)
		if err != nil {
			return err
		}
		defer archive.Close()
		if err := root.MkdirAll(member, 0o777); err != nil {
			return err
		}
		dir, err := root.OpenRoot(member)
		if err != nil {
			return err
		}
		defer dir.Close()
		got, err = batch.Unpack(watch(archive), dir, f.a.System, s)
		return err
	})
	return got, err
}

// openArchive returns the archive of a path, or of its target if it is a link. With a pattern, the path must be a directory.
func openArchive(ctx context.Context, c *apiclient.Connection, name, from, pattern string) (io.ReadCloser, error) {
	if pattern != "" {
		query := url.Values{"path": {strings.TrimSuffix(from, "/") + "/"}, protocol.QueryMatch: {pattern}} // the slash follows a link
		answer, err := c.Send(ctx, http.MethodGet, "/containers/"+name+"/archive", query, nil)
		if err != nil {
			return nil, err
		}
		return answer.Body, nil
	}
	archive, stat, err := c.Docker.CopyFromContainer(ctx, name, from)
	if err == nil && stat.LinkTarget != "" {
		archive.Close()
		archive, _, err = c.Docker.CopyFromContainer(ctx, name, container.LinkTarget(from, stat.LinkTarget))
	}
	return archive, err
}

// copyWholeLog writes both streams of a member's log to one file.
func (f *fetcher) copyWholeLog(ctx context.Context, member string, file io.Writer) error {
	return apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		log, to := io.Pipe()
		defer log.Close()
		go func() {
			to.CloseWithError(copyLog(ctx, f.cluster, member, containertypes.LogsOptions{ShowStdout: true, ShowStderr: true}, to, to))
		}()
		buffered := bufio.NewWriter(file)
		_, err := io.Copy(buffered, watch(log))
		return errors.Join(err, buffered.Flush())
	})
}

func newRecord(m *fetchedMember, env []string) batch.Record {
	r := batch.Record{
		Name: m.Name, Job: m.job.Name, Index: m.Index, Values: parseSweptValues(m.Values), State: m.State, ExitCode: m.ExitCode,
		Note: m.Why, Host: m.Host, StartedTime: m.Started, EndedTime: m.Ended,
	}
	if m.job.Nodes > 0 {
		r.Index-- // the rank, as in its name
	}
	for _, variable := range env {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case protocol.VariableAttempt:
			r.Attempt, _ = strconv.Atoi(value) // left out if a user has set something else
		case protocol.VariableCommit:
			r.GitCommit = value
		case protocol.VariableDirty:
			r.GitDirty = new(value == "1")
		}
	}
	return r
}
