// Package recording saves the log of a test's cluster in the format of consensus/ledger/testdata/logs.
// Tests record only under "make record-log".
package recording

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// envDir names the directory that gets the logs.
const envDir = "DDOCKER_RECORD_LOGS"

// Visitor gets the entries of a log in order, from the first.
type Visitor = func(index uint64, at time.Time, command []byte)

// Save writes the entries that walk visits to a new file, which is named after the log's level and the test.
// Unless a recording was asked for, Save does nothing.
func Save(t testing.TB, walk func(Visitor)) {
	dir := os.Getenv(envDir)
	if dir == "" {
		return
	}

	var entries []byte
	level := 0
	walk(func(index uint64, at time.Time, command []byte) {
		var header struct {
			Version int `json:"v"`
		}
		if err := json.Unmarshal(command, &header); err != nil {
			t.Errorf("record entry %d: %v", index, err)
		}
		level = max(level, header.Version)
		entries = fmt.Appendf(entries, "%d %s %s\n", index, at.UTC().Format(time.RFC3339Nano), command)
	})
	if entries == nil {
		t.Error("cannot record the log: no running host has it from its first entry")
		return
	}

	test := punctuation.ReplaceAllString(strings.TrimPrefix(t.Name(), "Test"), "-")
	if err := writeNew(filepath.Join(dir, fmt.Sprintf("level%d-%s", level, test)), entries); err != nil {
		t.Errorf("record the log: %v", err)
	}
}

var punctuation = regexp.MustCompile(`\W+`)

// writeNew numbers its file, because a test may have several clusters, and an earlier recording must never be replaced.
func writeNew(prefix string, entries []byte) error {
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, err := packer.Write(entries)
	if err := errors.Join(err, packer.Close()); err != nil {
		return err
	}

	for number := 1; ; number++ {
		file, err := os.OpenFile(fmt.Sprintf("%s-%d.gz", prefix, number), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if errors.Is(err, os.ErrExist) {
			continue
		}
		if err != nil {
			return err
		}

		_, err = packed.WriteTo(file)
		return errors.Join(err, file.Close())
	}
}
