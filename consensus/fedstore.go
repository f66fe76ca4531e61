package consensus

import (
	"errors"
	"os"
	"slices"
	"sync"

	"ddocker/internal/durable"
)

// fedStore keeps the last state of a reader and a journal of later commands, so that it knows the
// cluster even if no server answers when it starts.
type fedStore interface {
	// save replaces the saved state, and then empties the journal.
	save(state []byte) error
	// add appends to the journal. After an error it may end with a part of the record.
	add(record []byte) error
	// load returns the saved state, or nil if there is none, and the journal.
	load() (state, journal []byte, err error)
	// saveNote and loadNote keep how far a server's log is committed: see noteCommits.
	saveNote(note string) error
	loadNote() string
}

// fedOnDisk is a fedStore in the file of that path, and in two with these suffixes.
type fedOnDisk string

const journalSuffix, noteSuffix = ".journal", ".committed"

func (path fedOnDisk) saveNote(note string) error {
	return replaceFile(string(path)+noteSuffix, []byte(note))
}

func (path fedOnDisk) loadNote() string {
	note, _ := os.ReadFile(string(path) + noteSuffix) // a node can start without it
	return string(note)
}

func (path fedOnDisk) load() (state, journal []byte, err error) {
	if state, err = os.ReadFile(string(path)); err == nil {
		journal, err = os.ReadFile(string(path) + journalSuffix)
	}
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return state, journal, err
}

func (path fedOnDisk) save(state []byte) error {
	if _, err := os.Stat(string(path)); err != nil { // a journal without a state may be of another cluster
		if err := replaceFile(string(path)+journalSuffix, nil); err != nil {
			return err
		}
	}
	if err := replaceFile(string(path), state); err != nil {
		return err
	}
	return replaceFile(string(path)+journalSuffix, nil)
}

// replaceFile always uses the same temporary name, so that one that a crash left behind is
// overwritten: it may be large.
func replaceFile(path string, data []byte) error {
	fresh := path + ".new"
	if err := durable.Create(fresh, data); err != nil {
		return errors.Join(err, os.Remove(fresh))
	}
	return durable.Replace(path, fresh)
}

func (path fedOnDisk) add(record []byte) error {
	f, err := os.OpenFile(string(path)+journalSuffix, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(record)
	return errors.Join(err, f.Sync(), f.Close())
}

// fedMemory is a fedStore in memory.
type fedMemory struct {
	mu             sync.Mutex // guards the fields below
	state, journal []byte
	note           string
}

func (m *fedMemory) saveNote(note string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.note = note
	return nil
}

func (m *fedMemory) loadNote() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.note
}

func (m *fedMemory) load() (state, journal []byte, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state, slices.Clip(m.journal), nil
}

func (m *fedMemory) save(state []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state, m.journal = slices.Clone(state), nil
	return nil
}

func (m *fedMemory) add(record []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.journal = append(m.journal, record...)
	return nil
}
