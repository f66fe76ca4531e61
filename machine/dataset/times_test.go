package dataset

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"ddocker/protocol/filestream"
)

func timeAt(tenths int) time.Time { return time.Unix(1_800_000_000, int64(tenths)*1e8+7) }

func (w *world) touch(dir, name string, to time.Time) {
	w.must(os.Chtimes(filepath.Join(dir, name), to, to))
}

func (h *host) mustHaveTime(v Version, name string, want time.Time) {
	h.Helper()
	if got := h.stat(v, name).ModTime(); !got.Equal(want) {
		h.Errorf("%s has %s of %s from %v, want %v", h.id, name, v.ID, got, want)
	}
}

func (h *host) createFrom(id, dir string) (Version, int64) {
	h.Helper()
	v, sent, err := h.uploadDirectory(id, dir, 1<<30, nil)
	h.must(err)
	return v, sent
}

func TestTheTimedFormatStays(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.addHost()
		d := h.openDraft()
		defer d.Close()
		d.Records = [][]byte{[]byte("{}")}
		w.must(d.AddArchive(w.Context(), "", "", makeArchive("5 o/", "5 o/d/", "0 o/d/f ", "2 o/l d")))
		v, err := d.Commit(w.Context(), "v1")
		w.must(err)

		const want = "ddocker files 2\nr\x02{}d\x01d\x01f\x03d/f\x01\x00\x00\x99\xaa\x06\xd3\x01G\x98\xd8`\x01\xc3$F\x8dI\x7fl\x01l\x01\x01de"
		if got, _ := os.ReadFile(h.path(v, "../manifest")); string(got) != want {
			w.Errorf("the manifest is %+q", got)
		}
		if records, err := w.addHost().Records(w.Context(), h.id, v); err != nil || fmt.Sprintf("%s", records) != "[{}]" {
			w.Errorf("got the records %s, %v", records, err)
		}
	})
}

func TestTheTimesOfAnArchiveReachAllCopiesAndDownloads(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, ctx := w.addHost(), w.addHost(), w.Context()
		times := map[string]time.Time{"m": timeAt(9), "m/run": timeAt(5), "m/run/1": timeAt(2), "m/run/2": timeAt(1)}
		var archive bytes.Buffer
		out := tar.NewWriter(&archive)
		for _, name := range []string{"m/", "m/run/", "m/run/1", "m/run/2"} {
			w.must(out.WriteHeader(&tar.Header{Name: name, ModTime: times[filepath.Clean(name)], Format: tar.FormatPAX}))
		}
		w.must(out.Close())

		d := a.openDraft()
		defer d.Close()
		w.must(d.AddArchive(ctx, "m", "", &archive))
		v, err := d.Commit(ctx, "v1")
		w.must(err)
		w.must(b.fetch(v, a))
		w.touch(b.path(v, ""), "m/run/1", timeAt(0))
		w.must(b.Check(ctx, v))

		download, err := a.Read(ctx, b.id, v, "m")
		w.must(err)
		defer download.Close()
		for in := tar.NewReader(download); len(times) > 0; {
			header, err := in.Next()
			w.must(err)
			name := filepath.Clean(header.Name)
			a.mustHaveTime(v, name, times[name])
			b.mustHaveTime(v, name, times[name])
			if !header.ModTime.Equal(times[name]) {
				w.Errorf("the download has %s from %v", name, header.ModTime)
			}
			delete(times, name)
		}
	})
}

func TestAFileWithANewTimeIsNotSentAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.addHost(), w.addHost()
		dir := w.makeSource(contents{"same": noise(1, 9000), "touched": noise(2, 9000), "edited": "1"})
		w.touch(dir, "touched", timeAt(1))
		w.touch(dir, "edited", timeAt(1))
		v1, _ := a.createFrom("v1", dir)
		w.must(b.fetch(v1, a))

		w.must(os.WriteFile(filepath.Join(dir, "edited"), []byte("2"), 0))
		w.touch(dir, "edited", timeAt(1))
		w.touch(dir, "touched", timeAt(2))
		v2, uploaded := a.createFrom("v2", dir)
		a.sent.Store(0)
		w.must(b.fetch(v2, a))
		if uploaded != 1 || a.sent.Load() > 1000 {
			w.Errorf("uploaded %d bytes, and copied %d", uploaded, a.sent.Load())
		}

		for _, h := range []*host{a, b} {
			h.mustHaveTime(v1, "touched", timeAt(1))
			h.mustHaveTime(v2, "touched", timeAt(2))
			if usage, _ := h.Usage(w.Context()); usage["data"] != 27002 || !os.SameFile(h.stat(v1, "same"), h.stat(v2, "same")) {
				w.Errorf("%s shares nothing, or counts %v", h.id, usage)
			}
			w.must(h.Verify(w.Context(), v1))
			w.must(h.Verify(w.Context(), v2))
		}
	})
}

func TestVersionsWithAndWithoutTimesShareFiles(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, ctx := w.addHost(), w.addHost(), w.Context()
		dir := w.makeSource(untimedFiles())
		old := a.storeUntimed()
		w.touch(dir, "x", timeAt(1))
		first, _ := a.createFrom("first", dir)
		w.touch(dir, "x", timeAt(2))
		second, _ := a.createFrom("second", dir)
		w.must(b.fetch(first, a))
		w.must(b.fetch(old, a))
		w.must(b.fetch(second, a))

		for _, h := range []*host{a, b} {
			w.must(h.Verify(ctx, old))
			h.mustHaveTime(first, "x", timeAt(1))
			h.mustHaveTime(second, "x", timeAt(2))
			if !os.SameFile(h.stat(old, "x"), h.stat(first, "x")) {
				w.Errorf("%s shares nothing", h.id)
			}

			w.must(os.WriteFile(h.path(first, "x"), []byte(noise(1, 3002)), 0))
			w.mustFail(h.Check(ctx, old), ErrDamaged, `"x"`)
		}
	})
}

func TestAResumedUploadLeavesTheTimeOfASharedFile(t *testing.T) {
	inWorld(t, func(w *world) {
		h := w.addHost()
		dir := w.makeSource(contents{"a": "1"})
		w.touch(dir, "a", timeAt(1))
		v1, _ := h.createFrom("v1", dir)
		w.must(os.WriteFile(filepath.Join(dir, "z"), []byte(noise(1, 999)), 0o600))
		_, _, err := h.uploadDirectory("v2", dir, 500, nil)
		w.mustFail(err, io.ErrUnexpectedEOF, "")

		w.touch(dir, "a", timeAt(2))
		v2, _ := h.createFrom("v2", dir)
		h.mustHaveTime(v1, "a", timeAt(1))
		h.mustHaveTime(v2, "a", timeAt(2))
	})
}

func TestBrowseListsADirectoryOrAFile(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.addHost(), w.addHost()
		v, _ := a.create("v1", contents{"a/b/c": "1", "a/d": "22", "a.txt": "", "latest": "->z/up", "z/up": "->../a"})
		browse := func(path string, isRecursive bool) (got string, err error) {
			err = b.Browse(w.Context(), a.id, v, path, isRecursive, func(e filestream.Entry) error {
				got += fmt.Sprintf("%c:%s ", e.Kind, e.Path)
				return nil
			})
			return got, err
		}

		for path, want := range map[string]string{"": "d:a f:a.txt l:latest d:z ", "/a/": "d:b f:d ", "latest": "d:b f:d ", "latest/b/c": "f:c "} {
			if got, err := browse(path, false); got != want || err != nil {
				w.Errorf("%q has %q, %v", path, got, err)
			}
		}
		if got, _ := browse("a", true); got != "d:b f:b/c f:d " {
			w.Errorf("all of a is %q", got)
		}
		_, err := browse("a/none", false)
		w.mustFail(err, errdefs.ErrNotFound, "a/none")
	})
}
