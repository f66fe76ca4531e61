package files_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"ddocker/machine/files"
)

// flipByte changes a file, but not its size and mtime.
func flipByte(t *testing.T, path string, offset int64) {
	info, err := os.Stat(path)
	must(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = file.WriteAt([]byte{0xff}, offset)
	must(t, err, file.Close(), os.Chtimes(path, time.Time{}, info.ModTime()))
}

// makeHome returns the directory of a volume with a large file, which is old enough to get a stamp.
func (w *world) makeHome() string {
	home := w.from.makeVolume()
	must(w.from.t, os.WriteFile(home+"/thesis", bytes.Repeat([]byte("x"), fileSize), 0o600))
	for rest := syscall.NsecToTimespec(int64(15 * time.Millisecond)); syscall.Nanosleep(&rest, &rest) != nil; { // by the kernel's clock
	}
	return home
}

func (w *world) backUpHome(stage, basis string) (received int64) {
	pass := w.backupOfHome(stage)
	pass.Basis = basis
	return w.to.pull(pass)
}

func TestAChangedByteIsFoundInEachPointAndRepairedFromTheSource(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		flipByte(t, w.to.find("thesis")[0], 100)
		w.backUpHome("p2", "p1")
		w.to.checkCopies("thesis", 1)
		must(t, w.to.CheckContent(ctx, []string{"p1", "p2"}, fileSize))
		if received := w.backUpHome("p3", "p2"); received != 16<<10 {
			t.Errorf("the repair has received %d bytes", received)
		}
		must(t, w.to.CheckContent(ctx, []string{"p1", "p2", "p3"}, fileSize), w.to.Verify(ctx, "p3"))
		checkIs(t, w.to.Verify(ctx, "p1"), files.ErrDamaged)
		checkIs(t, w.to.Verify(ctx, "p2"), files.ErrDamaged)
	})
}

func TestSlicesCoverALargeBackupAlthoughItsCopiesAreReplaced(t *testing.T) {
	for _, offset := range []int64{5, 100 << 20, 900 << 20} {
		inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
			must(t, os.WriteFile(w.from.makeVolume()+"/sparse", nil, 0o600), os.Truncate(w.from.find("sparse")[0], 1<<30))
			w.makeHome()
			w.backUpHome("p0", "")
			flipByte(t, w.to.find("sparse")[0], offset)
			for i := range 4 {
				stage := fmt.Sprint("p", i)
				if must(t, w.to.CheckContent(ctx, []string{stage}, 1<<30)); errors.Is(w.to.Verify(ctx, stage), files.ErrDamaged) {
					return
				}
				w.backUpHome(fmt.Sprint("p", i+1), stage)
				must(t, w.to.Drop(ctx, stage, files.DropScratch))
			}
			t.Errorf("four quarters have missed the byte at %d", offset)
		})
	}
}

func TestACopyWithoutChecksumsGetsThemAtItsFirstCheck(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		must(t, os.Remove(w.to.find("volume.index")[0]), w.to.CheckContent(ctx, []string{"p1"}, fileSize), w.to.Verify(ctx, "p1"))
		flipByte(t, w.to.find("thesis")[0], fileSize-1)
		must(t, w.to.CheckContent(ctx, []string{"p1"}, fileSize))
		checkIs(t, w.to.Verify(ctx, "p1"), files.ErrDamaged)
	})
}

func TestDamageIsFoundBeforeAPointIsUsedAndSparesTheOtherFiles(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		home, holder := w.makeHome(), w.to.config.Self
		w.backUpHome("p1", "")
		must(t, os.MkdirAll(home+"/a/b", 0o700), os.WriteFile(home+"/a/b/rots\xff", []byte("text"), 0o600), os.WriteFile(home+"/a/b/sound", []byte("text"), 0o600))
		must(t, os.Symlink("b", home+"/a/link"))
		w.backUpHome("p2", "p1")
		w.backUpHome("p3", "p2")
		flipByte(t, w.to.find("rots")[0], 1)
		restore := func(h *host, stage string) error {
			defer func() { must(t, h.Drop(ctx, "r", files.DropScratch)) }()
			return h.Assemble(ctx, files.Assembly{Stage: "r", Volumes: files.Pieces{files.WholeVolume: {Node: holder, Stage: stage}}})
		}

		checkIs(t, restore(w.from, "p3"), files.ErrDamaged)
		checkIs(t, w.to.Verify(ctx, "p2"), files.ErrDamaged)
		checkIs(t, restore(w.to, "p3"), files.ErrDamaged)
		must(t, restore(w.from, "p1"), w.from.Check(ctx, holder, files.Excerpt{Stage: "p3", Path: "/a/b/sound"}))

		for path, dir := range map[string]string{"/": "/a/b/", "/a/.": "./b/", "/a/link/": "link/"} {
			x := files.Excerpt{Stage: "p3", Path: path}
			damage, _ := errors.AsType[*files.DamageError](w.from.Check(ctx, holder, x))
			if damage == nil || damage.IsUnreadable || !slices.Equal(damage.Stages, []string{"p2", "p3"}) {
				t.Fatalf("%s: %#v", path, damage)
			}
			x.Without = damage.Files
			archive, err := w.from.Read(ctx, holder, x)
			must(t, err)
			if got, err := readAll(archive); err != nil || got[dir+"sound"] != "text" || got[dir+"rots\xff"] != "" {
				t.Errorf("%s has %.9q: %v", path, got, err)
			}
		}

		must(t, os.Remove(w.to.find("thesis")[0]))
		checkIs(t, restore(w.to, "p1"), files.ErrDamaged)
		must(t, os.Remove(w.to.find("volume.index")[2]), restore(w.to, "p3")) // as from a release without checksums
	})
}
