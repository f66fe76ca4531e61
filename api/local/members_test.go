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
		if got := findLastLine(&log); got != want {
			t.Errorf("after %d ms: got %q, want %q", milliseconds, got, want)
		}
	}
}
