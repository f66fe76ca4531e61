package files_test

import (
	"context"
	"os"
	"testing"
)

func TestAVolumeThatIsRenamedByACopyHasItsFilesOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		from, to := w.dirs[1], t.TempDir()
		files, empty := fingerprint(t, from), func(dir string) {
			t.Helper()
			if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
				t.Errorf("%s has %v: %v", dir, left, err)
			}
		}
		interrupted, cancel := context.WithCancel(ctx)
		cancel()
		must(t, os.WriteFile(to+"/large", []byte("a part"), 0o644))
		checkIs(t, w.from.MoveByCopy(interrupted, from, to), context.Canceled)
		checkTree(t, files, from)
		empty(to)

		must(t, w.from.MoveByCopy(ctx, from, to))
		checkTree(t, files, to)
		empty(from)
	})
}
