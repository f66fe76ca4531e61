package usage

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"ddocker/internal/durable"
	"ddocker/protocol"
)

const (
	// fileID has the meter's ID, and dirCopies a shelf for each other meter, named by its ID.
	fileID    = "id"
	dirCopies = "copies"
	// maxCopies bounds the number of other meters whose days one host keeps.
	maxCopies = 4096
)

var meterID = regexp.MustCompile(`^[A-Z2-7]{26}$`)

// Totals has the sum of all times of each day, by its date. A day only grows, so of two versions the
// one with the larger total is the newer.
type Totals map[string]int64

// Sum returns the total of all days.
func (t Totals) Sum() (ms int64) {
	for _, total := range t {
		ms += total
	}
	return ms
}

// NewerThan returns the dates, oldest first, of which t has a newer version than other. It leaves
// out those that are too old to be kept beside the others.
func (t Totals) NewerThan(other Totals) []string {
	dates := slices.AppendSeq(slices.Collect(maps.Keys(t)), maps.Keys(other))
	slices.Sort(dates)
	dates = slices.Compact(dates)
	return slices.DeleteFunc(dates[max(0, len(dates)-keptDays):], func(date string) bool { return t[date] <= other[date] })
}

// ID returns the ID under which other hosts keep this meter's days, or "" if it has none yet. The ID
// is stored with the days, so it stays when the host joins again, also under another name.
func (m *Meter) ID() string {
	text, err := os.ReadFile(filepath.Join(string(m.shelf), fileID))
	if err != nil || !meterID.Match(text) {
		return ""
	}
	return string(text)
}

// EnsureID is like ID, but gives the meter an ID if it has counted anything.
func (m *Meter) EnsureID() (string, error) {
	m.files.Lock()
	defer m.files.Unlock()
	path := filepath.Join(string(m.shelf), fileID)
	switch text, err := os.ReadFile(path); {
	case err == nil && meterID.Match(text):
		return string(text), nil
	case err == nil: // under a new ID, the days would count twice
		return "", fmt.Errorf("%s %w", path, errDamaged)
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	}
	if days, err := m.shelf.days(); len(days)+len(m.unsavedDays()) == 0 {
		return "", err
	}
	if err := os.MkdirAll(string(m.shelf), 0o700); err != nil {
		return "", err
	}
	id := rand.Text()[:26]
	if err := durable.Write(path, []byte(id)); err != nil {
		return "", err
	}
	return id, nil
}

// Copies returns the IDs of the other meters of which this host keeps days.
func (m *Meter) Copies() (ids []string, err error) {
	entries, err := os.ReadDir(filepath.Join(string(m.shelf), dirCopies))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if meterID.MatchString(e.Name()) {
			ids = append(ids, e.Name())
		}
	}
	return ids, err
}

// shelfOf returns the shelf of a meter, which may be this one, and the days that are newer than its files.
func (m *Meter) shelfOf(id string) (shelf, map[time.Time]*day, error) {
	switch {
	case !meterID.MatchString(id):
		return "", nil, fmt.Errorf("invalid ID of a meter: %q", id)
	case id == m.ID():
		return m.shelf, m.unsavedDays(), nil
	}
	return shelf(filepath.Join(string(m.shelf), dirCopies, id)), nil, nil
}

// Totals returns what this host has of a meter. Days that cannot be read count as missing.
func (m *Meter) Totals(id string) (Totals, error) {
	m.files.Lock()
	defer m.files.Unlock()
	s, unsaved, err := m.shelfOf(id)
	if err != nil {
		return nil, err
	}
	stored, err := m.storedTotals(s)
	totals := Totals{}
	maps.Copy(totals, stored)
	for midnight, d := range unsaved {
		totals[midnight.Format(time.DateOnly)] = d.total()
	}
	return totals, err
}

// storedTotals reads the files of a shelf once, and then remembers their totals. The caller must hold files.
func (m *Meter) storedTotals(s shelf) (Totals, error) {
	days, err := s.days()
	if err != nil || len(days) == 0 {
		delete(m.totals, s)
		return nil, err
	}
	totals := Totals{}
	for _, midnight := range days {
		date := midnight.Format(time.DateOnly)
		if total, known := m.totals[s][date]; known {
			totals[date] = total
		} else if d, err := s.read(midnight); err == nil {
			totals[date] = d.total()
		}
	}
	m.totals[s] = totals
	return totals, nil
}

// store writes a day. The caller must hold files.
func (m *Meter) store(s shelf, midnight time.Time, d *day) error {
	delete(m.totals[s], midnight.Format(time.DateOnly))
	return s.write(midnight, d)
}

// Export returns these days of a meter, as far as they can be read. Host is this host's name, with
// which its own days are marked.
func (m *Meter) Export(id, host string, dates []string) ([]Record, error) {
	s, unsaved, err := m.shelfOf(id)
	if err != nil {
		return nil, err
	}
	var records []Record
	var packer packer
	for _, date := range dates {
		midnight, err := time.Parse(time.DateOnly, date)
		d := unsaved[midnight]
		if err == nil && d == nil {
			d, err = s.read(midnight)
		}
		if err != nil {
			continue // Report names a damaged day
		}
		d.Host = cmp.Or(d.Host, host)
		packed, err := packer.pack(d)
		if err != nil {
			return nil, err
		}
		records = append(records, Record{id, date, packed})
	}
	return records, nil
}

// Keep stores days of other meters, unless this host has them already. They are on disk when it returns.
func (m *Meter) Keep(ctx context.Context, records []Record) error {
	for _, r := range records {
		if err := cmp.Or(ctx.Err(), m.keep(r)); err != nil {
			return err
		}
	}
	return nil
}

func (m *Meter) keep(r Record) error {
	midnight, d, err := r.unpack()
	if err != nil {
		return err
	}
	m.files.Lock()
	defer m.files.Unlock()
	s, _, err := m.shelfOf(r.Meter)
	if err != nil || s == m.shelf {
		return err
	}
	have, err := m.storedTotals(s)
	if err != nil || len(Totals{r.Day: d.total()}.NewerThan(have)) == 0 {
		return err
	}
	if len(have) == 0 {
		if err := m.addShelf(s); err != nil {
			return err
		}
	}
	return m.store(s, midnight, d)
}

func (m *Meter) addShelf(s shelf) error {
	if ids, _ := m.Copies(); len(ids) >= maxCopies {
		return fmt.Errorf("this host already keeps the usage of %d hosts, which is the maximum", maxCopies)
	}
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	return errors.Join(durable.Sync(filepath.Dir(string(s))), durable.Sync(string(m.shelf)))
}

// Drop removes the copy of another meter, unless it has something newer than the days that are safe elsewhere.
func (m *Meter) Drop(id string, safe Totals) error {
	m.files.Lock()
	defer m.files.Unlock()
	s, _, err := m.shelfOf(id)
	if err != nil || s == m.shelf {
		return err
	}
	have, err := m.storedTotals(s)
	if err != nil || len(have.NewerThan(safe)) > 0 {
		return err
	}
	delete(m.totals, s)
	return os.RemoveAll(string(s))
}

// DropCopies removes the copies of all other meters.
func (m *Meter) DropCopies() error {
	m.files.Lock()
	defer m.files.Unlock()
	clear(m.totals)
	return os.RemoveAll(filepath.Join(string(m.shelf), dirCopies))
}

// ReportCopy is like Report for the copy of another meter. Its rows have the name of that host.
func (m *Meter) ReportCopy(ctx context.Context, id string, q Query) ([]protocol.UsageRow, error) {
	s, unsaved, err := m.shelfOf(id)
	if err != nil {
		return nil, err
	}
	return s.report(ctx, q, unsaved)
}
