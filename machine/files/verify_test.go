package files_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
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
