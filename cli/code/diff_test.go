package code

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/platform"
	"ddocker/test/require"
)

// receive returns a directory with these files, and its layer as a member's host sends it.
func receive(t *testing.T, files map[string]string) (string, *Layer) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o777))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666))
	}
	tree, err := Scan(t.Context(), dir, platform.Linux)
	require.NoError(t, err)
	sent, err := tree.Pack(t.Context())
	require.NoError(t, err)
	defer sent.Close()

	layer, err := ReadLayer(sent)
	require.NoError(t, err)
	t.Cleanup(layer.Close)
	if layer.Content != sent.Content || layer.Files != len(files) {
		t.Errorf("sent %s, and received %s with %d files", sent.Content, layer.Content, layer.Files)
	}
	return dir, layer
}

func TestGitAppliesADiff(t *testing.T) {
	after := map[string]string{"train.py": "a\nB\nc", "same": "x\n", "new/deep/file": "n\n", "with space.py": "2\r\n", "empty": "", "line\nbreak": "+++\n"}
	dir, from := receive(t, map[string]string{"train.py": "a\nb\nc\n", "same": "x\n", "gone/file": "g\n", "with space.py": "1\r\n"})
	_, to := receive(t, after)
	changes, err := Diff(from, to)
	require.NoError(t, err)

	var patch strings.Builder
	for _, c := range changes {
		patch.WriteString(c.Diff)
	}
	git := exec.Command("git", "apply")
	git.Dir, git.Stdin = dir, strings.NewReader(patch.String())
	if out, err := git.CombinedOutput(); err != nil || len(changes) != 6 {
		t.Fatalf("%v: %s, for:\n%s", err, out, &patch)
	}
	for name, want := range after {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%q has %q: %v", name, got, err)
		}
	}
}

func TestADiffOnlyNamesABinaryFile(t *testing.T) {
	_, from := receive(t, map[string]string{"weights": "\x00one"})
	_, to := receive(t, map[string]string{"weights": "\x00two"})

	changes, err := Diff(from, to)
	if err != nil || len(changes) != 1 || !strings.HasSuffix(changes[0].Diff, "Binary files a/weights and b/weights differ\n") {
		t.Errorf("got %q: %v", changes, err)
	}
}
