package usage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ddocker/internal/durable"
)

const (
	// keptDays is how many files are kept: a year, and a month in which to report it. They are
	// counted, not judged by their age, so that a wrong clock cannot remove the year.
	keptDays = 400
	// fileName is the layout of a file's name, for time.Format.
	fileName = time.DateOnly + ".json"
	// aside ends the name of a file that was found damaged when its day went on.
	aside = ".damaged"
)

var errDamaged = errors.New("is damaged")

// shelf is a directory with a file for each day. A day is known by its midnight in UTC.
type shelf string

func (s shelf) path(midnight time.Time) string {
	return filepath.Join(string(s), midnight.Format(fileName))
}

// days returns the days that have a file, oldest first.
func (s shelf) days() (list []time.Time, err error) {
	entries, err := os.ReadDir(string(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if midnight, err := time.Parse(fileName, e.Name()); err == nil {
			list = append(list, midnight)
		}
	}
	return list, err
}

// read returns a day, which is empty if it has no file.
func (s shelf) read(midnight time.Time) (*day, error) {
	d := &day{}
	text, err := os.ReadFile(s.path(midnight))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case json.Unmarshal(text, d) != nil:
		return nil, fmt.Errorf("%s %w", s.path(midnight), errDamaged)
	}
	return d, nil
}

// resume is read for a day that goes on. A damaged one begins again.
func (s shelf) resume(midnight time.Time) (*day, error) {
	d, err := s.read(midnight)
	if errors.Is(err, errDamaged) {
		return &day{}, os.Rename(s.path(midnight), s.path(midnight)+aside)
	}
	return d, err
}

// checkWhole returns an error if the day had to begin again.
func (s shelf) checkWhole(midnight time.Time) error {
	if _, err := os.Stat(s.path(midnight) + aside); err == nil {
		return fmt.Errorf("%s %w", s.path(midnight)+aside, errDamaged)
	}
	return nil
}

// write replaces the file of a day, and removes the oldest other days beyond keptDays.
func (s shelf) write(midnight time.Time, d *day) error {
	text, err := json.Marshal(d)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	fresh := filepath.Join(string(s), ".fresh") // always the same, so crashes leave no pile
	if err := durable.Create(fresh, text); err != nil {
		return err
	}
	if err := durable.Replace(s.path(midnight), fresh); err != nil {
		return err
	}
	others, err := s.days()
	others = slices.DeleteFunc(others, midnight.Equal)
	for _, old := range others[:max(0, len(others)+1-keptDays)] {
		err = errors.Join(err, os.RemoveAll(s.path(old)+aside), os.Remove(s.path(old)))
	}
	return err
}
