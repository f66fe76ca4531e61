package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ddocker/internal/durable"
	"ddocker/protocol"
)

// These limits keep two million entries, which is over five years of a busy lab.
const (
	maxFile  = 8 << 20 // bytes; a new file is started before this size is exceeded
	maxFiles = 64
	reserve  = 1 << 20 // bytes that are allocated ahead, so that the clean-up of a full disk is recorded
	// maxText limits each text of an entry, in bytes, as clients choose the texts.
	maxText = 512
)

const suffix = ".jsonl"

// Log is the audit log of one node. Its methods may be called from any goroutine.
type Log struct {
	dir string

	mu     sync.Mutex // guards what follows
	file   *os.File
	number int   // number of the file
	size   int64 // size of the file
	torn   bool  // the file ends with an incomplete line
	lost   int   // entries that were dropped since the last one that was written
	// anonymous limits the entries without a user.
	anonymous quota
}

// quota limits how many entries without a user are kept per minute. Otherwise anyone who can reach
// the port could fill the log and push out all other entries.
type quota struct {
	minute time.Time
	used   int
}

// perMinute is how many entries without a user are kept per minute.
const perMinute = 20

func (q *quota) admit(now time.Time) bool {
	if now.Sub(q.minute).Abs() >= time.Minute {
		*q = quota{minute: now}
	}
	q.used++
	return q.used <= perMinute
}

// Open opens the log in a directory, and creates the directory if it is missing. Only the
// directory's owner may read it.
func Open(dir string) (*Log, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open audit log: %w", err)
	}
	l := &Log{dir: dir}
	numbers, err := l.numbers()
	if err != nil {
		return nil, fmt.Errorf("open audit log: %w", err)
	}
	l.number = 1
	if len(numbers) > 0 {
		l.number = numbers[len(numbers)-1]
	}
	if err := l.open(l.number); err != nil {
		return nil, fmt.Errorf("open audit log: %w", err)
	}
	return l, nil
}

// numbers returns the numbers of the log's files, oldest first. It ignores all other files in the
// directory.
func (l *Log) numbers() (list []int, err error) {
	entries, err := os.ReadDir(l.dir)
	for _, e := range entries {
		name, ours := strings.CutSuffix(e.Name(), suffix)
		if n, err := strconv.Atoi(name); err == nil && ours && n > 0 && l.path(n) == filepath.Join(l.dir, e.Name()) {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list, err
}

func (l *Log) path(number int) string {
	return filepath.Join(l.dir, fmt.Sprintf("%08d%s", number, suffix))
}

// open makes the file of that number the one that entries are appended to. The caller holds mu, or
// is the only one that uses l.
func (l *Log) open(number int) error {
	file, err := os.OpenFile(l.path(number), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	at, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	last := []byte{'\n'}
	if at.Size() > 0 {
		_, err = file.ReadAt(last, at.Size()-1)
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	durable.Reserve(file.Name(), reserve) // each entry tries again
	if l.file != nil {
		err = l.file.Close()
	}
	l.file, l.number, l.size, l.torn = file, number, at.Size(), last[0] != '\n'
	return err
}

// Close closes the log. Append fails afterwards.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.file.Close()
}

// Append writes one entry. An entry is dropped if writing fails, as on a full disk, or if there
// were too many entries without a user within a minute. The next entry that is written then has the
// number of dropped ones in Lost.
func (l *Log) Append(e protocol.AuditEntry) error {
	for _, text := range []*string{&e.User, &e.From, &e.Route, &e.Object, &e.Args, &e.Made, &e.Error} {
		*text = strings.ToValidUTF8((*text)[:min(len(*text), maxText)], "")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.User == "" && !l.anonymous.admit(e.Time) {
		l.lost++
		return nil
	}
	e.Lost += l.lost
	if err := l.write(e); err != nil {
		l.lost++
		return fmt.Errorf("write audit log: %w", err)
	}
	l.lost = 0
	return nil
}

func (l *Log) write(e protocol.AuditEntry) error {
	var text bytes.Buffer
	if l.torn {
		text.WriteByte('\n')
	}
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	if err := out.Encode(e); err != nil {
		return err
	}
	line := text.Bytes()
	if l.size+int64(len(line)) > maxFile && l.size > 0 {
		if err := l.rotate(); err != nil {
			return err
		}
	}
	durable.Reserve(l.file.Name(), reserve) // after an error, the entry uses what is left of the reserve
	n, err := l.file.Write(line)
	l.size += int64(n)
	if n > 0 {
		l.torn = n < len(line)
	}
	return err
}

// rotate starts the next file and removes the oldest ones beyond maxFiles.
func (l *Log) rotate() error {
	if err := l.open(l.number + 1); err != nil {
		return err
	}
	numbers, err := l.numbers()
	if err != nil {
		return err
	}
	for _, n := range numbers[:max(0, len(numbers)-maxFiles)] {
		err = errors.Join(err, os.Remove(l.path(n)))
	}
	return err
}

// end returns the position at which the next entry is written.
func (l *Log) end() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Position{l.number, l.size}
}

// read returns up to limit bytes of a file from an offset on, or nothing if the file was removed.
func (l *Log) read(number int, from, limit int64) ([]byte, error) {
	file, err := os.Open(l.path(number))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.NewSectionReader(file, from, limit))
}
