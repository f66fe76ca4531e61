package local

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine"
	"ddocker/test/require"
)

func TestATreeIsDescribedDifferentlyAfterEachChange(t *testing.T) {
	layer, r := t.TempDir(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	file := filepath.Join(layer, "out/a/w")
	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("1"), 0o644), os.Symlink("out", layer+"/link")))
	info, err := os.Stat(file)
	require.NoError(t, err)
	describe := func() string {
		for { // until the last change is old enough
			var out strings.Builder
			if err := describeTree(&out, r, layer, "/out"); err != errUnsure {
				require.NoError(t, err)
				return out.String()
			}
		}
	}

	before := describe()
	if require.NoError(t, os.WriteFile(layer+"/other", nil, 0o644)); describe() != before {
		t.Error("a file outside the path changes the description")
	}
	require.NoError(t, errors.Join(os.WriteFile(file, []byte("2"), 0o644), os.Chtimes(file, info.ModTime(), info.ModTime())))
	if describe() == before {
		t.Error("a file with its old size and time passes for unchanged")
	}
	for _, at := range []string{"/link", "/link/a", "/of-the-image"} {
		if describeTree(new(strings.Builder), r, layer, at) == nil {
			t.Errorf("%s has a description", at)
		}
	}
}

func TestAMountIsPlainOnlyIfNoLinkCanHaveLedItElsewhere(t *testing.T) {
	own := engine.Directories{Layer: t.TempDir(), Lower: []string{t.TempDir()}}
	require.NoError(t, errors.Join(
		os.MkdirAll(own.Layer+"/made", 0o755), os.MkdirAll(own.Lower[0]+"/home/cache", 0o755), os.Symlink("out", own.Lower[0]+"/link")))
	all := []container.MountPoint{{Destination: "/home/"}}
	for target, want := range map[string]bool{"/made": true, "/home": true, "/home/cache": false, "/link": false, "/link/a": false, "/unknown": false} {
		if isPlainMount(own, all, target) != want {
			t.Errorf("%s: want %t", target, want)
		}
	}
}
