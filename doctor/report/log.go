package report

import (
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
)

const (
	logFile, oldLogFile = "agent.log", "agent.log.1"
	maxLogSize          = 128 << 10 // bytes of each file
)

// Log keeps the end of the agent's log in its data directory, with the trace of a panic. It is safe for concurrent use.
type Log struct {
	Dir string

	mu   sync.Mutex
	file *os.File // nil until Dir exists
}

// Write never fails: a full disk must not stop the agent's other log.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	path := filepath.Join(l.Dir, logFile)
	if info, err := l.file.Stat(); err == nil && info.Size() >= maxLogSize {
		l.file.Close()
		l.file = nil
		os.Rename(path, filepath.Join(l.Dir, oldLogFile))
	}
	if l.file == nil {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if err != nil {
			return len(line), nil
		}
		l.file = file
		debug.SetCrashOutput(file, debug.CrashOptions{})
	}
	l.file.Write(line)
	return len(line), nil
}

func readLog(dir string) ([]string, error) {
	older, _ := readLines(filepath.Join(dir, oldLogFile)) // a young agent has none
	newer, err := readLines(filepath.Join(dir, logFile))
	return append(older, newer...), err
}

// readLines reads up to twice the size of a log file, which leaves space for the start of a panic's trace.
func readLines(path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, 2*maxLogSize))
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), err
}
