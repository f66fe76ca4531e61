package local

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/usage"
	"ddocker/protocol"
)

// Paths and parameters of the requests about usage.
const (
	// PathUsage returns what a node's own meter has counted, as a [Counted]. With QueryMeter it returns
	// the rows of its copy of that meter.
	PathUsage = "/ddocker/local/usage"
	// PathUsageMeters returns the [Meters] of a node.
	PathUsageMeters = "/ddocker/local/usage/meters"
	// PathUsageTotals returns the [usage.Totals] that a node has of QueryMeter.
	PathUsageTotals = "/ddocker/local/usage/totals"
	// PathUsageDays returns the days of QueryMeter as [usage.WriteRecords] writes them, or only the
	// newest QueryLast. A PUT stores such days.
	PathUsageDays = "/ddocker/local/usage/days"

	QueryMeter = "meter"
	QueryLast  = "last"
)

// Counted is the answer to PathUsage.
type Counted struct {
	protocol.Usage
	Meter  string   `json:",omitempty"` // the ID of the node's own meter
	Copies []string `json:",omitempty"` // the IDs of those of which it has copies
}

// Meters says of which meters a node has days.
type Meters struct {
	Own  string
	Sums map[string]int64 // by ID: the total of all days
}

func (l *Local) usage(w http.ResponseWriter, r *http.Request) {
	q, err := usage.ParseQuery(r.URL.Query(), time.Now())
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "%s", err)
		return
	}
	var answer Counted
	if meter := r.URL.Query().Get(QueryMeter); meter != "" {
		answer.Rows, err = l.Cfg.Usage.ReportCopy(r.Context(), meter, q)
	} else {
		var unlisted error
		answer.Rows, err = l.Cfg.Usage.Report(r.Context(), q)
		answer.Copies, unlisted = l.Cfg.Usage.Copies()
		answer.Meter, err = l.Cfg.Usage.ID(), errors.Join(err, unlisted)
	}
	if err != nil {
		answer.Missing = []protocol.MissingUsage{{Host: l.Cfg.Name, Why: "has a problem with its usage records: " + err.Error()}}
	}
	wire.Reply(w, http.StatusOK, answer)
}

// usageCopies serves the requests with which nodes copy each other's days.
func (l *Local) usageCopies(w http.ResponseWriter, r *http.Request, path string) {
	var err error
	switch {
	case path == PathUsageMeters:
		err = l.sendMeters(w)
	case r.Method == http.MethodPut:
		err = l.keepDays(w, r)
	default:
		err = l.sendDays(w, r, path == PathUsageTotals)
	}
	if err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
	}
}

func (l *Local) sendMeters(w http.ResponseWriter) error {
	own, err := l.Cfg.Usage.EnsureID()
	ids, unlisted := l.Cfg.Usage.Copies()
	if err := errors.Join(err, unlisted); err != nil {
		return err
	}
	if own != "" {
		ids = append(ids, own)
	}
	list := Meters{Own: own, Sums: map[string]int64{}}
	for _, id := range ids {
		totals, err := l.Cfg.Usage.Totals(id)
		if err != nil {
			return err
		}
		list.Sums[id] = totals.Sum()
	}
	wire.Reply(w, http.StatusOK, list)
	return nil
}

func (l *Local) keepDays(w http.ResponseWriter, r *http.Request) error {
	records, err := usage.ReadRecords(json.NewDecoder(http.MaxBytesReader(w, r.Body, wire.MaxAnswer)))
	if err == nil {
		err = l.Cfg.Usage.Keep(r.Context(), records)
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

func (l *Local) sendDays(w http.ResponseWriter, r *http.Request, onlyTotals bool) error {
	meter := r.URL.Query().Get(QueryMeter)
	totals, err := l.Cfg.Usage.Totals(meter)
	if err != nil {
		return err
	}
	if onlyTotals {
		wire.Reply(w, http.StatusOK, totals)
		return nil
	}
	dates := totals.NewerThan(nil)
	if last, err := strconv.Atoi(r.URL.Query().Get(QueryLast)); err == nil && last > 0 {
		dates = dates[max(0, len(dates)-last):]
	}
	records, err := l.Cfg.Usage.Export(meter, l.Cfg.Name, dates)
	if err != nil {
		return err
	}
	usage.WriteRecords(w, records) // the reader notices an answer that breaks off
	return nil
}
