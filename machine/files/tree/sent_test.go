package tree

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyCopiesWithTheContentThatWasSentAreRenewed(t *testing.T) {
	layer := func(content string, names ...string) io.Reader {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for _, name := range names {
			must(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o666, Size: int64(len(content))}))
			io.WriteString(w, content)
		}
		must(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: content}), w.Close())
		return &archive
	}
	old, clone := t.TempDir(), t.TempDir()
	at := func(name string) string { return filepath.Join(old, name) }
	must(t, os.Mkdir(at("out"), 0o755), os.Symlink("out", at("lib")), os.Symlink("old", at("link")))
	for name, content := range map[string]string{"run.sh": "old", "gone": "old", "edited": "own", "out/a.py": "old"} {
		must(t, os.WriteFile(at(name), []byte(content), 0o600), os.Chmod(at(name), 0o755))
	}
	must(t, os.Link(at("run.sh"), at("out/run.sh")), Clone(t.Context(), Source{Dir: old}, clone))
	must(t, RenewSent(clone, layer("old", "run.sh", "gone", "edited", "lib/a.py", "untouched"), layer("newer", "run.sh", "edited", "lib/a.py", "untouched")))

	for name, want := range map[string]string{
		at("run.sh"): "old 755", clone + "/run.sh": "newer 755", clone + "/edited": "own 755", clone + "/out/a.py": "old 755",
		clone + "/out/run.sh": "old 755", clone + "/gone": "", clone + "/untouched": "",
	} {
		got := ""
		if info, err := os.Stat(name); err == nil {
			text, _ := os.ReadFile(name)
			got = fmt.Sprintf("%s %o", text, info.Mode().Perm())
		}
		if got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if target, err := os.Readlink(clone + "/link"); target != "newer" {
		t.Errorf("the link leads to %q: %v", target, err)
	}
}
