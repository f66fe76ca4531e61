//go:build unix

package filestream

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func collect(list []byte) (entries []Entry, err error) {
	for e, err := range ReadList(bytes.NewReader(list)) {
		if err != nil {
			return entries, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func TestAMangledListGivesOnlySafeAndSortedEntries(t *testing.T) {
	want := []Entry{
		{Kind: Directory, Path: "a"},
		{Kind: File, Path: "a/.b", Size: 1 << 40, Offset: 7, Hash: Hash{1}, Modified: 1 << 60},
		{Kind: Link, Path: "a..", Target: "a/.b"},
		{Kind: Executable, Path: "b./\xff"},
	}
	var list bytes.Buffer
	out := NewWriter(&list)
	for _, e := range want {
		out.flushed = time.Time{}
		out.KeepAlive()
		out.Add(e)
	}
	out.Close()
	if got, err := collect(list.Bytes()); err != nil || !slices.Equal(got, want) {
		t.Fatal(got, err)
	}
	for n := range list.Len() {
		if _, err := collect(list.Bytes()[:n]); err != io.ErrUnexpectedEOF {
			t.Errorf("cut after %d bytes: %v", n, err)
		}
	}
	const alphabet = "../\x00\x01\x02\x80\xffadflx"
	random := rand.New(rand.NewPCG(1, 1))
	for range 3000 {
		mangled := bytes.Clone(list.Bytes())
		for range 1 + random.IntN(3) {
			mangled[random.IntN(len(mangled))] = alphabet[random.IntN(len(alphabet))]
		}
		entries, _ := collect(mangled)
		var last []string
		for _, e := range entries {
			names := strings.Split(e.Path, "/")
			if !filepath.IsLocal(e.Path) || filepath.Clean(e.Path) != e.Path || slices.Compare(last, names) >= 0 || e.Offset < 0 || e.Offset > e.Size {
				t.Fatalf("%q gives %+v", mangled, entries)
			}
			last = names
		}
	}
}

func enterSource(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a", "m", "z"} {
		if err := errors.Join(os.WriteFile(name, []byte("1"), 0o644), os.Chtimes(name, time.Time{}, time.Unix(1, 0))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestScanNamesWhatADatasetCannotHave(t *testing.T) {
	for words, spoil := range map[string]func() error{
		`"l" leads outside`:     func() error { return errors.Join(os.Symlink(".", "self"), os.Symlink("self/../a", "l")) },
		`absolute path "/none"`: func() error { return os.Symlink("/none", "l") },
		`"l" leads in a circle`: func() error { return os.Symlink("l", "l") },
		`"pipe" is a socket, a`: func() error { return syscall.Mkfifo("pipe", 0o600) },
		"has no files":          func() error { return errors.Join(os.Remove("a"), os.Remove("m"), os.Remove("z")) },
	} {
		enterSource(t)
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		if _, err := Scan(t.Context(), ".", Options{}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %s", err, words)
		}
	}
}

func TestSendNamesWhatChangesOnTheWay(t *testing.T) {
	for words, change := range map[string]func(){
		`"a" changed`:     func() { os.WriteFile("a", []byte("2"), 0) },
		`"m" changed`:     func() { os.WriteFile("m", []byte("12"), 0) },
		`"z" changed`:     func() { os.Truncate("z", 0) },
		`"a" was removed`: func() { os.Remove("a") },
		`"z" was removed`: func() { os.Remove("z") },
		`"b" was added`:   func() { os.Mkdir("b", 0o700) },
		`cannot read "z"`: func() { os.Remove("z"); os.Mkdir("z", 0o700) },
	} {
		enterSource(t)
		source, err := Scan(t.Context(), ".", Options{})
		if err != nil {
			t.Fatal(err)
		}
		var stream bytes.Buffer
		err = Send(t.Context(), &stream, source, nil, func(p Progress) {
			if p.Done == 2 {
				change()
			}
		})
		if err == nil || !strings.Contains(err.Error(), words) || bytes.HasSuffix(stream.Bytes(), []byte{markEnd}) {
			t.Errorf("got %v and %q, want %s", err, &stream, words)
		}
	}
}

func TestALinkedFileIsSentUnderTheNameOfTheLink(t *testing.T) {
	enterSource(t)
	os.Symlink("a", "model")
	var stream bytes.Buffer
	source, err := Scan(t.Context(), "model", Options{})
	if err == nil {
		err = Send(t.Context(), &stream, source, nil, nil)
	}
	if err != nil || !strings.HasPrefix(stream.String(), firstLineTimed+"f\x05model\x80\x94\xeb\xdc\x03\x01\x001") {
		t.Errorf("got %q, %v", &stream, err)
	}
}
