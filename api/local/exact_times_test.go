package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTimesGetTheirFractionsFromTheContainersOwnFiles(t *testing.T) {
	layer, volume, elsewhere := t.TempDir(), t.TempDir(), t.TempDir()
	seconds := time.Unix(1_800_000_000, 0)
	for file, fraction := range map[string]time.Duration{layer + "/out/a": 1, layer + "/out/v/b": 2, volume + "/b": 3, elsewhere + "/c": 4, layer + "/out/rewritten": time.Second} {
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o644), os.Chtimes(file, seconds, seconds.Add(fraction)))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(elsewhere, layer+"/out/link"); err != nil {
		t.Fatal(err)
	}

	times := &exactTimes{asked: "/out", dirs: map[string]string{"/": layer, "/out/v": volume}}
	for inside, want := range map[string]time.Duration{"a": 1, "v/b": 3, "link/c": 0, "rewritten": 0, "of-the-image": 0} {
		if got := times.refine(inside, seconds).Sub(seconds); got != want {
			t.Errorf("%s gets %v, want %v", inside, got, want)
		}
	}
}
