package snapshots

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/metrics"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/usage"
	"ddocker/protocol"
)

// MaxSize bounds a snapshot file, in bytes. It is enough for two million archived members.
const MaxSize = 1 << 30

type snapshots struct{ *fleet.Fleet }

// Routes returns the routes that save and restore a snapshot.
func Routes(f *fleet.Fleet) []fleet.Route {
	a := snapshots{f}
	return []fleet.Route{
		{Method: wire.Get, Path: protocol.PathSnapshot, May: fleet.Admins, Verb: a.save},
		{Method: wire.Put, Path: protocol.PathSnapshot, May: fleet.Admins, Verb: a.restore},
	}
}

// Read reads and checks a snapshot file: the ledger, and the usage if it has any. The ledger has the level of the file.
func Read(r io.Reader) (*ledger.Ledger, []usage.Record, error) {
	in := json.NewDecoder(r)
	saved, err := ledger.Read(in)
	if err != nil {
		return nil, nil, err
	}
	days, err := usage.ReadRecords(in)
	if err != nil {
		return nil, nil, fmt.Errorf("read ledger snapshot: %w", err)
	}
	return saved, days, nil
}

// readRaised is [Read] for a restore. Queries misread a ledger of an earlier level: only the rise stores, for example, that
// the images and datasets of administrators are shared.
func readRaised(r io.Reader) (*ledger.Ledger, []usage.Record, error) {
	saved, days, err := Read(r)
	if err == nil {
		saved.RaiseInMemory(time.Now())
	}
	return saved, days, err
}

// save sends the present ledger, and then the GPU-hours. usage=0 leaves them out, so that no other host is asked.
func (a snapshots) save(w http.ResponseWriter, c *fleet.Call) error {
	var text bytes.Buffer
	err := a.Cfg.Log.Read(c.Context())
	if err == nil {
		_, err = ledger.See(a.Cfg.Log, (*ledger.Ledger).Snapshot).WriteTo(&text)
	}
	if err != nil {
		return err
	}
	var days []usage.Record
	var missing []protocol.MissingUsage
	if query := c.URL.Query(); !query.Has("usage") || wire.ParseBool(query.Get("usage")) {
		days, missing = metrics.Collect(c.Context(), a.Fleet, MaxSize-text.Len())
	}
	for _, m := range slices.Compact(missing) {
		w.Header().Add(protocol.HeaderMissing, m.Host+" "+m.Why)
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	if _, err = text.WriteTo(w); err == nil && len(days) > 0 {
		err = usage.WriteRecords(w, days)
	}
	if err != nil {
		a.Log.Debug("snapshot not sent", "err", err)
	}
	return nil
}

// restore brings back what a snapshot has. With the parameter report it answers with a [protocol.Restore].
func (a snapshots) restore(w http.ResponseWriter, c *fleet.Call) error {
	var saved *ledger.Ledger
	var days []usage.Record
	var err error = &http.MaxBytesError{}
	if c.ContentLength <= MaxSize {
		saved, days, err = readRaised(http.MaxBytesReader(w, c.Body, MaxSize))
	}
	switch _, large := errors.AsType[*http.MaxBytesError](err); {
	case large:
		return wire.Refusef(http.StatusRequestEntityTooLarge, "the snapshot is larger than %d MiB, which is the limit: nothing was changed", MaxSize>>20)
	case err != nil:
		return wire.Refusef(http.StatusBadRequest, "restore snapshot: %s", err)
	case len(saved.NodeIDs()) == 0:
		return wire.Refusef(http.StatusBadRequest, "restore snapshot: it has no nodes")
	}
	done, err := a.bringBack(c.Context(), saved, days)
	switch {
	case err != nil:
		return err
	case wire.ParseBool(c.URL.Query().Get("report")):
		wire.Reply(w, http.StatusOK, done)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
	return nil
}

func (a snapshots) bringBack(ctx context.Context, saved *ledger.Ledger, days []usage.Record) (*protocol.Restore, error) {
	if err := a.Cfg.Log.Read(ctx); err != nil {
		return nil, err
	}
	stocks := a.takeStock(ctx, saved)
	if err := a.Cfg.Log.Read(ctx); err != nil { // rights may have been taken meanwhile
		return nil, err
	}
	p := ledger.See(a.Cfg.Log, func(now *ledger.Ledger) *plan { return planRestore(now, saved, stocks) })
	const partly = "only part of the snapshot was restored, so restore it again: %w"
	for i, command := range p.commands {
		if _, err := a.Decide(ctx, command); err != nil && i == 0 {
			return nil, err
		} else if err != nil {
			return nil, fmt.Errorf(partly, err)
		}
	}
	if err := a.restoreDatasets(ctx, p); err != nil { // before the containers that mount them
		return nil, fmt.Errorf(partly, err)
	}
	if err := a.handOutThings(ctx, p); err != nil {
		return nil, fmt.Errorf(partly, err)
	}
	if err := metrics.Import(ctx, a.Fleet, days); err != nil {
		return nil, fmt.Errorf("everything except the GPU-hours was restored, so restore the snapshot again: store the GPU-hours on host %s: %w", a.Cfg.Name, err)
	}
	p.did("GPU-hours", cmp.Or(count(usage.CountMeters(days), "host"), "none in the snapshot"))
	return &p.Restore, nil
}
