package dataset

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestACopyGetsTheSharedSELinuxLabelAndKeepsItThroughARepair(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can set labels")
	}
	const shared = "system_u:object_r:container_file_t:s0"
	inWorld(t, func(w *world) {
		a, b, ctx := w.addHost(), w.addHost(), w.Context()
		v, _ := a.create("v1", sample())
		wantShared := func(want bool) {
			w.Helper()
			w.must(filepath.WalkDir(b.path(v, ""), func(path string, _ fs.DirEntry, err error) error {
				buffer := make([]byte, 256)
				_, _ = unix.Lgetxattr(path, "security.selinux", buffer) // without a label, it stays empty
				if label := strings.TrimRight(string(buffer), "\x00"); (label == shared) != want {
					w.Errorf("%s has the label %q", path, label)
				}
				return err
			}))
		}

		w.must(b.Relabel(ctx, v.ID, shared)) // the copy is still missing
		w.must(b.fetch(v, a))
		w.must(b.Relabel(ctx, v.ID, ""))
		wantShared(false)

		w.must(b.Relabel(ctx, v.ID, shared+":c12,c345"))
		w.must(b.Check(ctx, v))
		wantShared(true)

		w.must(os.RemoveAll(b.path(v, "a")))
		w.must(b.fetch(v, a))
		wantShared(true)
	})
}
