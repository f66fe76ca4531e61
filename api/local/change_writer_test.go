package local

import (
	"archive/tar"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/test/require"
)

func TestOnlyChangesOfFilesAreReadAndSent(t *testing.T) {
	answer := httptest.NewRecorder()
	s, large := newChangeWriter(answer, ""), strings.Repeat("x", smallFile)
	s.known = map[string]protocol.KnownFile{}
	for _, step := range []struct {
		what, content string
		changed       time.Time
		reads         int
		sent          string // OFFSET+SIZE
	}{
		{"new", "abc", time.Unix(1, 0), 1, "+3"},
		{"untouched", "abc", time.Unix(1, 0), 0, ""},
		{"grown", "abcde", time.Unix(2, 0), 1, "3+2"},
		{"rewritten and longer", "Abcdef", time.Unix(3, 0), 1, "+6"},
		{"shorter", "Ab", time.Unix(4, 0), 1, "+2"},
		{"the same in an archive", "Ab", time.Time{}, 1, ""},
		{"rewritten in an archive", "AB", time.Time{}, 1, "+2"},
		{"large and grown", "AB" + large, time.Time{}, 1, fmt.Sprint("2+", smallFile)},
		{"large and rewritten", "ab" + large, time.Time{}, 2, fmt.Sprint("+", smallFile+2)},
	} {
		reads, sent := 0, ""
		err := s.pass(func() error {
			h := &tar.Header{Typeflag: tar.TypeReg, Name: "events", Size: int64(len(step.content)), ChangeTime: step.changed}
			return s.visit(h, func() (io.ReadCloser, error) {
				reads++
				return io.NopCloser(strings.NewReader(step.content)), nil
			})
		})
		wire.WalkArchive(answer.Body, func(h *tar.Header, _ io.Reader) error {
			if h.Typeflag == tar.TypeReg {
				sent += fmt.Sprint(h.PAXRecords[protocol.RecordOffset], "+", h.Size)
			}
			return nil
		})
		if err != nil || reads != step.reads || sent != step.sent {
			t.Errorf("%s: read %d times, sent %q, %v", step.what, reads, sent, err)
		}
	}
}

func TestANewTimeOrModeIsSentWithoutTheContent(t *testing.T) {
	sum, at := protocol.NewFileSum(), time.Unix(100, 5)
	_, _ = io.WriteString(sum, "abc") // it writes to memory
	for what, c := range map[string]struct {
		time, mode int64
		sent       string // OFFSET+SIZE
	}{
		"the same":     {at.UnixNano(), 0o644, ""},
		"touched":      {at.UnixNano() - 1, 0o644, "3+0"},
		"another mode": {at.UnixNano(), 0o755, "3+0"},
	} {
		answer, sent := httptest.NewRecorder(), ""
		s := newChangeWriter(answer, "")
		s.known = map[string]protocol.KnownFile{"last": {Size: 3, Sum: sum.Sum64(), Time: c.time, Mode: c.mode}}
		for range 2 {
			require.NoError(t, s.pass(func() error {
				require.NoError(t, s.visit(&tar.Header{Typeflag: tar.TypeDir, Name: ".", ModTime: at}, nil))
				h := &tar.Header{Typeflag: tar.TypeReg, Name: "last", Size: 3, Mode: 0o444, ModTime: at}
				return s.visit(h, func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("abc")), nil })
			}))
		}

		require.NoError(t, wire.WalkArchive(answer.Body, func(h *tar.Header, _ io.Reader) error {
			if h.Typeflag != tar.TypeXGlobalHeader && !h.ModTime.Equal(at) {
				t.Errorf("%s: %s has the time %v", what, h.Name, h.ModTime)
			}
			if h.Typeflag == tar.TypeReg {
				sent += fmt.Sprint(h.PAXRecords[protocol.RecordOffset], "+", h.Size)
			}
			return nil
		}))
		if sent != c.sent {
			t.Errorf("%s: sent %q with %v", what, sent, answer.Header())
		}
	}
}
