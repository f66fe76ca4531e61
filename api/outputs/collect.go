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
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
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
	draft, err := a.Cfg.DatasetStore.OpenDraft(ctx, t.version.Name, t.version.ID)
	if err != nil {
		return err
	}
	defer draft.Close()
	if t.Sources[0].Gang() != nil {
		err = a.addRanks(ctx, t, draft)
	} else {
		err = a.addMembers(ctx, t, draft)
	}
	if err == nil {
		_, err = a.Cfg.Datasets.Publish(ctx, draft, ledger.AddDataset{ID: t.version.ID, Basis: t.Basis})
	}
	return err
}

// isFaultOfHost reports whether an error of collect lies with this host, such as a full disk, so that another host may succeed.
func isFaultOfHost(err error) bool {
	_, isRefused := errors.AsType[*wire.StatusError](err)
	return !isRefused && !mayPass(err) && !errors.Is(err, errNoPath) && !errors.Is(err, filestream.ErrInvalid)
}

// addMembers adds the files of a single job at the root, and those of a sweep below each member's name.
func (a *Collector) addMembers(ctx context.Context, t task, draft *dataset.Draft) error {
	for _, p := range t.Sources {
		below := ""
		if p.Job.Index > 0 {
			below = protocol.MemberName(p.Job.Name, p.Job.Index)
		}
		if err := a.read(ctx, t.owner, p, func(archive io.Reader) error { return draft.AddArchive(ctx, below, archive) }); err != nil {
			return err
		}
	}
	return nil
}

// addRanks merges the files of a gang, as if its members had written to shared storage. That suits both a model that only rank 0
// saves and a sharded checkpoint. Of files with the same name, the lowest rank's is taken.
func (a *Collector) addRanks(ctx context.Context, t task, draft *dataset.Draft) error {
	merged, to := io.Pipe()
	added := make(chan error, 1)
	go func() {
		err := draft.AddArchive(ctx, "", merged)
		merged.CloseWithError(err)
		added <- err
	}()
	err := a.mergeRanks(ctx, t, tar.NewWriter(to))
	to.CloseWithError(err)
	return cmp.Or(err, <-added)
}

func (a *Collector) mergeRanks(ctx context.Context, t task, out *tar.Writer) error {
	if err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "output/", Mode: 0o755}); err != nil {
		return err
	}
	var lacking []error
	taken := map[string]bool{"output": true}
	for _, p := range t.Sources {
		err := a.read(ctx, t.owner, p, func(archive io.Reader) error {
			return wire.WalkArchive(archive, func(h *tar.Header, content io.Reader) error {
				if h.Name = path.Join("output", h.Name); taken[h.Name] {
					return nil
				}
				taken[h.Name] = true
				if h.Typeflag == tar.TypeLink {
					h.Linkname = path.Join("output", h.Linkname)
				}
				if err := out.WriteHeader(h); err != nil {
					return err
				}
				_, err := io.Copy(out, content)
				return err
			})
		})
		if errors.Is(err, errNoPath) {
			lacking = append(lacking, err)
		} else if err != nil {
			return err
		}
	}
	if len(lacking) == len(t.Sources) {
		return lacking[0]
	}
	return out.Close()
}

// read hands the archive of a member's output to use. It asks the cluster's API, so the owner's rights apply as for a copy.
func (a *Collector) read(ctx context.Context, owner fleet.Caller, p *ledger.Placement, use func(archive io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	source := &watchedReader{stall: time.AfterFunc(stallTimeout, cancel)}
	defer source.stall.Stop()
	var in struct{ Config struct{ WorkingDir string } }
	if err := a.ReadInspection(ctx, p.Node, p.Container, &in); err != nil {
		return passingError{fmt.Errorf("read %s on host %s: %w", p.Name, a.Hosts.Name(p.Node), err)}
	}
	at := path.Clean(p.Job.Output.Path)
	if !path.IsAbs(at) {
		at = path.Join("/", in.Config.WorkingDir, at)
	}
	archive, err := wire.OpenArchive(ctx, a.As(owner), p.Container, at)
	refusal, isRefused := errors.AsType[*wire.StatusError](err)
	switch {
	case err == nil:
		defer archive.Close()
		source.from = archive
		if err = use(source); source.err != nil {
			err = passingError{source.err}
		}
	case isRefused && refusal.Status == http.StatusNotFound:
		err = errNoPath
		if gone := a.ReadInspection(ctx, p.Node, p.Container, &in); gone != nil { // a missing container has the same status
			err = passingError{gone}
		}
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
