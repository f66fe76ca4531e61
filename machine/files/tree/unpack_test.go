package tree

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ddocker/test/require"
)

// layerWith returns a tar of empty files that belong to this process's user.
func layerWith(t *testing.T, headers ...tar.Header) *bytes.Buffer {
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, h := range headers {
		h.Uid, h.Gid, h.Mode = os.Geteuid(), os.Getegid(), 0o755
		require.NoError(t, w.WriteHeader(&h))
	}
	require.NoError(t, w.Close())
	return &layer
}

func TestALayerChangesNothingOutsideItsDirectory(t *testing.T) {
	outside := t.TempDir()
	victim := filepath.Join(outside, "victim")
	require.NoError(t, os.WriteFile(victim, []byte("kept"), 0o600))
	toOutside := tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: outside}
	toVictim := tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: victim}

	for name, headers := range map[string][]tar.Header{
		"a name with dots":             {{Name: "../victim"}},
		"a file below a link":          {toOutside, {Name: "link/victim"}},
		"a file over a link":           {toVictim, {Name: "link"}},
		"a directory over a link":      {toOutside, {Name: "link/"}},
		"a hard link with dots":        {{Typeflag: tar.TypeLink, Name: "a", Linkname: "../victim"}},
		"a hard link through a link":   {toOutside, {Typeflag: tar.TypeLink, Name: "a", Linkname: "link/victim"}},
		"a hard link to a link":        {toVictim, {Typeflag: tar.TypeLink, Name: "a", Linkname: "link"}},
		"a whiteout of the parent":     {{Name: ".wh..."}},
		"a file without its directory": {{Name: "a/b"}},
		"an attribute of overlayfs":    {{Name: "a/", PAXRecords: map[string]string{paxXattr + "trusted.overlay.redirect": "/"}}},
	} {
		dir := filepath.Join(outside, "layer")
		require.NoError(t, os.Mkdir(dir, 0o700))
		if UnpackLayer(dir, layerWith(t, headers...), false) == nil {
			t.Errorf("%s is taken", name)
		}
		require.NoError(t, os.RemoveAll(dir))

		info, err := os.Stat(victim)
		require.NoError(t, err)
		if info.Mode() != 0o600 || info.Size() != int64(len("kept")) {
			t.Fatalf("after %s, the file outside has mode %v and %d bytes", name, info.Mode(), info.Size())
		}
	}
}

// Commits with overlay2 sort by the whole path, so they come back to a directory that they have left.
func TestADirectoryKeepsItsTimeWhenALayerReturnsToIt(t *testing.T) {
	dir, when := t.TempDir(), time.Unix(1_600_000_000, 0)
	layer := layerWith(t, tar.Header{Name: "a/", ModTime: when}, tar.Header{Name: "a-b"}, tar.Header{Name: "a/c"})
	require.NoError(t, UnpackLayer(dir, layer, true))

	info, err := os.Stat(dir + "/a")
	require.NoError(t, err)
	if !info.ModTime().Equal(when) {
		t.Errorf("the time is %v", info.ModTime())
	}
}
