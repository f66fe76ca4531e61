package job

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/containerd/errdefs"
	containertypes "github.com/docker/docker/api/types/container"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// fetchMember copies the path, the record and the log of one member. It is no error if the member lacks the path.
// The caller holds the lock of the member's source.
func (f *fetcher) fetchMember(ctx context.Context, m *fetchedMember) error {
	root, err := f.openDirectory()
	if err != nil {
		return err
	}
	defer root.Close()
	skipped, failed := f.fetchSource(ctx, m, root)
	if len(skipped) > 0 {
		m.gaps = append(m.gaps, "left out "+batch.DescribeSkipped(skipped)+". To copy the target of a link, fetch the link's own path")
	}
	stem, err := m.newRecord().Save(root, func(file io.Writer) error { return f.copyWholeLog(ctx, m.Ref(), file) })
	if stem != m.Name {
		m.warnings = append(m.warnings, fmt.Sprintf("%[1]s.json or %[1]s.log is not from a fetch, so the values and the log are in %[2]s.json and %[2]s.log", m.Name, stem))
	}
	if isUnlogged(err) {
		m.warnings, err = append(m.warnings, "no log: "+command.Describe(err)), nil
	}
	return cmp.Or(failed, err)
}

func (f *fetcher) openDirectory() (*os.Root, error) {
	if err := os.MkdirAll(f.to, 0o777); err != nil {
		return nil, err
	}
	return os.OpenRoot(f.to)
}

// fetchSource is fetchPath, unless the same files have been copied for another member since this one was located.
func (f *fetcher) fetchSource(ctx context.Context, m *fetchedMember, root *os.Root) (skipped []string, err error) {
	if m.source.fetched > m.located {
		m.hasPath = m.source.hasPath
		return nil, nil
	}
	pass := m.source.passes.Add(1)
	if skipped, err = f.fetchPath(ctx, m, root); err == nil {
		m.source.fetched, m.source.hasPath = pass, m.hasPath
	}
	return skipped, err
}

// fetchPath copies the path, or else what matches it as a pattern, and sets m.hasPath.
func (f *fetcher) fetchPath(ctx context.Context, m *fetchedMember, root *os.Root) (skipped []string, err error) {
	got, err := f.unpack(ctx, m, m.resolve(f.from), batch.Selection{}, root)
	m.hasPath = err == nil
	dir, pattern := batch.SplitPattern(f.from)
	if errdefs.IsNotFound(err) && protocol.IsPattern(pattern) {
		if got, err = f.unpack(ctx, m, m.resolve(dir), batch.Selection{Pattern: pattern}, root); err == nil && got.Matches == 0 {
			root.Remove(m.source.dir) // fails if an earlier fetch has put files there
		}
		m.hasPath = got.Matches > 0
	}
	if errdefs.IsNotFound(err) { // if the member itself has gone, so has its log
		return nil, nil
	}
	for _, link := range got.Links {
		target, failed := f.unpack(ctx, m, path.Join(m.resolve(dir), link), batch.Selection{As: link}, root)
		if got.Skipped = append(got.Skipped, target.Skipped...); errdefs.IsNotFound(failed) {
			got.Skipped = append(got.Skipped, link)
		} else {
			err = cmp.Or(err, failed)
		}
	}
	return got.Skipped, err
}

// unpack copies a path of a member into its source's directory in root, which it makes.
func (f *fetcher) unpack(ctx context.Context, m *fetchedMember, from string, s batch.Selection, root *os.Root) (got batch.Unpacked, err error) {
	list, asked := batch.ReadFetchList(root, m.source.dir), fmt.Sprintf("%q %q %q", from, s.Pattern, s.As)
	if last := list.Receipts[asked]; last != nil && askStamp(ctx, f.cluster, m.Ref(), from) == last.Stamp && last.Holds(root, m.source.dir) {
		return last.Got, nil
	}
	delete(list.Receipts, asked)

	request := f.planArchive(ctx, m, from, s, root)
	if m.Name == m.source.dir {
		list.Run = protocol.NewRecord(m.job, &m.Member, nil)
	}
	s.Origin, s.File, s.ReplacesLinks, s.Written, s.Receipt = from, request.file, true, list.Written, request.receipt
	s.Save = func() error { return list.Save(root, m.source.dir) }
	s.Tell = func(sentence string) { fmt.Fprintln(f.a.Stderr, sentence) }

	err = apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		answer, err := request.open(ctx, f.cluster)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		f.a.PassWarning(answer.Header)

		// Even after a kill, the next fetch must know whose files these are.
		if err := cmp.Or(s.Save(), root.MkdirAll(m.source.dir, 0o777)); err != nil {
			return err
		}
		dir, err := root.OpenRoot(m.source.dir)
		if err != nil {
			return err
		}
		defer dir.Close()
		got, err = batch.Unpack(watch(answer.Body), dir, f.a.System, s)

		gap, stamp := answer.Header.Get(protocol.HeaderIncomplete), answer.Header.Get(protocol.HeaderFilesStamp)
		if isWhole := err == nil && gap == "" && len(got.Skipped) == 0; isWhole && stamp != "" && s.Receipt != nil {
			s.Receipt.Stamp, s.Receipt.Got, list.Receipts[asked] = stamp, got, s.Receipt
		}

		// An incomplete archive may break off on purpose, for the clients that read no header.
		if gap != "" && (err == nil || errors.Is(err, io.ErrUnexpectedEOF)) {
			m.gaps, err = append(m.gaps, gap), nil
		}
		return cmp.Or(err, s.Save())
	})
	return got, err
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

func (m *fetchedMember) newRecord() batch.Record {
	c := m.container.Config
	config := &protocol.MemberConfig{Image: c.Image, WorkingDir: c.WorkingDir, Entrypoint: c.Entrypoint, Cmd: c.Cmd, Env: c.Env, Labels: c.Labels}
	return batch.Record{Record: protocol.NewRecord(m.job, &m.Member, config)}
}
