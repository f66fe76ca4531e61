package ledger

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Each file in testdata/logs is the log of a cluster in a test; zcat shows it. An entry is a line with its index, time and
// command. The indented line below it has the result, a checksum of the state, and the hosts that the queue would grant.
// The final snapshot ends the file. The logs named "random" are random commands among hosts that rules exclude, which is
// rare in the simulator.
//
// A released level must replay in the same way for ever, so -update only completes files that have no results yet.
// "make record-log" adds a log: see docs/dev/testing.md.
func TestRecordedLogsReplayToTheSameState(t *testing.T) {
	files, err := filepath.Glob("testdata/logs/*.gz")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded logs: %v", err)
	}

	effective := map[string]bool{}
	skipped := len(files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".gz"), func(t *testing.T) {
			skipped--
			recorded := readPacked(t, file)
			replayed := replayLog(t, recorded, effective)
			if hasResults := strings.Contains(recorded, "\n\t"); *update && !hasResults {
				writePacked(t, file, replayed)
				return
			}
			if replayed != recorded {
				t.Errorf("%s\nin the final snapshot:\n%s", firstDifference(recorded, replayed), difference(finalSnapshot(recorded), finalSnapshot(replayed)))
			}
		})
	}

	if skipped == 0 { // -run may select single logs
		wantEveryVerb(t, effective)
	}
}

// wantEveryVerb demands a recording of each verb. Without one, no test notices when a release changes what the verb did.
func wantEveryVerb(t *testing.T, effective map[string]bool) {
	for field := range reflect.TypeFor[Command]().Fields() {
		if field.Type.Kind() == reflect.Pointer && !effective[field.Name] {
			t.Errorf(`no recorded log has a command %s that changes the state: add a log with "make record-log TEST=TestName PACKAGE=./agent"`, field.Name)
		}
	}
}

const snapshotHeading = "\tsnapshot\n"

// replayLog applies the entries of a recording, and returns the recording with the present results.
// It adds the verbs that were accepted and have changed the state to effective.
func replayLog(t *testing.T, recorded string, effective map[string]bool) string {
	l := New()
	var out strings.Builder
	entries, _, _ := strings.Cut(recorded, snapshotHeading)
	for line := range strings.Lines(entries) {
		if strings.HasPrefix(line, "\t") {
			continue
		}
		number, rest, _ := strings.Cut(line, " ")
		stamp, command, _ := strings.Cut(rest, " ")
		index, badIndex := strconv.ParseUint(number, 10, 64)
		at, badTime := time.Parse(time.RFC3339Nano, stamp)
		var c Command
		if err := errors.Join(badIndex, badTime, json.Unmarshal([]byte(command), &c)); err != nil {
			t.Fatal(err)
		}

		before := l.Snapshot()
		code := Code("ok")
		if refusal := l.Apply(index, at, []byte(command)).Refusal; refusal != nil {
			code = refusal.Code
		}
		state := l.Snapshot()
		if verbs := verbsOf(&c); code == "ok" && !effective[verbs[0]] {
			effective[verbs[0]] = hasChanged(t, before, state)
		}

		state.memos = nil // they would be most of the work, and the final snapshot has them
		fmt.Fprintf(&out, "%s\t%s %04x", line, code, uint16(crc32.ChecksumIEEE(withoutDisplayText(t, state))))
		queue, nodes := l.Next(at, func(*Placement, string) bool { return true })
		for i, p := range queue {
			fmt.Fprintf(&out, " %s:%s", p.Name, l.NodeName(nodes[i]))
		}
		out.WriteString("\n")
	}
	return out.String() + snapshotHeading + string(withoutDisplayText(t, l.Snapshot()))
}

// hasChanged compares two states, apart from the index and the remembered results, which any entry changes.
func hasChanged(t *testing.T, before, after Snapshot) bool {
	before.head.Index = after.head.Index
	before.head.Memos, before.memos = after.head.Memos, after.memos
	return !bytes.Equal(withoutDisplayText(t, before), withoutDisplayText(t, after))
}

// displayTexts match the sentences in a snapshot that are only shown to users. Releases may word them differently.
var displayTexts = []*regexp.Regexp{
	regexp.MustCompile(`("message":)"(?:[^"\\]|\\.)+"`),
	regexp.MustCompile(`("why":)"(?:[^"\\]|\\.)+"`),
}

func withoutDisplayText(t *testing.T, s Snapshot) []byte {
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	state := b.Bytes()
	for _, text := range displayTexts {
		state = text.ReplaceAll(state, []byte(`$1"..."`))
	}
	return state
}

func finalSnapshot(recording string) string {
	_, snapshot, _ := strings.Cut(recording, snapshotHeading)
	return snapshot
}

func firstDifference(recorded, replayed string) string {
	was, is := strings.Split(recorded, "\n"), strings.Split(replayed, "\n")
	for i := 1; i < min(len(was), len(is)); i++ {
		if was[i] != is[i] {
			return fmt.Sprintf("after %s\nrecorded: %s\nreplayed: %s", was[i-1], was[i], is[i])
		}
	}
	return "the lengths differ"
}

func readPacked(t *testing.T, file string) string {
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writePacked(t *testing.T, file, text string) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := io.WriteString(w, text)
	if err := errors.Join(err, w.Close(), os.WriteFile(file, packed.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}
