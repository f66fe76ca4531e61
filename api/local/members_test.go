package local

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/docker/docker/pkg/stdcopy"
)

func TestStderrHasTheLastLineUnlessStdoutIsClearlyLater(t *testing.T) {
	for milliseconds, want := range map[int]string{1: "ValueError", 500: "saved"} {
		var log bytes.Buffer
		fmt.Fprint(stdcopy.NewStdWriter(&log, stdcopy.Stderr), "2026-01-01T00:00:00.000000000Z ValueError\n")
		fmt.Fprintf(stdcopy.NewStdWriter(&log, stdcopy.Stdout), "2026-01-01T00:00:00.%03d000000Z saved\n", milliseconds)
		if got, err := scanLogEnd(&log, false); got.last != want || err != nil {
			t.Errorf("after %d ms: got %q and %v, want %q", milliseconds, got.last, err, want)
		}
	}
}

func TestTheFarewellOfWandbIsNoLastLine(t *testing.T) {
	var log bytes.Buffer
	for i, line := range []string{`{"loss": 0.5}`, "\x1b[1;34mwandb\x1b[0m: ", "wandb: wandb sync out/wandb/run"} {
		fmt.Fprintf(stdcopy.NewStdWriter(&log, stdcopy.Stdout), "2026-01-01T00:00:0%d.000000000Z %s\n", i, line)
	}
	if got, err := scanLogEnd(&log, false); got.last != `{"loss": 0.5}` || got.lastOfStdout != got.last || err != nil {
		t.Errorf("got %+v and %v", got, err)
	}
}

func TestComplaintsOfReadOnlyFilesAreKnown(t *testing.T) {
	for line, want := range map[string]bool{
		"OSError: [Errno 30] Read-only file system: '/data/train/tmpa8x'": true,
		"lmdb.Error: /data/db: Read-only file system":                     true,
		"lmdb.ReadonlyError: mdb_txn_begin: Permission denied":            true,
		"sqlite3.OperationalError: attempt to write a readonly database":  true,
		"sqlite3.OperationalError: unable to open database file":          true,
		"open /data/x: read-only file system":                             true,
		"{ errno: -30, code: 'EROFS' }":                                   true,
		"ValueError: assignment destination is read-only":                 false,
		"ZEROFS failed": false,
	} {
		if got := readOnlyComplaint.MatchString(line); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}
