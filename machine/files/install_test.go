package files_test

import (
	"context"
	"os"
	"testing"

	"ddocker/machine/files"
)

func TestAContainerArrivesWithoutTheOldDriversSettings(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		const dir = "/etc/ld.so.conf.d"
		must(t, os.MkdirAll(w.dirs[0]+dir, 0o755), os.WriteFile(w.dirs[0]+dir+"/00-compat-4711.conf", []byte("/usr/local/cuda/compat\n"), 0o644))
		w.pass.Atomic = true // as for a backup
		w.to.pull(w.pass)
		id, dirs := w.to.create()
		must(t, w.to.Install(ctx, "s-1", id), w.from.ForgetDriver(ctx, w.pass.From.Container))
		for _, layer := range []string{dirs[0], w.dirs[0]} {
			if left, err := os.ReadDir(layer + dir); err != nil || len(left) > 0 {
				t.Errorf("%s has %v: %v", layer, left, err)
			}
		}
		must(t, w.to.Retract(ctx, "s-1"))
		checkIs(t, w.to.Verify(ctx, "s-1"), files.ErrUncounted)
	})
}
