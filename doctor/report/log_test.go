package report

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

func TestTheLogKeepsItsEndAcrossRestarts(t *testing.T) {
	dir := t.TempDir() + "/data"
	log := &Log{Dir: dir}
	if _, err := fmt.Fprintln(log, "before the directory exists"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	const count, length = 1000, 1024
	for i := range count {
		if i%300 == 299 {
			log = &Log{Dir: dir}
		}
		fmt.Fprintf(log, "%*d\n", length-1, i)
	}
	lines, err := readLog(dir)
	if size := len(lines) * length; err != nil || size < maxLogSize || size > 2*maxLogSize {
		t.Fatalf("%d bytes are kept: %v", size, err)
	}
	for i, line := range lines {
		if got := strings.TrimSpace(line); got != strconv.Itoa(count-len(lines)+i) {
			t.Fatalf("line %d is %s", i, got)
		}
	}
}
