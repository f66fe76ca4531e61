package batch

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/cli/platform"
	"ddocker/protocol"
	"ddocker/test/require"
)

// pack returns an archive of entries such as "dir/", "file=content", "link->target" and "hard=>file".
func pack(entries ...string) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, entry := range entries {
		h, content := &tar.Header{Typeflag: tar.TypeFifo, Name: entry, Mode: 0o4555}, ""
		if name, target, ok := strings.Cut(entry, "->"); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeSymlink, name, target
		} else if name, target, ok := strings.Cut(entry, "=>"); ok {
			h.Typeflag, h.Name, h.Linkname = tar.TypeLink, name, target
		} else if h.Name, content, ok = strings.Cut(entry, "="); ok {
			h.Typeflag, h.Size = tar.TypeReg, int64(len(content))
		} else if strings.HasSuffix(entry, "/") {
			h.Typeflag = tar.TypeDir
		}
		w.WriteHeader(h)
		w.Write([]byte(content))
	}
	w.Close()
	return archive.Bytes()
}

// target returns a new directory "in" that has a file "other" beside it, and a function that lists both.
func target(t *testing.T) (*os.Root, func() string) {
	outer := t.TempDir()
	os.Mkdir(filepath.Join(outer, "in"), 0o777)
	os.WriteFile(filepath.Join(outer, "other"), []byte("mine"), 0o666)
	root, err := os.OpenRoot(filepath.Join(outer, "in"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root, func() string {
		var found []string
		fs.WalkDir(os.DirFS(outer), ".", func(name string, d fs.DirEntry, _ error) error {
			if info, _ := d.Info(); info.Mode()&fs.ModeSetuid != 0 {
				t.Errorf("%s has the mode %v", name, info.Mode())
			}
			if !d.IsDir() {
				content, _ := os.ReadFile(filepath.Join(outer, name))
				found = append(found, name+"="+string(content))
			}
			return nil
		})
		return strings.Join(found, " ")
	}
}

func TestUnpackWritesADirectorysContentOrTheFile(t *testing.T) {
	root, list := target(t)
	s := Selection{Written: Written{}}
	for _, archive := range [][]byte{
		pack("out/", "out/a é=old"),
		pack("out/", "out/a é=1", "out/d/", "out/d/b=2", "out/d/last->../a é", "out/same=>out/d/b"),
		pack("log=3"),
		pack("/", "/top=4"),
	} {
		if u, err := Unpack(bytes.NewReader(archive), root, platform.Linux, s); len(u.Skipped) > 0 || err != nil {
			t.Errorf("skipped %q, %v", u.Skipped, err)
		}
	}
	const want = "in/a é=1 in/d/b=2 in/d/last=1 in/log=3 in/same=2 in/top=4 other=mine"
	if _, err := Unpack(bytes.NewReader(pack("log=broken off")[:515]), root, platform.Linux, Selection{}); err == nil || list() != want {
		t.Errorf("after %v there is %s", err, list())
	}
}

func TestUnpackStaysInItsDirectory(t *testing.T) {
	root, list := target(t)
	odd := []string{"../other=x", "out/../../other=x", "/other=x", "out/up->..", "out/abs->/", "out/hard=>../other", "out/here/far->../other"}
	root.Symlink("../other", "was")
	u, err := Unpack(bytes.NewReader(pack(slices.Concat([]string{"out/", "out/here->.", "out/was=new", "out/pipe"}, odd)...)), root, platform.Linux, Selection{})
	if len(u.Skipped) != len(odd) || err != nil {
		t.Errorf("skipped %q, %v", u.Skipped, err)
	}
	root.Symlink("..", "way")
	if _, err := Unpack(bytes.NewReader(pack("out/", "out/way/other=x")), root, platform.Linux, Selection{}); err == nil {
		t.Error("it wrote through a link that leads out")
	}
	if got := list(); got != "in/here= in/was=new in/was~1=mine in/way= other=mine" {
		t.Errorf("there is %s", got)
	}
}

func TestUnpackGoesOnAfterANameThatWindowsRefuses(t *testing.T) {
	root, list := target(t)
	u, err := Unpack(bytes.NewReader(pack("out/", "out/10:30/log=1", "out/why?=2", "out/z=3")), root, platform.Windows, Selection{})
	if got := list(); len(u.Skipped) != 2 || err != nil || got != "in/z=3 other=mine" {
		t.Errorf("skipped %q, %v; there is %s", u.Skipped, err, got)
	}
}

func TestUnpackTakesWhatAPatternSelects(t *testing.T) {
	root, list := target(t)
	archive := pack("ck/", "ck/e1/", "ck/e1/w=1", "ck/e1/best->w", "ck/e2/best.d/", "ck/e2/best.d/x=2", "ck/e2/best.hard=>ck/e1/w", "ck/best.d->e2/best.d", "ck/best.far->/data")
	u, err := Unpack(bytes.NewReader(archive), root, platform.Linux, Selection{Pattern: "**/best*"})
	if err != nil || !slices.Equal(u.Links, []string{"e1/best", "e2/best.hard"}) || !slices.Equal(u.Skipped, []string{"ck/best.far"}) {
		t.Errorf("%+v, %v", u, err)
	}
	Unpack(bytes.NewReader(pack("w=1")), root, platform.Linux, Selection{As: "e1/best"})
	Unpack(bytes.NewReader(pack("e3/", "e3/w=3")), root, platform.Linux, Selection{As: "last"})
	if got := list(); got != "in/best.d= in/e1/best=1 in/e2/best.d/x=2 in/last/w=3 other=mine" {
		t.Errorf("there is %s", got)
	}
}

func TestSplitPattern(t *testing.T) {
	for text, want := range map[string]string{"out/*.json": "out/ *.json", "./*/m": " */m", "/*": "/ *", "../a/b/**/c/": "../a/b/ **/c", "a/b": " a/b"} {
		if dir, pattern := SplitPattern(text); dir+" "+pattern != want {
			t.Errorf("%s gives %q and %q", text, dir, pattern)
		}
	}
}

func TestUnpackFollowsAChangeOfKind(t *testing.T) {
	for _, s := range []Selection{{ReplacesLinks: true}, {Pattern: "*/w", ReplacesLinks: true}} {
		root, list := target(t)
		if _, err := Unpack(bytes.NewReader(pack("out/", "out/e1/w=1", "out/last->e1", "out/best->e1/w", "out/none->gone", "out/file=0")), root, platform.Linux, Selection{}); err != nil {
			t.Fatal(err)
		}
		later := pack("out/", "out/last/", "out/last/w=2", "out/best/", "out/best/w=3", "out/none/", "out/none/w=4")
		const want = "in/best/w=3 in/e1/w=1 in/file=0 in/last/w=2 in/none/w=4 other=mine"
		if _, err := Unpack(bytes.NewReader(later), root, platform.Linux, s); err != nil || list() != want {
			t.Errorf("%+v: after %v there is %s", s, err, list())
		}

		_, err := Unpack(bytes.NewReader(pack("out/", "out/last->e1")), root, platform.Linux, Selection{})
		if err == nil || !strings.Contains(err.Error(), "move it away") || list() != want {
			t.Errorf("after %v there is %s", err, list())
		}
	}
}

func TestUnpackTreatsLinksAsOutputsDo(t *testing.T) {
	root, list := target(t)
	require.NoError(t, root.Symlink("..", "way"))
	odd := []string{"out/self->self", "out/cache->/root/.cache", "out/near->/w/outer/w", "out/through->way/other"}
	archive := pack(slices.Concat([]string{"out/", "out/pipe", "out/debug.log->/root/.cache/core.log", "out/w=1", "out/d/last->/w/out/w"}, odd, odd)...)
	u, err := Unpack(bytes.NewReader(archive), root, platform.Linux, Selection{Origin: "/w/out"})
	if to, _ := root.Readlink("d/last"); err != nil || to != "../w" || len(u.Skipped) != len(odd) || list() != "in/d/last=1 in/w=1 in/way= other=mine" {
		t.Errorf("skipped %q, %v; there is %s", u.Skipped, err, list())
	}

	u, _ = Unpack(bytes.NewReader(archive), root, platform.Linux, Selection{Origin: "/w/out", Pattern: "d/*"})
	if !slices.Equal(u.Links, []string{"d/last"}) {
		t.Errorf("with a pattern: %+v", u)
	}
	if u, _ = Unpack(bytes.NewReader(pack("out/", `out/up->..\other`)), root, platform.Windows, Selection{}); len(u.Skipped) != 1 {
		t.Errorf("on Windows: %+v", u)
	}
}

// caselessDisk finds a file by any case of its name, as exFAT does.
type caselessDisk struct{ fs.ReadLinkFS }

func (d caselessDisk) Lstat(name string) (info fs.FileInfo, err error) {
	err = fs.ErrNotExist
	_ = fs.WalkDir(d.ReadLinkFS, ".", func(at string, _ fs.DirEntry, _ error) error {
		if strings.EqualFold(at, name) {
			info, err = d.ReadLinkFS.Lstat(at)
		}
		return nil
	})
	return info, err
}

func TestUnpackNamesWhatTheDiskCannotTellApart(t *testing.T) {
	root, list := target(t)
	require.NoError(t, root.WriteFile("README", []byte("mine"), 0o666))
	archive := pack("out/", "out/A.txt=1", "out/Dir/", "out/Dir/x=2", "out/a.txt=3", "out/dir/", "out/dir/y=4", "out/hard=>out/a.txt", "out/readme=5")
	for range 2 {
		u := newUnpacker(root, platform.Linux, Selection{})
		u.spellings.disk = caselessDisk{root.FS().(fs.ReadLinkFS)}
		err := u.run(tar.NewReader(bytes.NewReader(archive)))
		if err != nil || strings.Join(u.Skipped, " ") != "out/a.txt out/dir/ out/dir/y out/hard out/readme" || list() != "in/A.txt=1 in/Dir/x=2 in/README=mine other=mine" {
			t.Errorf("skipped %q, %v; there is %s", u.Skipped, err, list())
		}
	}
}

func TestUnpackKeepsExactTimesAlsoOfDirectories(t *testing.T) {
	root, _ := target(t)
	var archive bytes.Buffer
	w, names := tar.NewWriter(&archive), []string{"./", "epoch/", "epoch/w"}
	for i, name := range names {
		require.NoError(t, w.WriteHeader(&tar.Header{Format: tar.FormatPAX, Name: "out/" + name, ModTime: time.Unix(1e9, int64(i+1)*1e8)}))
	}
	require.NoError(t, w.Close())
	if _, err := Unpack(&archive, root, platform.Linux, Selection{}); err != nil {
		t.Fatal(err)
	}
	for i, name := range names {
		if info, err := root.Stat(name); err != nil || !info.ModTime().Equal(time.Unix(1e9, int64(i+1)*1e8)) {
			t.Errorf("%s is %+v, %v", name, info, err)
		}
	}
}

func TestUnpackReplacesOnlyWhatItHasWritten(t *testing.T) {
	root, list := target(t)
	s := Selection{Origin: "/out", Written: Written{}}
	unpack := func(entries ...string) {
		t.Helper()
		_, err := Unpack(bytes.NewReader(pack(append([]string{"out/"}, entries...)...)), root, platform.Linux, s)
		require.NoError(t, err)
	}

	unpack("out/edited=1", "out/kept=1", "out/last->kept")
	for name, content := range map[string]string{"edited": "mine", "made": "mine", "same": "2"} {
		require.NoError(t, root.WriteFile(name, []byte(content), 0o666))
	}
	unpack("out/edited=2", "out/kept=2", "out/last->same", "out/made->same", "out/same=2")
	s.Origin = "/elsewhere"
	unpack("out/edited=3")

	want := "in/edited=3 in/edited~1=mine in/edited~2=2 in/kept=2 in/last=2 in/made=2 in/made~1=mine in/same=2 other=mine"
	if got := list(); got != want {
		t.Errorf("there is %s", got)
	}
}

func TestUnpackKeepsAnEditWithTheOldSizeAndTime(t *testing.T) {
	root, list := target(t)
	s := Selection{Origin: "/out", Written: Written{}}
	unpack := func(content string) {
		t.Helper()
		archive := pack("out/", "out/edited="+content, "out/first="+content, "out/second=>out/first", "out/third=>out/first")
		_, err := Unpack(bytes.NewReader(archive), root, platform.Linux, s)
		require.NoError(t, err)
	}

	unpack("1")
	written, err := root.Stat("edited")
	require.NoError(t, err)
	require.NoError(t, root.WriteFile("edited", []byte("X"), 0o666))
	require.NoError(t, root.Chtimes("edited", written.ModTime(), written.ModTime()))
	require.NoError(t, root.Chmod("first", 0o600))
	unpack("2")

	if got := list(); got != "in/edited=2 in/edited~1=X in/first=2 in/second=2 in/third=2 other=mine" {
		t.Errorf("there is %s", got)
	}
}

func TestAFileGivesWayToADirectory(t *testing.T) {
	root, list := target(t)
	s := Selection{Origin: "/out", Written: Written{}}
	require.NoError(t, root.WriteFile("made", []byte("mine"), 0o666))
	for _, entries := range [][]string{{"out/", "out/last=1"}, {"out/", "out/last/", "out/last/w=2", "out/made/w=3"}} {
		_, err := Unpack(bytes.NewReader(pack(entries...)), root, platform.Linux, s)
		require.NoError(t, err)
	}
	if got := list(); got != "in/last/w=2 in/made/w=3 in/made~1=mine other=mine" {
		t.Errorf("there is %s", got)
	}
}

func TestWrittenIsSavedAtEachPauseAfterAChange(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range []string{"a", "", "", "b", "c", ""} {
		h := &tar.Header{Name: name}
		if name == "" {
			h = &tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{protocol.RecordUnchanged: "0"}}
		}
		require.NoError(t, w.WriteHeader(h))
	}
	require.NoError(t, w.Close())

	var saved []int
	root, _ := target(t)
	s := Selection{Written: Written{}}
	s.Save = func() error { saved = append(saved, len(s.Written)); return nil }
	if _, err := Unpack(&archive, root, platform.Linux, s); err != nil || !slices.Equal(saved, []int{1, 3}) {
		t.Errorf("it has saved %v files: %v", saved, err)
	}
}

func TestUnpackWritesOverWhatAKilledOneHasLeft(t *testing.T) {
	root, list := target(t)
	for _, name := range []string{"file", "hard", "link"} {
		require.NoError(t, root.WriteFile(temporaryFor(name), []byte("a part"), 0o444))
	}
	for range 2 {
		got, err := Unpack(bytes.NewReader(pack("out/", "out/file=1", "out/hard=>out/file", "out/link->file")), root, platform.Linux, Selection{})
		if err != nil || len(got.Skipped) > 0 || strings.Contains(list(), ".ddocker-fetch") || !strings.Contains(list(), "in/hard=1") {
			t.Errorf("%+v, %v; there is %s", got, err, list())
		}
	}
}

func TestFilesOfOneDirectoryShareItsHandle(t *testing.T) {
	root, _ := target(t)
	u := newUnpacker(root, platform.Linux, Selection{})
	defer u.cursor.Leave()
	first, err := u.enter("a")
	require.NoError(t, err)
	_, err = u.enter(filepath.Join("a", "b", "c"))
	require.NoError(t, err)
	if again, err := u.enter("a"); again != first || err != nil {
		t.Errorf("the directory is opened again: %v", err)
	}
	if _, err := u.enter(".."); err == nil {
		t.Error("the cursor has left its tree")
	}
}
