package dataset

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/containerd/errdefs"
)

func TestDamageIsNoticedAndRepairedInPlace(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, ctx := w.addHost(), w.addHost(), w.Context()
		v, _ := a.create("v1", sample())
		w.must(b.fetch(v, a))
		mounted, err := os.OpenRoot(b.path(v, ""))
		w.must(err)
		defer mounted.Close()
		for _, damage := range []func() error{
			func() error { return mounted.RemoveAll("a") },
			func() error { return mounted.WriteFile("a/b", []byte("in"), 0) },
			func() error { return mounted.WriteFile("a/b", []byte("INNER"), 0) },
			func() error { return errors.Join(mounted.Remove("run"), mounted.MkdirAll("run/x", 0o700)) },
			func() error { return errors.Join(mounted.Rename("a", "moved"), mounted.Symlink("moved", "a")) },
			func() error { return errors.Join(mounted.Remove("latest"), mounted.Symlink("a", "latest")) },
			func() error { return os.Truncate(b.path(v, "../manifest"), 30) },
			func() error { return os.Remove(b.path(v, "../version.json")) },
		} {
			w.must(damage())
			w.mustFail(b.Check(ctx, v), ErrDamaged, b.id)
			w.must(b.fetch(v, a))
			b.mustHave(v, sample())
		}

		w.must(errors.Join(mounted.Chmod("a/b", 0o600), mounted.Chtimes("run", time.Now(), time.Now()), mounted.WriteFile("a/extra", nil, 0o600)))
		w.must(b.Check(ctx, v))
		b.mustHave(v, sample())

		b.rot(v, "a/b")
		w.mustFail(b.Verify(ctx, v), ErrDamaged, `"a/b"`)
		if dir, _ := b.Dir(ctx, v.ID); exists(dir) {
			w.Error("a damaged copy can be mounted")
		}
		w.mustFail(b.fetch(v), nil, "no other host")
		w.must(mounted.WriteFile("a/b", []byte("inner"), 0))
		w.must(b.Verify(ctx, v))
		b.mustHave(v, sample())

		w.must(os.RemoveAll(b.glob("")[0]))
		w.mustFail(b.Check(ctx, v), ErrMissing, "")
		w.must(b.fetch(v, a))
	})
}

func TestALargeCopyIsWatchedWithTheVersionsThatShareItsFiles(t *testing.T) {
	inWorld(t, func(w *world) {
		h, ctx := w.addHost(), w.Context()
		members := []string{"0 d/shared 1"}
		for i := range minWatchedFiles {
			members = append(members, fmt.Sprintf("1 %d d/shared", i))
		}
		d := h.openDraft()
		w.must(d.AddArchive(ctx, "", "", makeArchive(members...)))
		large, err := d.Commit(ctx, "large")
		w.must(err)
		d.Close()
		small, _ := h.create("small", contents{"d/shared": "1"})
		w.must(h.Verify(ctx, large))
		w.must(h.Check(ctx, large))
		if c, _ := h.findCopy(ctx, large); !h.findPassed(ctx, c)[c.at] {
			w.Error("the next check would look at every file")
		}
		w.must(os.WriteFile(h.path(small, "d/shared"), []byte("2"), 0))
		w.mustFail(h.Check(ctx, large), ErrDamaged, "")
	})
}

func (h *host) read(from *host, v Version, path string) (members string, err error) {
	archive, err := h.Read(h.Context(), from.id, v, path)
	if err != nil {
		return "", err
	}
	defer archive.Close()
	for in := tar.NewReader(archive); ; {
		header, err := in.Next()
		if err == io.EOF {
			return members, nil
		} else if err != nil {
			return members, err
		}
		text, _ := io.ReadAll(in)
		members += fmt.Sprintf("%s=%s%s ", header.Name, text, header.Linkname)
	}
}

func TestReadResolvesLinksAndChecksContent(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, has := w.addHost(), w.addHost(), sample()
		has["big"], has["a/l"] = noise(1, 300_000), "->b"
		v, _ := a.create("v1", has)
		a.rot(v, "big")
		for _, h := range []*host{a, b} {
			_, err := h.read(a, v, "/")
			w.mustFail(err, ErrDamaged, `"big"`)
			_, err = h.read(a, v, "../manifest")
			w.mustFail(err, errdefs.ErrNotFound, "has no file")
			_, err = h.read(b, v, "a")
			w.mustFail(err, ErrMissing, b.id)
			for path, want := range map[string]string{
				"/a":            "a/= a/b=inner a/l=b ",
				"a/.":           "./= ./b=inner ./l=b ",
				"latest":        "latest/= latest/model=weights ",
				"latest/model/": "model=weights ",
				"odd \n\xff\\":  "odd \n\xff\\=bytes ",
			} {
				if got, err := h.read(a, v, path); got != want || err != nil {
					w.Errorf("%q: got %q, %v", path, got, err)
				}
			}
		}
	})
}
