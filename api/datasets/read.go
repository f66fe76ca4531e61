package datasets

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

// chooseVersion returns the newest of the call's versions that has files, and tells the client of that choice.
func (a *Datasets) chooseVersion(w http.ResponseWriter, c *fleet.Call) (*ledger.Dataset, error) {
	d := ledger.NewestVersion(c.Datasets)
	if d.IsPending() && d.Output != nil && d.Output.Failure != "" {
		return nil, wire.Refusef(http.StatusConflict, `dataset %s is the output of a job, and has failed: see "ddocker dataset ls %[1]s"`, c.Ref)
	}
	if d.IsPending() {
		return nil, wire.Refusef(http.StatusConflict, `dataset %s is the output of a job, and has no files yet: see "ddocker dataset ls %[1]s"`, c.Ref)
	}
	c.Audit.On(d.Ref().String())

	ref, _ := protocol.ParseDatasetRef(c.Ref)
	if ref.Version == 0 {
		if err := a.CheckBareName(c, d, a.Who(c).Name, nil); err != nil {
			return nil, err
		}
	}
	if ref.Owner == "" && d.Owner != c.Caller.Name {
		w.Header().Set(protocol.HeaderDatasetOwner, d.Owner)
	}
	w.Header().Set(protocol.HeaderDatasetVersion, d.Ref().String())
	if removed := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) int { return l.HighestRemoved(d.Name) }); removed > d.Number {
		w.Header().Set(protocol.HeaderDatasetRemoved, strconv.Itoa(removed))
	}
	if warning := a.WarnOfLaterVersions(c, d); warning != "" && ref.Version == 0 {
		wire.Warn(w.Header(), warning)
	}
	return d, nil
}

// read answers with an archive.
func (a *Datasets) read(w http.ResponseWriter, c *fleet.Call) error {
	d, err := a.chooseVersion(w, c)
	if err != nil {
		return err
	}

	var archive io.ReadCloser
	path := cmp.Or(c.URL.Query().Get("path"), "/.")
	err = a.tryCopies(c.Context(), d, path, func(node string) (err error) {
		archive, err = a.Cfg.DatasetStore.Read(c.Context(), node, fleet.StoredVersion(d), path)
		return err
	})
	if err != nil {
		return err
	}
	defer archive.Close()

	w.Header().Set("Content-Type", wire.TypeTar)
	if _, err := io.Copy(w, archive); err != nil {
		a.breakOff(d, err)
	}
	return nil
}

// breakOff ends an answer that has begun, so that the client does not take a part for the whole.
func (a *Datasets) breakOff(d *ledger.Dataset, err error) {
	a.Log.Warn("a read of a dataset broke off", "dataset", d.Ref(), "err", err)
	panic(http.ErrAbortHandler)
}

// listFiles serves [protocol.PathDatasetFiles].
func (a *Datasets) listFiles(w http.ResponseWriter, c *fleet.Call) error {
	d, err := a.chooseVersion(w, c)
	if err != nil {
		return err
	}

	out, hasBegun := json.NewEncoder(w), false
	send := func(e filestream.Entry) error {
		file := protocol.DatasetFile{Path: e.Path, IsDirectory: e.Kind == filestream.Directory, Target: e.Target, Bytes: e.Size}
		if e.Modified != 0 {
			file.Modified = time.Unix(0, e.Modified).UTC()
		}
		hasBegun = true
		return out.Encode(file)
	}

	path, isRecursive := c.URL.Query().Get("path"), wire.ParseBool(c.URL.Query().Get("recursive"))
	return a.tryCopies(c.Context(), d, path, func(node string) error {
		err := a.Cfg.DatasetStore.Browse(c.Context(), node, fleet.StoredVersion(d), path, isRecursive, send)
		if err != nil && hasBegun {
			a.breakOff(d, err)
		}
		return err
	})
}

// listRecords serves [protocol.PathDatasetRecords].
func (a *Datasets) listRecords(w http.ResponseWriter, c *fleet.Call) error {
	d, err := a.chooseVersion(w, c)
	if err != nil {
		return err
	}

	var records []protocol.Record
	if d.MayHaveRecords() && a.SeesOf(c, d.Owner) {
		err = a.tryCopies(c.Context(), d, "", func(node string) (err error) {
			records, err = a.ReadRecords(c.Context(), node, d)
			return err
		})
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, append([]protocol.Record{}, records...))
	return nil
}

// tryCopies calls read for the hosts that have a version, this host first, until it succeeds. Damaged copies come last, for the sake
// of their good files.
func (a *Datasets) tryCopies(ctx context.Context, d *ledger.Dataset, path string, read func(node string) error) error {
	nodes := slices.SortedFunc(slices.Values(d.Nodes), func(x, y string) int { return prefer(x == a.Cfg.Self, y == a.Cfg.Self) })
	if nodes = append(nodes, d.Damaged...); len(nodes) == 0 {
		return wire.Refusef(http.StatusConflict, `dataset %s is lost, because no host has a copy: see "ddocker doctor"`, d.Ref())
	}

	var reasons []string
	for _, node := range nodes {
		if a.Gone(node) || a.Hosts.CheckAlive(ctx, node) != nil {
			reasons = append(reasons, "host "+a.Hosts.Name(node)+" does not answer")
			continue
		}

		switch err := read(node); {
		case err == nil:
			return nil
		case errdefs.IsNotFound(err):
			return wire.Refusef(http.StatusNotFound, "dataset %s has no file %s", d.Ref(), path)
		default:
			reasons = append(reasons, "host "+a.Hosts.Name(node)+": "+err.Error())
		}
	}
	return wire.Refusef(http.StatusServiceUnavailable, `cannot read dataset %s: %s: see "ddocker nodes"`, d.Ref(), joinFew(reasons, "; "))
}
