package outputs

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// passingError says that a member's host has not delivered the files, but may do so at the next try.
type passingError struct{ error }

func mayPass(err error) bool {
	_, is := errors.AsType[passingError](err)
	return is
}

// errNoPath says that a member lacks the output's path.
var errNoPath = errors.New("no such file or directory")

// stallTimeout is how long a member's host may send nothing.
const stallTimeout = 2 * time.Minute

// collect makes the version from the files of the task's sources.
func (a *Collector) collect(ctx context.Context, t task) error {
	draft, err := a.Cfg.DatasetStore.OpenDraft(ctx, t.version.StoreName(), t.version.ID)
	if err != nil {
		return err
	}
	defer draft.Close()

	found, err := a.fill(ctx, t, draft)
	if errors.Is(err, dataset.ErrNoSpace) {
		if err = a.makeRoom(ctx, t, draft); err == nil {
			found, err = a.fill(ctx, t, draft)
		}
	}
	if err != nil {
		return err
	}

	draft.Records, err = a.encodeRecords(ctx, t, found.configs)
	if err != nil {
		return err
	}

	_, err = a.Cfg.Datasets.Publish(ctx, draft, ledger.AddDataset{
		ID: t.version.ID, Basis: t.Basis, Omitted: draft.Omitted, LeftOut: draft.LeftOut, Lacking: found.lacking,
	})
	return err
}

// fill adds each member's output to the draft.
func (a *Collector) fill(ctx context.Context, t task, draft *dataset.Draft) (findings, error) {
	return a.readSources(ctx, t, func(o memberOutput) error {
		draft.OmitsCredentials = !keepsCredentials(o.config.Labels)
		return draft.AddArchive(ctx, o.below, o.origin, o.archive, o.inputs...)
	})
}

// storedLabelOmitCredentials is "false" on the containers of jobs that a release before 2.0 has submitted with --keep-credentials.
const storedLabelOmitCredentials = "ddocker.job.omit-credentials"

// keepsCredentials reports whether a member's labels ask for credentials in the output.
func keepsCredentials(labels map[string]string) bool {
	if value, isSet := labels[protocol.LabelJobKeepCredentials]; isSet {
		return value == "true"
	}
	return labels[storedLabelOmitCredentials] == "false"
}

// makeRoom empties the draft of an output that needs the space of spare copies. Only its size tells whether evicting them helps, and
// finding that out takes a reading of its own.
func (a *Collector) makeRoom(ctx context.Context, t task, draft *dataset.Draft) error {
	if err := draft.Discard(ctx); err != nil {
		return err
	}
	if err := draft.CheckSpace(ctx, disk.Mark{}); err != nil { // a full host need not read anything
		return err
	}

	var size disk.Mark
	measure := func(o memberOutput) error {
		return wire.WalkArchive(o.archive, func(h *tar.Header, _ io.Reader) error {
			if !slices.ContainsFunc(o.inputs, func(dir string) bool { return filestream.IsWithin(path.Join(o.origin, h.Name), dir) }) {
				size = size.Plus(disk.Mark{Bytes: h.Size, Files: 1})
			}
			return nil
		})
	}
	if _, err := a.readSources(ctx, t, measure); err != nil {
		return err
	}
	return draft.MakeRoom(ctx, size)
}

// memberOutput is what one member contributes: see [dataset.Draft.AddArchive].
type memberOutput struct {
	archive       io.Reader
	below, origin string
	inputs        []string // they may be mounted below the output
	config        *protocol.MemberConfig
}

func describeOutput(p *ledger.Placement, config *protocol.MemberConfig, origin string, archive io.Reader) memberOutput {
	o := memberOutput{archive: archive, origin: origin, config: config}
	if p.Job.Index > 0 {
		o.below = p.Name
	}
	for _, m := range p.Data {
		o.inputs = append(o.inputs, m.Target)
	}
	return o
}

// findings is what a reading of all sources tells, besides their files.
type findings struct {
	// configs are those of the members that have the path, by the IDs of their containers.
	configs map[string]*protocol.MemberConfig
	// lacking has the names of the other members of a sweep. Ranks of a gang do not count, because often only rank 0 writes.
	lacking protocol.Omitted
}

// readSources hands each member's output to use. It fails if no member has the path.
func (a *Collector) readSources(ctx context.Context, t task, use func(memberOutput) error) (findings, error) {
	found := findings{configs: map[string]*protocol.MemberConfig{}}
	var firstLack error
	ctx, cancel := context.WithCancel(ctx)
	sources := &readAhead{collector: a, owner: t.owner, rest: t.Sources}
	defer sources.reading.Wait()
	defer cancel()

	for _, p := range t.Sources {
		take := func(o memberOutput) error {
			found.configs[p.Container] = o.config
			return use(o)
		}
		err := sources.readNext(ctx, take)
		if errors.Is(err, errNoPath) && len(p.Data) > 0 { // an engine says the same if an input is deleted just as the read begins
			err = a.read(ctx, t.owner, p, take)
		}

		if errors.Is(err, errNoPath) {
			firstLack = cmp.Or(firstLack, err)
			if p.Gang() == nil {
				found.lacking.Add(p.Name)
			}
		} else if err != nil {
			return found, err
		}
	}

	if len(found.configs) == 0 {
		return found, firstLack
	}
	return found, nil
}

// isFaultOfHost reports whether an error of collect lies with this host, such as a full disk, so that another host may succeed.
func isFaultOfHost(err error) bool {
	_, isRefused := errors.AsType[*wire.StatusError](err)
	return !isRefused && !mayPass(err) && !errors.Is(err, errNoPath) && !errors.Is(err, filestream.ErrInvalid)
}

// read hands the archive of a member's output to use. It asks the cluster's API, so the owner's rights apply as for a copy.
func (a *Collector) read(ctx context.Context, owner fleet.Caller, p *ledger.Placement, use func(memberOutput) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	source := &watchedReader{stall: time.AfterFunc(stallTimeout, cancel)}
	defer source.stall.Stop()
	var in struct {
		Config protocol.MemberConfig
		State  struct{ StartedAt time.Time }
	}
	if err := a.ReadInspection(ctx, p.Node, p.Container, &in); err != nil {
		return passingError{fmt.Errorf("read %s on host %s: %w", p.Name, a.Hosts.Name(p.Node), err)}
	}
	if in.State.StartedAt.IsZero() { // it has moved since its end
		for i, variable := range in.Config.Env {
			in.Config.Env[i] = protocol.RewindAttempt(variable)
		}
	}

	at := path.Clean(p.Job.Output.Path)
	if !path.IsAbs(at) {
		at = path.Join("/", in.Config.WorkingDir, at)
	}
	if p.Archive != nil { // its host verifies the files before it answers
		source.stall.Reset(time.Hour)
	}
	archive, err := wire.OpenArchive(ctx, a.As(owner), p.Container, at)
	refusal, isRefused := errors.AsType[*wire.StatusError](err)
	switch {
	case err == nil:
		defer archive.Close()
		source.from = archive
		if err = use(describeOutput(p, &in.Config, at, source)); source.err != nil {
			err = passingError{source.err}
		}
	case isRefused && refusal.Status == http.StatusNotFound:
		err = errNoPath
		if gone := a.ReadInspection(ctx, p.Node, p.Container, &in); gone != nil { // a missing container has the same status
			err = passingError{gone}
		}
	case isRefused && refusal.Kind == protocol.KindNoFiles: // a link leads into a scratch mount
		err = fmt.Errorf("%w: %s", errNoPath, refusal)
	case !isRefused || refusal.Status != http.StatusForbidden:
		err = passingError{err}
	}
	if err != nil {
		return fmt.Errorf("%s:%s: %w", p.Name, at, err)
	}
	return nil
}

// watchedReader runs a timer during each read, and remembers a failure of its source.
type watchedReader struct {
	from  io.Reader
	stall *time.Timer
	err   error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	r.stall.Reset(stallTimeout)
	defer r.stall.Stop()
	n, err := r.from.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}
