package local

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// engineLog divides output as an engine's json-file log does, which also loses a character that it cuts.
type engineLog struct{ held []byte }

func (e *engineLog) take(output string) (entries [][]byte) {
	for _, b := range []byte(output) {
		if e.held = append(e.held, b); b == '\n' || len(e.held) == entrySize {
			entries, e.held = append(entries, []byte(string([]rune(string(e.held))))), nil
		}
	}
	return entries
}

func drawBar(cell string, states int) (writes []string) {
	for i := range states {
		writes = append(writes, fmt.Sprintf("\r%d|%s|", i, strings.Repeat(cell, 200)))
	}
	return writes
}

func TestALineIsPreviewedAndComesOnce(t *testing.T) {
	bar := slices.Concat([]string{"up\n"}, drawBar("█", 120), []string{"\r\n"}, drawBar("█", 120), []string{"\n", "end\n"})
	for name, c := range map[string]struct {
		writes   []string
		missed   int  // writes before the attach
		logFirst bool // the log is quicker than the attach
		want     []string
	}{
		"two long bars":                   {writes: bar, want: bar},
		"the log is quicker":              {writes: slices.Concat([]string{"up\n"}, drawBar("#", 300), []string{"\n"}), logFirst: true},
		"a burst, and the log is quicker": {writes: []string{strings.Join(drawBar("#", 200), ""), "\n"}, logFirst: true},
		"attached inside a bar":           {writes: bar, missed: 3, want: slices.Concat(bar[:1], bar[3:])},
		"dots":                            {writes: slices.Concat([]string{"up\n"}, slices.Repeat([]string{"."}, 9), []string{"\n"})},
		"a character in pieces":           {writes: []string{"up\n", "\r\xe2\x96", "\x88", "\n"}},
		"attached inside a line":          {writes: []string{"Loading", "...", "\r", "\n"}, missed: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var line growingLine
			var log engineLog
			var got []byte
			for i, write := range c.writes {
				if i >= c.missed && !c.logFirst {
					line.see([]byte(write))
				}
				for _, entry := range log.take(write) {
					got = append(got, line.settle(entry)...)
				}
				if i >= c.missed && c.logFirst {
					line.see([]byte(write))
				}
				time.Sleep(logDelay)
				got = append(got, line.preview()...)
				if i >= c.missed && strings.HasSuffix(write, "|") && !bytes.HasSuffix(got, []byte(write)) {
					t.Fatalf("%s: write %d is not shown", name, i)
				}
			}
			if c.want == nil {
				c.want = c.writes
			}
			if want := strings.Join(c.want, ""); string(got) != want {
				t.Errorf("%s: got %d bytes, want %d: %.80q", name, len(got), len(want), got)
			}
		})
	}
}

func TestAStalledClientCostsBoundedMemory(t *testing.T) {
	var line growingLine
	for range 100 {
		line.see(make([]byte, entrySize))
	}
	if len(line.seen) > maxSeen {
		t.Errorf("%d bytes are kept", len(line.seen))
	}
}

func TestTheLogOfATerminalIsDividedIntoItsEntries(t *testing.T) {
	entries := new(engineLog).take("at " + zeroStamp + "\r\n" + strings.Join(drawBar("█", 60), "") + "\r\n")
	entries = append(entries, []byte("\rkilled at 7"), []byte("next run\r\n"), []byte("no end"))
	var want, got []string
	for _, entry := range entries {
		want = append(want, zeroStamp+string(entry))
	}
	log := bufio.NewReader(iotest.HalfReader(strings.NewReader(strings.Join(want, ""))))
	err := copyOutput(log, splitEntries, func(entry []byte) error { got = append(got, string(entry)); return nil }, nil)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d entries, want %d: %v", len(got), len(want), err)
	}
}
