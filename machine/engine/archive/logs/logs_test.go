package logs

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// encode returns the record of a line on stdout, in one of the first seconds of 1970.
func encode(driver, line string, second int) []byte {
	if driver == "json-file" {
		return fmt.Appendf(nil, `{"log":%q,"stream":"stdout","time":"1970-01-01T00:00:%02dZ"}`+"\n", line+"\n", second)
	}
	m := protowire.AppendVarint([]byte("\x0a\x06stdout\x10"), uint64(second)*1e9)
	m = protowire.AppendString(append(m, 0x1a), line)
	length := binary.BigEndian.AppendUint32(nil, uint32(len(m)))
	return slices.Concat(length, m, length)
}

func compress(data []byte) []byte {
	var packed bytes.Buffer
	out, _ := gzip.NewWriterLevel(&packed, gzip.HuffmanOnly)
	_, _ = out.Write(data) // it writes to memory
	_ = out.Close()        // it writes to memory
	return packed.Bytes()
}

func newLog(t *testing.T, driver string, files map[string][]byte) Log {
	l := Log{Dir: t.TempDir(), Driver: driver, HasTTY: true}
	for name, data := range files {
		must(t, os.WriteFile(filepath.Join(l.Dir, name), data, 0o600))
	}
	return l
}

func ask(l Log, query string) string {
	w := httptest.NewRecorder()
	_ = l.Serve(w, httptest.NewRequest(http.MethodGet, "/?stdout=1&"+query, nil), "1.51") // the body has the error, too
	return w.Body.String()
}

func expect(t *testing.T, l Log, query, want string) {
	t.Helper()
	if got := ask(l, query); got != want {
		t.Errorf("%s of %s: got %.200q, want %.200q", query, l.Driver, got, want)
	}
}

func FuzzTailOfRotatedAndTornFiles(f *testing.F) {
	for seed := range uint64(16) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		random, driver := rand.New(rand.NewPCG(seed, 0)), []string{"json-file", "local"}[seed%2]
		var lines []string
		files := map[string][]byte{}
		for _, name := range []string{"log.10", "log.9", "log.1", "log"} {
			for range random.IntN(16) {
				line := fmt.Sprint(len(lines), strings.Repeat("x", random.IntN(2)<<14))
				lines, files[name] = append(lines, line+"\n"), append(files[name], encode(driver, line, 0)...)
			}
		}
		files["log.9.gz"], files["log.1.gz"] = compress(files["log.9"]), nil // the second is unfinished
		delete(files, "log.9")
		torn := encode(driver, "torn", 0)
		files["log"] = append(files["log"], torn[:random.IntN(len(torn)-1)]...)

		l := newLog(t, driver, files)
		expect(t, l, "", strings.Join(lines, ""))
		for _, n := range []int{0, 1, random.IntN(40), len(lines), len(lines) + 1} {
			expect(t, l, fmt.Sprint("tail=", n), strings.Join(lines[max(len(lines)-n, 0):], ""))
		}
	})
}

func FuzzDamageLosesNoEarlierEntryAndNoLaterFile(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 0))
	for i := range 40 {
		record := encode([]string{"json-file", "local"}[i%2], "damaged", 1)
		record[random.IntN(len(record))] = byte(random.Uint32())
		f.Add(record)
	}
	f.Fuzz(func(t *testing.T, damage []byte) {
		for _, driver := range []string{"json-file", "local"} {
			l := newLog(t, driver, map[string][]byte{"log.1": append(encode(driver, "first", 0), damage...), "log": encode(driver, "last", 0)})
			if got := ask(l, "tail=99999999"); !strings.HasPrefix(got, "first\n") || !strings.HasSuffix(got, "last\n") {
				t.Errorf("%s: got %q", driver, got)
			}
		}
	})
}

func TestAPeriodIncludesEntriesOfAClockThatWasSetBack(t *testing.T) {
	var data []byte
	for _, second := range []int{1, 3, 2, 4, 5, 4} {
		data = append(data, encode("local", fmt.Sprint(second), second)...)
	}
	expect(t, newLog(t, "local", map[string][]byte{"log": data}), "since=2.5&until=4", "3\n2\n4\n")
}

func TestTailReadsOnlyTheEnd(t *testing.T) {
	for _, driver := range []string{"json-file", "local"} {
		l := newLog(t, driver, map[string][]byte{"log.1.gz": []byte("not compressed")})
		file, err := os.Create(filepath.Join(l.Dir, "log"))
		must(t, err)
		_, err = file.WriteAt(append(encode(driver, "a", 0), encode(driver, "b", 0)...), 1<<40)
		must(t, err, file.Close())
		expect(t, l, "tail=1", "b\n")
	}
}

func TestAnEndlessLineIsSkipped(t *testing.T) {
	data := slices.Concat(make([]byte, 5*maxRecord), []byte("\n"), encode("json-file", "a", 0))
	expect(t, newLog(t, "json-file", map[string][]byte{"log": data}), "", "a\n")
}

func TestOnlyAMissingLogIsEmpty(t *testing.T) {
	l := newLog(t, "local", map[string][]byte{"log.1.gz": compress(nil)[:5]})
	expect(t, l, "", fmt.Sprintln("Error grabbing logs:", io.ErrUnexpectedEOF))
	must(t, os.RemoveAll(l.Dir))
	expect(t, l, "", "")

	l.IsRemoved = func() bool { return true }
	expect(t, l, "", fmt.Sprintln("Error grabbing logs:", errRemoved))
}

func TestAnUnreadableLogEndsWithAFailure(t *testing.T) {
	for _, hasTTY := range []bool{false, true} {
		l := Log{Dir: t.TempDir(), Driver: "json-file", HasTTY: hasTTY}
		must(t, os.WriteFile(l.Dir+"/log.1.gz", []byte("this has no header of gzip"), 0o600))

		w := httptest.NewRecorder()
		err := l.Serve(w, httptest.NewRequest(http.MethodGet, "/?stdout=1", nil), "1.51")
		got := w.Body.String()
		fails := err != nil || strings.Contains(got, string(streamFailure))
		if !fails || !strings.Contains(got, "gzip") {
			t.Errorf("with a terminal %v, the answer is %q, and ends with %v", hasTTY, got, err)
		}
	}
}

func TestATailNeedsOnlyTheEndOfTheLog(t *testing.T) {
	line := encode("json-file", "line", 1)
	l := newLog(t, "json-file", map[string][]byte{"log": line, "log.1": slices.Concat(line, line), "log.2": line})
	for query, want := range map[string]map[string]int64{
		"tail=2":   {"log": 0, "log.1": int64(len(line)), "log.2": math.MaxInt64},
		"tail=all": {"log": 0, "log.1": 0, "log.2": 0},
	} {
		if got := l.FindOffsets(httptest.NewRequest(http.MethodGet, "/?stdout=1&"+query, nil), "1.51"); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}
